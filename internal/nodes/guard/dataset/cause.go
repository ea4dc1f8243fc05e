package dataset

import (
	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
)

// This file finds out why a node is in quarantine. Only texts depend on that, and no vote does.

// causeOf returns the cause of the quarantine that the reply to an admission shows. It compares the
// reply with the previous one, so call it before the reply is stored.
func (s *State) causeOf(
	state redisinfo.Replication, reply script.Reply, o Origin,
) fault.QuarantineCause {
	// A primary that has restarted from its snapshot has a previous identity too.
	promoted := state.PreviousIdentity != "" && !o.neverReplicated
	switch {
	case state.Identity == s.lastID && reply.Since == s.since:
		return s.cause
	case state.Identity == s.lastID, !promoted:
		return fault.NewData
	case state.PreviousIdentity == s.lastID:
		return fault.Failover
	}
	// This server was promoted, but not from the dataset that this client last saw. The promotion
	// may be long past. Suppose that a server is promoted on Monday and flushed on Friday. Its INFO
	// still shows the ID of its former primary. A client that starts on Friday cannot tell whether
	// the promotion or the flush has started the quarantine.
	return fault.FailoverOrNewData
}

// ForgetOldCause resets the stored cause to NewData if the reply to a vote request shows a newer
// quarantine than this client's last admission did. Suppose that a node fails over at 02:00. At
// 03:00 the node is flushed, and another client admits it first. Without the reset, this client
// would blame the failover for the quarantine of 03:00.
//
// The reset can also drop a correct cause. After a failover, a client that reaches the new primary
// later than the other clients can restart the quarantine. To the other clients, that looks like a
// flush, so their messages stop naming the failover.
func (s *State) ForgetOldCause(vote script.Reply) {
	if vote.Since > s.since {
		s.cause = fault.NewData
	}
}

// AddCause adds the cause of the quarantine to an error.
//
// If the guard identifies the dataset by its run ID, AddCause makes the error's text say so. Behind
// a proxy, the run ID can change without a restart, so the stated cause may be wrong.
func (s *State) AddCause(wait *WaitError) {
	wait.byRunID = s.limitation == warnRunID
	wait.Cause = s.cause
}

// Cause returns the cause of the last admission's quarantine, and whether that still lasts.
func (s *State) Cause(now clock.Reading) (_ fault.QuarantineCause, quarantined bool) {
	nodeTime := s.repliedAt + now.Mono - s.admittedAt
	return s.cause, s.from != 0 && s.lastQuarantineEnd() > nodeTime
}
