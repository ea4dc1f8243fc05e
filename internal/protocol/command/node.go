package command

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// An Admission holds the arguments of admit.lua, which describes them.
type Admission struct {
	Mode          string
	State         redisinfo.Replication
	TrustReplicas bool          // the node does not count its Redis replicas
	Extra         time.Duration // lengthens the quarantine of a node that may have an old primary
	Overlap       time.Duration // how long a replaced primary can keep voting
	Process       string
	Evicts        string
	Stamp         int64
	Listed        int  // the servers that the node's sentinels or its cluster list
	SawOldPrimary bool // the client has used another dataset, whose primary may still vote
}

// Admit returns the command that determines when a node's dataset may start to vote.
func (b *Builder) Admit(a Admission) *script.Command {
	replicas := any(a.State.Replicas)
	if a.TrustReplicas {
		replicas = ""
	}
	return New(script.Admit, b.nodeKey.(string), b.nodeKey, b.maxTTL, CeilMillis(a.Extra),
		a.Mode, a.State.Identity, a.State.PreviousIdentity, replicas, b.floorAge, a.Process,
		a.Evicts, a.Stamp, CeilMillis(a.Overlap), a.State.ZeroID, flag(a.State.NeedsReplicas),
		a.Listed, flag(a.SawOldPrimary))
}

// flag returns a boolean as admit.lua reads it.
func flag(set bool) string {
	if set {
		return "1"
	}
	return ""
}

// Recount returns the command that checks a primary without the majority of its servers. The
// arguments are those of recount.lua.
func (b *Builder) Recount(
	mode string, extra time.Duration, r redisinfo.Replication, process string,
) *script.Command {
	return New(script.Recount, b.nodeKey.(string), b.nodeKey, mode, CeilMillis(extra),
		r.Identity, r.PreviousIdentity, r.Replicas, process)
}

// Writable returns a command that changes nothing, but fails on a node that refuses every lock.
// Such a node answers, but cannot vote.
func (b *Builder) Writable() *script.Command {
	key := b.Keys.Counter(keyspace.WriteProbe)
	return New(script.Writable, key, key, b.nodeKey)
}

// Time returns a command that changes nothing and whose reply has the node's time. It extends a
// lock that does not exist.
func (b *Builder) Time() *script.Command {
	const keepCounter = false
	return b.Extend(keyspace.TimeProbe, "", time.Millisecond, keepCounter)
}

// Ping returns a small command that changes nothing. It inspects a lock that does not exist.
func (b *Builder) Ping() *script.Command { return b.Inspect(keyspace.ReadProbe) }
