package quorum

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/quorum/internal/member"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// await blocks until the outcome is certain. If the votes are split, the leading contender asks
// again, and the others give up.
func (a *attempt) await(ctx context.Context, minority *minorityWait) (vote.Verdict, error) {
	var timer *time.Timer
	var retry <-chan time.Time // fires when nodes that have not granted are asked again
	wait, awaitingProbe := time.Millisecond, false
	for {
		select {
		case <-a.wake:
		case <-minority.over:
			if !a.lacksOlderData() {
				a.failPending()
			}
		case <-retry:
			retry = nil
			if a.engine().group.Timestamp(time.Now()) >= a.giveUpAt || minority.endsSplit(a) {
				return vote.Split, nil
			}
			if !awaitingProbe {
				a.askAgain(func(v vote.Vote) bool { return v.Kind != vote.Granted })
				continue
			}
		case <-ctx.Done():
			return vote.Undecided, ctx.Err()
		case <-a.engine().stopped:
			return vote.Undecided, ErrStopped
		}
		verdict, standing := a.decide()
		switch {
		case verdict == vote.Undecided: // the first three cases wait for more answers
		case verdict == vote.Won && a.needsAllAnswers():
		case verdict == vote.Held && a.needsMoreRecords():
		case verdict == vote.NoQuorum && a.engine().isStopped(): // the members may notice the stop first
			return vote.Undecided, ErrStopped
		case verdict != vote.Split || a.refusedByTickRecord():
			return verdict, nil
		case a.isHeldByBlocker():
			return vote.Held, nil
		case standing == vote.Leads && retry == nil:
			a.engine().counters.Splits.Add(1)
			awaitingProbe = false
			retry = a.after(&timer, wait)
			wait = min(2*wait, a.maxSplitWait())
		case standing == vote.Trails: // give up, unless a node that timed out may still answer
			switch asked, failing := a.retryTimeouts(); {
			case asked:
			case failing && !awaitingProbe:
				// Nothing is sent to a failing node until it answers a probe, so wait for that.
				awaitingProbe, retry = true, a.after(&timer, 2*member.FirstProbeDelay)
			case retry == nil || !awaitingProbe: // give up, unless still waiting for a probe
				a.engine().counters.Yields.Add(1)
				return vote.Split, nil
			}
		}
		minority.update(a)
	}
}

// signal makes await evaluate the votes.
func (a *attempt) signal() {
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

// after sets the timer to fire in d, or when the attempt ends if that is earlier.
func (a *attempt) after(timer **time.Timer, d time.Duration) <-chan time.Time {
	d = min(d, a.giveUpAt-a.engine().group.Timestamp(time.Now())) // never wait past the deadline
	// An expired timer can crash the race detector in synctest.
	if d <= 0 {
		expired := make(chan time.Time)
		close(expired)
		return expired
	}
	if *timer == nil {
		*timer = time.NewTimer(d)
	} else {
		(*timer).Reset(d)
	}
	return (*timer).C
}

// decide returns the verdict and, if the votes are split, whether this contender leads or trails.
func (a *attempt) decide() (vote.Verdict, vote.Standing) {
	a.hold.mu.Lock()
	defer a.hold.mu.Unlock()
	verdict := vote.Decide(a.votes)
	if verdict != vote.Split {
		return verdict, vote.Unclear
	}
	return verdict, vote.Stand(a.votes, a.hold.token)
}

// askAgain resends the command to the selected nodes that have no request in flight. A node's
// previous vote counts until its new answer arrives.
func (a *attempt) askAgain(selected func(vote.Vote) bool) (asked bool) {
	a.hold.mu.Lock()
	var nodes []int
	for i := range a.ballots {
		if a.engine().Joining().Has(i) {
			continue
		}
		if a.ballots[i].inFlight == nil && !a.hold.invalidKey.Has(i) && selected(a.votes[i]) {
			nodes = append(nodes, i)
		}
	}
	a.hold.mu.Unlock()
	deadline := a.requestDeadline()
	for _, i := range nodes {
		a.engine().counters.Resends.Add(1)
		a.send(i, new(member.Request), deadline)
	}
	return len(nodes) > 0
}

// retryTimeouts asks each node that timed out once more, before the attempt gives up on its vote.
// Otherwise one lost reply could make all contenders give up. The result failing is true if some of
// those nodes could not be asked, because their circuit breaker is open.
func (a *attempt) retryTimeouts() (asked, failing bool) {
	a.hold.mu.Lock()
	var nodes []int
	for i := range a.ballots {
		b := &a.ballots[i]
		timedOut := a.votes[i].Kind == vote.Failed && b.inFlight == nil && a.hold.unanswered.Has(i) &&
			!b.retried && !a.hold.invalidKey.Has(i) && errors.Is(b.err, redisnode.ErrTimeout)
		switch {
		case !timedOut:
		case a.engine().group.IsFailing(i):
			failing = true
		default:
			b.retried = true
			a.votes[i].Kind = vote.Pending
			nodes = append(nodes, i)
		}
	}
	a.hold.mu.Unlock()
	deadline := a.requestDeadline()
	for _, i := range nodes {
		a.send(i, new(member.Request), deadline)
	}
	return len(nodes) > 0, failing
}
