package quorum

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A minorityWait keeps a silent minority from delaying an attempt that the votes of a majority have
// not decided. It limits nothing until begin has seen such a majority.
type minorityWait struct {
	begun     bool
	over      <-chan time.Time // fires when the pending nodes count as failed
	splitEnds time.Time        // see endsSplit; zero: never
}

// begin starts the wait, if it has not begun and a majority has voted.
func (w *minorityWait) begin(a *attempt) {
	a.hold.mu.Lock()
	pending, ok := a.pendingMinority()
	a.hold.mu.Unlock()
	if w.begun || !ok {
		return
	}
	w.begun = true
	e := a.engine()
	took := e.settings.Clock.Now().Mono - a.started.Mono
	patience, limited := e.group.Patience(took)
	wait, _ := e.group.MinorityWait(pending, took)
	if a.tick != nil { // a tick with little time left needs half of it for the next rounds
		if half := max((a.giveUpAt-e.group.Timestamp(time.Now()))/2, took); half < wait {
			wait, limited = half, true
		}
	}
	if limited {
		w.over, w.splitEnds = time.After(clock.TimerDelay(wait)), time.Now().Add(2*patience)
	}
}

// endsSplit reports whether a leading contender should stop asking. A contender would have yielded
// by now, so the other keys probably belong to a holder whose majority includes a failed node.
func (w *minorityWait) endsSplit(a *attempt) bool {
	if w.splitEnds.IsZero() || time.Now().Before(w.splitEnds) {
		return false
	}
	a.hold.mu.Lock()
	defer a.hold.mu.Unlock()
	return slices.ContainsFunc(a.votes, func(v vote.Vote) bool { return v.Kind == vote.Failed })
}

// pendingMinority returns the nodes that have yet to answer. ok is false until a majority has
// voted. a.hold.mu must be held.
func (a *attempt) pendingMinority() (pending vote.Set, ok bool) {
	voted := 0
	for i, v := range a.votes {
		switch v.Kind {
		case vote.Pending:
			pending |= 1 << i
		case vote.Granted, vote.Refused:
			voted++
		}
	}
	return pending, voted >= vote.Majority(len(a.votes))
}

// failPending counts the nodes that have yet to answer as failed. Their requests stay in flight,
// and a vote that arrives before the attempt ends still counts.
func (a *attempt) failPending() {
	a.hold.mu.Lock()
	defer a.hold.mu.Unlock()
	for i := range a.votes {
		if a.votes[i].Kind == vote.Pending {
			a.votes[i].Kind, a.ballots[i].err = vote.Failed, a.engine().group.TimeoutErr(i)
		}
	}
}
