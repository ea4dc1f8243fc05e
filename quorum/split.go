package quorum

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/quorum/internal/member"
)

// await waits until the outcome is certain. If the votes are split, it asks again or gives up,
// depending on the standing.
func (a *attempt) await(ctx context.Context) (Verdict, error) {
	var timer *time.Timer
	var again <-chan time.Time // when to ask the missing nodes again
	wait, yields := time.Millisecond, false
	for {
		select {
		case <-a.wake:
		case <-again:
			again = nil
			if a.engine.group.Timestamp(time.Now()) >= a.until {
				return Split, nil
			}
			if !yields {
				a.askAgain(func(v Vote) bool { return v.Kind != Granted })
				continue
			}
		case <-ctx.Done():
			return Undecided, ctx.Err()
		case <-a.engine.stopped:
			return Undecided, ErrStopped
		}
		verdict, standing := a.judge()
		switch {
		case verdict == Undecided:
		case verdict == Won && a.needsAll():
		case verdict == Held && a.lacksMarks():
		case verdict == NoQuorum && a.engine.isStopped(): // the senders may notice it first
			return Undecided, ErrStopped
		case verdict != Split || a.leaves():
			return verdict, nil
		case standing == Leads && again == nil:
			a.engine.count.Splits.Add(1)
			yields = false
			again = a.after(&timer, wait)
			wait = min(2*wait, 8*time.Millisecond)
		case standing == Trails:
			switch asked, failing := a.askSilent(); {
			case asked:
			case failing && !yields:
				// Nothing is sent until the node has answered a probe. Wait for that.
				yields, again = true, a.after(&timer, 2*member.FirstProbeDelay)
			case again == nil || !yields:
				a.engine.count.Yields.Add(1)
				return Split, nil
			}
		}
	}
}

// rouse makes await look at the votes.
func (a *attempt) rouse() {
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

// after sets the timer to fire in d, or when the attempt ends if that is earlier.
func (a *attempt) after(timer **time.Timer, d time.Duration) <-chan time.Time {
	d = min(d, a.until-a.engine.group.Timestamp(time.Now())) // so that nobody returns late by it
	if d <= 0 {                                              // no timer: see clock.Ahead
		over := make(chan time.Time)
		close(over)
		return over
	}
	if *timer == nil {
		*timer = time.NewTimer(d)
	} else {
		(*timer).Reset(d)
	}
	return (*timer).C
}

// judge says what the votes amount to, and how we stand if they are split.
func (a *attempt) judge() (Verdict, Standing) {
	a.hold.mu.Lock()
	defer a.hold.mu.Unlock()
	verdict := Decide(a.votes)
	if verdict != Split {
		return verdict, Unclear
	}
	return verdict, Stand(a.votes, a.hold.token)
}

// askAgain repeats the message to nodes whose last one was answered. Until the new answer, the old
// vote counts.
func (a *attempt) askAgain(which func(Vote) bool) (asked bool) {
	a.hold.mu.Lock()
	var nodes []int
	for i := range a.ballots {
		if a.ballots[i].out == nil && !a.hold.barred.Has(i) && which(a.votes[i]) {
			nodes = append(nodes, i)
		}
	}
	a.hold.mu.Unlock()
	deadline := a.deadline()
	for _, i := range nodes {
		a.engine.count.Repeats.Add(1)
		a.ask(i, new(member.Request), deadline)
	}
	return len(nodes) > 0
}

// askSilent asks nodes that did not answer once more, before the attempt does without their votes.
// Otherwise one lost reply can make all contenders give up (protocol review, V2). failing says that
// some of them could not be asked, because nothing is sent to them at present.
func (a *attempt) askSilent() (asked, failing bool) {
	a.hold.mu.Lock()
	var nodes []int
	for i := range a.ballots {
		b := &a.ballots[i]
		silent := a.votes[i].Kind == Failed && b.out == nil && a.hold.unanswered.Has(i) &&
			!b.again && !a.hold.barred.Has(i) && errors.Is(b.err, redisnode.ErrTimeout)
		switch {
		case !silent:
		case a.engine.group.IsFailing(i):
			failing = true
		default:
			b.again = true
			a.votes[i].Kind = Pending
			nodes = append(nodes, i)
		}
	}
	a.hold.mu.Unlock()
	deadline := a.deadline()
	for _, i := range nodes {
		a.ask(i, new(member.Request), deadline)
	}
	return len(nodes) > 0, failing
}
