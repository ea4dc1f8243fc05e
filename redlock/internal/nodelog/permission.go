package nodelog

import (
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/diagnosis"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A Redis user without HKEYS is not ready, but takes locks. If the log counted that as a lost
// quorum from 09:00 on, that line would be false, and a real outage at 11:00 would get none.

// stillVotes reports whether a node's error is only the denial of a command that votes do not need.
func stillVotes(err error) bool { return script.DeniesOnlyOtherCommands(redisnode.ReplyText(err)) }

// voteErr returns why a node does not vote, or nil.
func voteErr(nodes *member.Group, node int) error {
	err := nodes.CachedReport(node).Err
	if stillVotes(err) { // the denial hides any quarantine
		return nodes.Guards().Guard(node).CachedReport(nil).Err
	}
	return err
}

// logMissingPermission logs an error for which stillVotes is true, unless it has done so before.
func (l *Log) logMissingPermission(node int, err error) {
	// The cause is not NoPermission, because a later denial of all locks needs its own line.
	if l.refusals[node].add(fault.Diagnosis{Cause: fault.Cause(redisnode.ReplyText(err))}) {
		l.log.Warn("redlock: the Redis user lacks a permission; ticks can stop, and locks may not be"+
			" renewed or released", "node", l.nodes.Name(node), "error", diagnosis.Describe(err),
			"advice", fault.NoPermission.Remedy())
	}
	l.logVotes(1<<node, 0)
}
