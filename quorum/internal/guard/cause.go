package guard

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/internal/sealed"
)

// This file finds out why a node is in quarantine. Only texts depend on that, and no vote does.

// causeOf returns the cause of the quarantine that the reply to an admission shows. It compares the
// reply with the previous one, so call it before the reply is stored. Called with g.mu held.
func (g *Guard) causeOf(
	state redisnode.Replication, reply script.Reply, o origin,
) redisnode.QuarantineCause {
	// A primary that has restarted from its snapshot has a previous identity too.
	promoted := state.PreviousIdentity != "" && !o.neverReplicated
	switch {
	case state.Identity == g.lastID && reply.Since == g.since:
		return g.cause
	case state.Identity == g.lastID, !promoted:
		return redisnode.NewData
	case state.PreviousIdentity == g.lastID:
		return redisnode.Failover
	}
	// A server that was promoted on Monday and flushed on Friday still shows its previous identity.
	// A client that starts on Friday cannot tell whether the promotion or the flush has started the
	// quarantine.
	return redisnode.FailoverOrNewData
}

// forgetOldCause resets the cause to NewData if a vote shows a later quarantine than this client's
// last admission did. That happens if the node was flushed, and another client admitted it first.
// The stored cause then belongs to the earlier quarantine.
//
// The quarantine also restarts when a client reaches the new primary late after a failover. The
// other clients cannot tell that from a flush, so their texts then no longer name the failover.
func (g *Guard) forgetOldCause(vote script.Reply) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if vote.Since > g.since {
		g.cause = redisnode.NewData
	}
}

// withCause returns err. If err is a *WaitError, withCause adds the cause of the quarantine. It
// also notes whether the guard identifies the dataset by its run ID, because behind a proxy that ID
// can change without a restart.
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
func (e *WaitError) causedBy(cause redisnode.QuarantineCause) *WaitError {
	sealed.Open(e).Cause = cause
	return e
}

// QuarantineReason explains why the node does not vote for the time left.
func (g *Guard) QuarantineReason(left time.Duration) (string, redisnode.QuarantineCause) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.newWaitError(left).causedBy(g.cause).reason(), g.cause
}

// QuarantineReason explains why the nodes that are in quarantine do not vote for the time left.
func (g *Group) QuarantineReason(left time.Duration) string {
	var common redisnode.QuarantineCause
	first := true
	for _, guard := range g.guards {
		switch cause, quarantined := guard.currentCause(); {
		case !quarantined:
		case first:
			common, first = cause, false
		case cause != common:
			common = redisnode.FailoverOrNewData
		}
	}
	return g.newWaitError(left).causedBy(common).reason()
}

// currentCause returns the cause of the last admission's quarantine, and whether that still lasts.
func (g *Guard) currentCause() (_ redisnode.QuarantineCause, quarantined bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	nodeTime := g.repliedAt + g.now().Mono - g.admittedAt
	return g.cause, g.from != 0 && g.quarantineEnd(g.since, g.from, g.maxTTL) > nodeTime
}
