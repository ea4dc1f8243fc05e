package guard

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
)

// This file finds out why a node is in quarantine. Only texts depend on that, and no vote does.

// causeOf returns the cause of the quarantine that the reply to an admission shows. It compares the
// reply with the previous one, so call it before the reply is stored. Called with g.mu held.
func (g *Guard) causeOf(
	state redisinfo.Replication, reply script.Reply, o origin,
) fault.QuarantineCause {
	// A primary that has restarted from its snapshot has a previous identity too.
	promoted := state.PreviousIdentity != "" && !o.neverReplicated
	switch {
	case state.Identity == g.lastID && reply.Since == g.since:
		return g.cause
	case state.Identity == g.lastID, !promoted:
		return fault.NewData
	case state.PreviousIdentity == g.lastID:
		return fault.Failover
	}
	// This server was promoted, but not from the dataset that this client last saw. The promotion
	// may be long past. Suppose that a server is promoted on Monday and flushed on Friday. Its INFO
	// still shows the ID of its former primary. A client that starts on Friday cannot tell whether
	// the promotion or the flush has started the quarantine.
	return fault.FailoverOrNewData
}

// forgetOldCause resets the stored cause to NewData if the reply to a vote request shows a newer
// quarantine than this client's last admission did. Suppose that a node fails over at 02:00. At
// 03:00 the node is flushed, and another client admits it first. Without the reset, this client
// would blame the failover for the quarantine of 03:00.
//
// The reset can also drop a correct cause. After a failover, a client that reaches the new primary
// later than the other clients can restart the quarantine. To the other clients, that looks like a
// flush, so their messages stop naming the failover.
func (g *Guard) forgetOldCause(vote script.Reply) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if vote.Since > g.since {
		g.cause = fault.NewData
	}
}

// withCause returns err. If err is a *WaitError, withCause adds the cause of the quarantine.
//
// If the guard identifies the dataset by its run ID, withCause makes the error's text say so.
// Behind a proxy, the run ID can change without a restart, so the stated cause may be wrong.
func (g *Guard) withCause(err error) error {
	if wait, ok := err.(*WaitError); ok {
		g.mu.Lock()
		defer g.mu.Unlock()
		wait.byRunID = g.limitation == warnRunID
		wait.causedBy(g.cause)
	}
	return err
}

// causedBy sets the cause of e, and returns e.
func (e *WaitError) causedBy(cause fault.QuarantineCause) *WaitError {
	e.Cause = cause
	return e
}

// QuarantineReason explains why the node does not vote for the time left.
func (g *Guard) QuarantineReason(left time.Duration) (string, fault.QuarantineCause) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.newWaitError(left).causedBy(g.cause).reason(), g.cause
}

// QuarantineReason explains why the nodes that are in quarantine do not vote for the time left.
func (g *Group) QuarantineReason(left time.Duration) string {
	var common fault.QuarantineCause
	first := true
	for _, guard := range g.guards {
		switch cause, quarantined := guard.currentCause(); {
		case !quarantined:
		case first:
			common, first = cause, false
		case cause != common:
			common = fault.FailoverOrNewData
		}
	}
	return g.newWaitError(left).causedBy(common).reason()
}

// currentCause returns the cause of the last admission's quarantine, and whether that still lasts.
func (g *Guard) currentCause() (_ fault.QuarantineCause, quarantined bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	nodeTime := g.repliedAt + g.now().Mono - g.admittedAt
	return g.cause, g.from != 0 && g.quarantineEnd(g.since, g.from, g.maxTTL) > nodeTime
}
