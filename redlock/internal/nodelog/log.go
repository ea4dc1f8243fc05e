package nodelog

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/redis/diagnosis"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// adviceFirstUse is for a node without data of this client, which a wrong setting can also cause.
const adviceFirstUse = "normal for a new service; otherwise compare Prefix and the database" +
	" number with the other replicas"

// Config is what a Log needs from its client.
type Config struct {
	Clock      clock.Clock
	Prefix     string
	NormalWait time.Duration   // the quarantine of a new node with the default settings
	Closing    <-chan struct{} // closed when the client starts closing

	// OnVoting is called on a goroutine of its own with the nodes whose quarantine has ended.
	OnVoting func(vote.Set)
	// UnlessClosed runs a timed check, and makes the client's Close wait for it.
	UnlessClosed func(check func())
}

// A Log writes the messages about one client's nodes. Its methods may be called concurrently.
type Log struct {
	log   *slog.Logger
	cfg   Config
	nodes *member.Group

	votes    voteLog
	refusals []refusalLog // by node

	loggedQuarantineEnd atomic.Int64 // when the last node logged as not voting votes again, Unix ns
	loggedRestart       atomic.Int64 // bit i: node i's restart was logged since it last failed
}

// Init must precede all other calls. It is no constructor, because the nodes are created with the
// Log's methods as their callbacks.
func (l *Log) Init(log *slog.Logger, nodes *member.Group, cfg Config) {
	l.log = log
	l.cfg = cfg
	l.nodes = nodes
	l.refusals = newRefusalLogs(nodes.Len())
}

// wording chooses a text by the number of nodes. Votes mean nothing to a user who has one Redis.
func (l *Log) wording(oneNode, severalNodes string) string {
	if l.nodes.Len() == 1 {
		return oneNode
	}
	return severalNodes
}

// Handshake logs the first contact with a node, and each later restart. The first message shows
// where a service is connected, and explains why new nodes grant no locks yet. left is the
// remaining quarantine.
func (l *Log) Handshake(node int, left time.Duration, first bool) {
	attrs := []any{"node", l.nodes.Name(node)}
	if primary := SlotPrimary(l.nodes.CachedReport(node)); primary != "" {
		attrs = append(attrs, "primary", primary)
		if !first {
			attrs = append(attrs, "hint", "on a Redis Cluster, a failover or a moved slot also"+
				" starts a quarantine")
		}
	}
	if left == 0 {
		if l.nodes.Node(node).IsTestServer() {
			l.log.Debug("redlock: connected to miniredis; no restart guard or health checks",
				attrs...)
		} else {
			l.log.Info("redlock: connected to a node", attrs...)
		}
		l.logVotes(1<<node, 0)
		return
	}
	votesAt := l.cfg.Clock.Now().Time().Add(left)
	why, cause := l.nodes.Guards().Guard(node).QuarantineReason(left)
	if first {
		why = "first use of this prefix, or the node is " + why
	}
	attrs = append(attrs, "votes_at", votesAt, "why", why)
	if first {
		attrs = append(attrs, "prefix", l.cfg.Prefix, "advice", adviceFirstUse)
		l.votes.addNew(newNode{index: node, votesAt: votesAt, attrs: attrs[2:]}, left)
		l.logVotes(1<<node, 0)
		return
	}
	l.loggedRestart.Or(1 << node)
	effect := l.wording("Redis grants no locks", "not voting") + " until its quarantine ends"
	if cause == fault.Failover { // after the semicolon, because alerts match the text before it
		effect = "it has failed over, which counts as a restart: " + effect
	}
	l.log.Warn("redlock: node restarted or lost its data; "+effect,
		append(attrs, "advice", fault.Waiting.Remedy())...)
	l.logVotes(1<<node, 1<<node)
}

// SlotPrimary returns the address of the slot's primary, or "" if the node is no Redis Cluster.
func SlotPrimary(r guard.NodeReport) string {
	if !r.FollowsSlot {
		return ""
	}
	return safetext.Text(r.Server)
}

// ReplicaCount logs that a node depends on Redis replicas, or that it now counts fewer.
func (l *Log) ReplicaCount(node, before, now int) {
	name := l.nodes.Name(node)
	if now > before {
		l.log.Info("redlock: node depends on its Redis replicas; it pauses if half of its servers"+
			" are gone", "node", name, "redis_replicas", now, "see", "docs/failovers.md#maintenance")
		return
	}
	l.log.Info("redlock: node no longer waits for its missing Redis replicas", "node", name,
		"redis_replicas_before", before, "redis_replicas", now)
	l.logVotes(1<<node, 0)
}

// MissingReplicas logs why a node does not vote. left is the time until it does, or 0.
func (l *Log) MissingReplicas(node int, left time.Duration, err error) {
	attrs := []any{"node", l.nodes.Name(node)}
	if left > 0 {
		attrs = append(attrs, "votes_at", l.cfg.Clock.Now().Time().Add(left))
	}
	attrs = append(attrs, "error", diagnosis.Describe(err))
	l.log.Warn("redlock: node is missing Redis replicas", attrs...)
	l.logVotes(1<<node, 1<<node)
}

// QuarantineWait logs until when Lock calls must wait for quarantined nodes. It logs once for
// each end time, however many calls wait. The default wait is expected on a new node, and a restart
// has its own warning, so only a longer wait is a warning.
func (l *Log) QuarantineWait(name string, left time.Duration, reserved bool) {
	if left <= 0 {
		return
	}
	until := l.cfg.Clock.Now().Time().Add(left)
	if last := l.loggedQuarantineEnd.Load(); until.Sub(time.Unix(0, last)).Abs() < time.Second ||
		!l.loggedQuarantineEnd.CompareAndSwap(last, until.UnixNano()) {
		return
	}
	log := l.log.Info
	if left.Truncate(time.Second) > l.cfg.NormalWait {
		log = l.log.Warn
	} else if reserved { // the program has not called Lock
		log = l.log.Debug
	}
	awaited := l.wording("the quarantine of Redis to end", "nodes that are not voting yet")
	log("redlock: Lock is waiting for "+awaited, "name", name, "until", until,
		"why", l.nodes.Guards().QuarantineReason(left), "see", "docs/redis.md#restarts")
}

// Failure logs that a node has started to fail.
func (l *Log) Failure(node int, err error) {
	d := diagnosis.Of(err)
	if diagnosis.IsRefusal(err) {
		l.refusals[node].add(d) // the probes will find the same
	}
	l.loggedRestart.And(^(1 << node))
	advice := d.Remedy
	if d.Cause == fault.Unreachable && member.IsTimeout(err) {
		advice += ", and whether this process is short of CPU"
	}
	l.log.Warn("redlock: node is failing", "node", l.nodes.Name(node),
		"error", diagnosis.Describe(err), "advice", advice)
	l.logVotes(1<<node, 1<<node)
}

// Recovery logs that a failing node answers again, or else why it is still not usable.
func (l *Log) Recovery(node int) {
	if err := voteErr(l.nodes, node); redisnode.ReplyText(err) != "" {
		l.Refusal(node, err)
	} else {
		l.refusals[node].clear()
		if l.loggedRestart.Load()&(1<<node) == 0 { // else the restart message covers it
			l.log.Info("redlock: node recovered", "node", l.nodes.Name(node))
		}
	}
	l.logVotes(1<<node, 0)
}

// Warning logs a warning about a node. The engine reports each warning once.
func (l *Log) Warning(node int, text string) {
	if l.nodes.Node(node).IsTestServer() {
		return
	}
	l.log.Warn("redlock: node "+safetext.Text(text), "node", l.nodes.Name(node))
}
