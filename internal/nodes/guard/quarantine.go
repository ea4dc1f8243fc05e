package guard

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
)

// CheckVote returns a *WaitError if the reply to a vote request shows that the node is in
// quarantine. There are two cases:
//
//   - The node has refused the vote. CheckVote then also suspends requests for the key briefly.
//   - The node has voted, but too early for a larger MaxTTL that this client knows; see
//     dataset.Quarantine.
//
// The argument sentAt is the start of the round, by the local monotonic clock.
func (g *Guard) CheckVote(key string, reply script.Reply, sentAt time.Duration) (err error) {
	refused := reply.Letter == script.Quarantined
	if reply.Since != 0 {
		g.commands.ObserveMaxTTL(reply.MaxTTL)
		err = g.config.CheckQuarantine(dataset.QuarantineOf(reply), refused)
	}
	if refused {
		g.backoff.addQuarantined(key, dataset.QuarantineOf(reply), sentAt)
	}
	if err != nil {
		g.mu.Lock()
		g.state.ForgetOldCause(reply)
		g.mu.Unlock()
	}
	return g.withCause(err)
}

// RecheckVote returns a *WaitError if a vote no longer counts, because a larger MaxTTL has become
// known since CheckVote.
//
// In a client's first round, a restarted node can answer before the nodes that know the larger
// MaxTTL. CheckVote then accepts a vote that comes too early.
func (g *Group) RecheckVote(q dataset.Quarantine) error {
	const refused = false // the node has voted
	return g.config.CheckQuarantine(q, refused)
}

// withCause returns err. If err is a *WaitError, withCause adds the cause of the quarantine.
func (g *Guard) withCause(err error) error {
	if wait, ok := err.(*dataset.WaitError); ok {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.state.AddCause(wait)
	}
	return err
}

// QuarantineReason explains why the node does not vote for the time left.
func (g *Guard) QuarantineReason(left time.Duration) (string, fault.QuarantineCause) {
	g.mu.Lock()
	defer g.mu.Unlock()
	cause := g.state.Status().Cause
	return g.config.QuarantineReason(left, cause), cause
}

// QuarantineReason explains why the nodes that are in quarantine do not vote for the time left.
func (g *Group) QuarantineReason(left time.Duration) string {
	var common fault.QuarantineCause
	first := true
	for _, guard := range g.guards {
		guard.mu.Lock()
		cause, quarantined := guard.state.Cause(g.now())
		guard.mu.Unlock()
		switch {
		case !quarantined:
		case first:
			common = cause
			first = false
		case cause != common:
			common = fault.FailoverOrNewData
		}
	}
	return g.config.QuarantineReason(left, common)
}
