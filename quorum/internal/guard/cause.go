package guard

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/internal/sealed"
)

// This file finds out why a node is in quarantine. Only texts depend on that, and no vote does.

// causeOf returns why the dataset that has replied to an admission got its quarantine. Call it
// before that reply is stored. Called with g.mu held.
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
	// A client that starts on Friday cannot tell which of the two has started the quarantine.
	return redisnode.FailoverOrNewData
}

// forgetOldCause drops the cause if a vote shows a later quarantine than the last admission did.
// After a flush, another client may have admitted the node first.
//
// A client that arrives late after a failover also restarts the quarantine. The other clients cannot
// tell that from a flush, so their texts then no longer name the failover.
func (g *Guard) forgetOldCause(vote script.Reply) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if vote.Since > g.since {
		g.cause = redisnode.NewData
	}
}

// withCause adds to a *WaitError what the guard knows about the quarantine. That includes whether
// it goes by the node's run ID, which can change without a restart behind a proxy.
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
