package bid

import (
	"time"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A minorityWait keeps a silent minority from delaying a bid that the votes of a majority have
// not decided. Package timing explains its length.
type minorityWait struct {
	began    time.Duration // when a majority had voted, or never
	nodes    vote.Set      // that had not answered by then
	awaited  vote.Set      // those that are worth the wait, if the others are not
	cutoffAt time.Duration // when the bid goes on without them, or never
}

// soon is the shortest wait. It lets all answers of one instant count.
const soon = time.Nanosecond

// hasMajorityVoted reports whether a majority has voted, or would vote if it were asked again.
func (b *Bid) hasMajorityVoted() bool {
	return (b.answered(Granted, Refused) | b.wouldVote()).Len() >= b.quorum()
}

// limitMinority starts the wait when a majority has voted. It ends the wait early when the only
// nodes left were already slow or silent.
func (b *Bid) limitMinority() {
	w, pending := &b.minority, b.nodesThat(vote.Pending)
	switch {
	case w.began == never && b.hasMajorityVoted():
		b.beginMinorityWait(pending)
	case w.awaited != 0 && pending != 0 && pending&w.awaited == 0:
		w.awaited = 0
		w.cutoffAt = b.now + soon
	}
}

func (b *Bid) beginMinorityWait(pending vote.Set) {
	w, took := &b.minority, b.now-b.start
	w.began = b.now
	w.nodes = pending
	wait, limited := b.world.Limits().ForMinority(took)
	// A node that is known to be too slow gets no wait. If it has recovered, its vote still counts.
	awaited, left := pending&^b.world.SlowerThan(wait, pending), wait-took
	if awaited == 0 {
		left = 0
	}
	// The bid for a brief lock leaves half of the time for its caller's next rounds.
	if most := max((b.Deadline-b.now)/2, took); b.isBrief() && most < left {
		left = most
		limited = true
	}
	if !limited {
		return
	}
	b.split.leadEnds = b.now + b.world.Limits().ForSplit(took)
	if pending != 0 {
		w.cutoffAt = b.now + max(left, soon)
	}
	if awaited != pending {
		w.awaited = awaited
	}
}

// cutOffMinority counts the nodes that have yet to answer as failed. Their requests stay in flight,
// and a vote that arrives before the bid ends still counts.
func (b *Bid) cutOffMinority() {
	b.minority.cutoffAt = never
	b.hasNews = true
	if b.advice().AwaitMinority {
		return
	}
	for node := range b.nodesThat(vote.Pending).All() {
		b.record(node, Answer{Kind: TimedOut, Err: b.world.TimeoutErr(node)})
	}
}
