package ledger

import "github.com/quorumlock/quorumlock/quorum/vote"

// This file decides what a replica does after one try to claim a tick that is due. The scenes in
// schedule/internal/tick/claim/testdata show examples of its rules.

// A Try is what one bid for the claim lock of a tick has found.
type Try struct {
	Lock     vote.Verdict // on the claim lock, not on the tick
	Reads    []vote.Read  // each node's record of the tick
	Joining  vote.Set     // the nodes that count towards a majority, but are never contacted
	GraceEnd int64        // when the tick may no longer start, in ms
	Early    bool         // the tick is not due yet by the clocks of enough nodes
	Expiring bool         // the claim lock would expire before a commit is confirmed
}

// A Step is what a replica does after a Try.
type Step uint8

// The steps. After the last five, the replica tries again while the tick has time left.
const (
	StepCommit   Step = iota // no replica can have run the tick
	StepTaken                // give up: another claim has the tick
	StepTooLate              // give up: Grace has expired
	StepSlow                 // the claim lock needs a longer TTL
	StepUnproven             // the lock was won, but the records do not show that the tick is free
	StepEarly                // the tick is not due yet
	StepHeld                 // the lock's holder is about to commit, or has died
	StepNoLock               // the votes were split, or too few nodes voted
)

// A Decision is a Step, and the record that stands in the way, if there is one.
type Decision struct {
	Step         Step
	Owner, State string
}

// DecideTry decides the next step of a claim. Records whose owner token is abandoned count as
// absent; see [vote.DecideTick].
func DecideTry(t Try, abandoned func(owner string) bool) Decision {
	verdict, owner, state := DecideFirstRun(t.Reads, abandoned)
	if t.Joining != 0 && verdict == vote.TickUndecided {
		// Suppose that the list of nodes changes from A alone to A, B and C. C is still joining: it
		// counts towards the size of a majority, but is never contacted. A replica with the old
		// list commits 03:00 on A. This replica sees the record on A, and cannot rule out a record
		// on C. The tick would stay undecided, and this replica would keep asking until Grace ends.
		// So the tick counts as taken. If no replica has run the tick after all, a scan detects
		// that.
		if by, as := vote.BlockingRecord(t.Reads, t.Joining, abandoned); by != "" {
			return Decision{StepTaken, by, as}
		}
	}
	return Decision{t.step(verdict), owner, state}
}

func (t Try) step(tick vote.TickVerdict) Step {
	switch won := t.Lock == vote.Won; {
	case tick == vote.TickTaken:
		return StepTaken
	case t.isTooLate():
		return StepTooLate
	case won && t.Expiring:
		return StepSlow
	case won && tick == vote.TickFree:
		return StepCommit
	case won:
		return StepUnproven
	case t.Early:
		return StepEarly
	case t.Lock == vote.Held:
		return StepHeld
	}
	return StepNoLock
}

// isTooLate reports whether Grace has expired by the clocks of a majority of the nodes.
func (t Try) isTooLate() bool {
	late := 0
	for _, r := range t.Reads {
		if r.Answered && r.Time > t.GraceEnd {
			late++
		}
	}
	return late >= vote.Majority(len(t.Reads))
}

// DecideFirstRun is [vote.DecideTick] for a claim that is neither a manual run nor a rerun. But the
// tick also counts as taken if any node has the record of a rerun (Q12; see request.go). The rerun
// may have overwritten a record of the first run. The tick could then look free, and would run
// again.
func DecideFirstRun(
	reads []vote.Read, abandoned func(owner string) bool,
) (verdict vote.TickVerdict, owner, state string) {
	for _, r := range reads {
		if IsRerun(r.Owner) {
			return vote.TickTaken, r.Owner, r.State
		}
	}
	return vote.DecideTick(reads, abandoned)
}
