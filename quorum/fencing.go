package quorum

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// seal turns a majority into a lock by settling the fencing token. Usually this takes no further
// message, because a majority took the proposed number.
func (a *attempt) seal(ctx context.Context) Outcome {
	a.hold.mu.Lock()
	a.won = Decide(a.votes) == Won
	a.hold.mu.Unlock()
	if !a.won { // revoked since it was judged
		return a.giveUp(NoQuorum, nil)
	}
	fencing, agreed := a.fencing()
	if !agreed {
		a.engine.count.Raises.Add(1)
		raised, errs, err := a.raise(ctx, fencing)
		if !raised {
			out := a.giveUp(NoQuorum, err)
			out.Errs, out.Unraised = errs, true
			return out
		}
	}
	a.hold.mu.Lock()
	defer a.hold.mu.Unlock()
	a.over = true
	out := a.outcome(Won, nil)
	out.Fencing, out.Hold, out.Voters = fencing, a.hold, a.hold.voters
	return out
}

// raise lifts the registers to the fencing token. It succeeds if a majority of all nodes did so and
// still has our key.
func (a *attempt) raise(ctx context.Context, fencing uint64) (bool, []NodeErr, error) {
	e := a.engine
	p := &round{engine: e, question: askRaise}
	timeout := a.deadline() - e.group.Timestamp(time.Now())
	message := e.commands.Raise(a.hold.name, a.hold.token, fencing)
	if err := p.ask(ctx, message, 1<<len(e.nodes)-1, 0, timeout); err != nil {
		return false, nil, err
	}
	tally, errs := p.sum()
	return tally.Ours >= e.Quorum(), errs, nil
}

// fencing returns the largest register of the nodes that granted, and whether a majority answered
// with exactly that number.
func (a *attempt) fencing() (largest uint64, agreed bool) {
	a.hold.mu.Lock()
	defer a.hold.mu.Unlock()
	same := 0
	for i := range a.votes {
		if a.votes[i].Kind != Granted {
			continue
		}
		number := a.ballots[i].register
		if number == 0 {
			number = a.proposed
		}
		switch {
		case number > largest:
			largest, same = number, 1
		case number == largest:
			same++
		}
	}
	return largest, same >= Majority(len(a.votes))
}

// A proposer makes the fencing tokens that a client proposes to the nodes.
type proposer struct{ last atomic.Int64 }

// next returns a fencing token to propose: this machine's wall clock in microseconds, but always
// more than the last proposal.
func (p *proposer) next(now clock.Reading) uint64 {
	for {
		last := p.last.Load()
		next := max(now.Wall.Microseconds(), last+1, 1)
		if p.last.CompareAndSwap(last, next) {
			return uint64(next)
		}
	}
}
