package command

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
)

// Admit returns the command that determines when a node's dataset may start to vote. The modes are
// those of admit.lua. extra lengthens the quarantine of a node that has or had Redis replicas. With
// trustReplicas, the node does not count its replicas. process is argument 8 of admit.lua.
func (b *Builder) Admit(
	extra time.Duration, mode string, r redisnode.Replication, trustReplicas bool,
	process, evicts string,
) *redisnode.Command {
	replicas := any(r.Replicas)
	if trustReplicas {
		replicas = ""
	}
	return newCommand(script.Admit, b.nodeKey.(string), b.nodeKey, b.maxTTL, ceilMillis(extra),
		mode, r.Identity, r.PreviousIdentity, replicas, b.floorAge, process, evicts)
}

// Writable returns a command that changes nothing, but fails on a node that refuses every lock.
// Such a node answers, but cannot vote.
func (b *Builder) Writable() *redisnode.Command {
	key := b.Keys.Counter(keyspace.WriteProbe)
	return newCommand(script.Writable, key, key, b.nodeKey)
}

// Time returns a command that changes nothing and whose reply has the node's time. It extends a
// lock that does not exist.
func (b *Builder) Time() *redisnode.Command {
	return b.Extend(keyspace.TimeProbe, "", time.Millisecond, false)
}

// Ping returns a small command that changes nothing. It inspects a lock that does not exist.
func (b *Builder) Ping() *redisnode.Command { return b.Inspect(keyspace.ReadProbe) }
