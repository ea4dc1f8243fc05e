package bid

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A doubt is a second request to the nodes that refused first. A late answer can complete the
// majority of a contender that did not wait for that node, and has yielded its fast nodes to this
// bid. If this bid gave up too, no contender would win.
type doubt struct {
	nodes   vote.Set
	ends    time.Duration
	votes   []vote.Vote // as they were before
	ballots []ballot    // the same
}

// Reconsider takes the place of Next after the verdict Held. The verdict changes only if the bid
// wins, because an error or another holder does not show that the first refusals were wrong.
func (b *Bid) Reconsider(now time.Duration) Action {
	b.advance(now)
	switch {
	case b.doubt == nil:
		return b.doubtRefusals()
	case vote.Decide(b.votes) == vote.Won:
		b.doubt = nil
		return Action{Rule: Decide, Verdict: vote.Won}
	case b.doubt.nodes&b.keys.InFlight == 0, b.now >= b.doubt.ends:
		return Action{Rule: Decide, Verdict: vote.Held}
	}
	return Action{WakeAt: b.doubt.ends}
}

// doubtRefusals asks again where a refusal may be out of date. The nodes get a whole minority wait:
// if they grant the lock, other clients can take this bid for the holder.
func (b *Bid) doubtRefusals() Action {
	held := Action{Rule: Decide, Verdict: vote.Held}
	if b.isBrief() || b.Waiter || b.minority.began == never { // the first two try again anyway
		return held
	}
	took := b.minority.began - b.start
	wait, _ := b.world.Limits().ForMinority(took)
	wait = min(wait, (b.Deadline-b.now)/2)
	isFresh := b.now-b.minority.began <= took
	if isFresh || wait <= took { // new answers need as long as the first
		return held
	}
	stale := b.staleRefusals()
	if stale == 0 || b.world.IsAbandoned(b.holder()) { // End releases this client's own keys
		return held
	}
	b.doubt = &doubt{nodes: stale, ends: b.now + wait, votes: slices.Clone(b.votes),
		ballots: slices.Clone(b.ballots)}
	next := b.ask(Doubt, stale&b.askable())
	next.WakeAt = b.doubt.ends
	return next
}

// staleRefusals returns the nodes that had refused before the late nodes completed another client's
// majority. It returns none if the bid has no node, because no contender yields to it then.
func (b *Bid) staleRefusals() vote.Set {
	refused, late := b.nodesThat(vote.Refused), b.minority.nodes
	if refused&late == 0 || b.nodesThat(vote.Granted) == 0 || vote.Decide(b.votes) != vote.Held {
		return 0
	}
	return refused &^ late
}
