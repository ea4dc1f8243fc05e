package bid

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/timing"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A splitVote times the steps of a bid while contenders have split the votes. The one with the most
// nodes keeps them and asks the other nodes again. The others yield. One contender therefore wins,
// without any random delay.
type splitVote struct {
	stepAt      time.Duration // of the next step, or never
	resendDelay time.Duration // before a leader's next step
	leadEnds    time.Duration // see stepSplit
	retried     vote.Set      // the nodes that have had their last chance
}

// resolveSplit acts on votes that are split.
func (b *Bid) resolveSplit() Action {
	standing := vote.Stand(b.votes, b.Token)
	if standing == vote.Trails {
		return b.giveLastChance()
	}
	if s := &b.split; standing == vote.Leads && s.stepAt == never {
		b.probing = false
		b.scheduleStep(s.resendDelay)
		s.resendDelay = min(2*s.resendDelay, b.maxResendDelay())
	}
	return Action{}
}

// scheduleStep schedules the next step, for the deadline at the latest.
func (b *Bid) scheduleStep(delay time.Duration) { b.split.stepAt = min(b.now+delay, b.Deadline) }

// stepSplit takes the step that is due.
func (b *Bid) stepSplit() Action {
	b.split.stepAt = never
	// A contender would have yielded by leadEnds. So the other keys probably belong to a holder whose
	// majority includes a failed node.
	hasLedInVain := b.now >= b.split.leadEnds && b.nodesThat(vote.Failed) != 0
	switch {
	case b.now >= b.Deadline, hasLedInVain:
		return Action{Rule: GiveUp, Verdict: vote.Split}
	case b.probing:
		return b.count()
	}
	return b.ask(Lead, b.askable())
}

// giveLastChance asks each node that timed out once more, before a trailing contender yields.
// Otherwise one lost reply could make all contenders yield. A node that has only missed the
// minority wait gets no last chance, because its request is still in flight.
func (b *Bid) giveLastChance() Action {
	s := &b.split
	silent := b.answered(TimedOut) & b.keys.Unanswered & b.askable() &^ s.retried
	var reachable vote.Set
	for node := range silent.All() {
		if !b.world.IsFailing(node) {
			reachable |= 1 << node
			b.votes[node].Kind = vote.Pending
		}
	}
	s.retried |= reachable
	switch {
	case reachable != 0:
		return b.ask(LastChance, reachable)
	case b.probing && s.stepAt != never:
		return Action{}
	case !b.probing && silent != 0: // nothing is sent to a failing node until it answers a probe
		b.probing = true
		b.scheduleStep(timing.ProbeWait)
		return Action{}
	}
	return Action{Rule: Yield, Verdict: vote.Split}
}

// maxResendDelay returns the longest time between two requests of a leading contender. It is longer
// if the other side may be a holder, which will not yield.
func (b *Bid) maxResendDelay() time.Duration {
	if state := b.blockers; state != nil && state.recheck > 0 {
		return max(timing.MaxResendDelay, state.patience/2)
	}
	return timing.MaxResendDelay
}
