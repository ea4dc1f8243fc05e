package ledger

import (
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A LateRead is what one node knows of a tick whose time is over.
type LateRead struct {
	vote.Read
	// Forgot: its memory began after the tick, and it has not dropped what was told of that time since.
	Forgot bool
	// Ended: it has on record how the run of the tick ended.
	Ended bool
	// Owner token of the claim that closed the tick there as lost; "": none.
	Lost string
	// The number of the newest attempt there, if it is not the first, and the owner token of its claim.
	Attempt int
	Again   string
}

// A LateVerdict says what can still be done with a tick whose time is over.
type LateVerdict uint8

// The verdicts on late ticks.
const (
	LateUndecided LateVerdict = iota // nodes that were not read know more: ask again
	LateClosed                       // it was run, skipped or told
	LateMissed                       // nobody can have run it
	LateLost                         // somebody may have run it, and its end is not on record
	LateForgotten                    // too few nodes remember it, and that stays so
)

// DecideLate says what can be done with a tick whose time is over, from what the nodes know of it. Who
// tells a tick first puts that on record on a majority of the nodes, like who runs one. So the rule of
// DecideTick holds for both, and a tick is told only once. That it was missed is a mark like any other.
// That it was lost is on record beside the mark of who had it, and the rules for that are
//
//   - The end of a run is noted only by who ran it, so one node that has it is enough.
//   - That the tick was lost counts, like a mark, only if one owner can have it on a majority.
//   - If any node has it that the tick was lost, it is never closed as anything else. If most nodes
//     have forgotten that time, one that has it is enough: better silent than told twice.
//   - A tick is not lost if it may have the mark of a version that notes no ends.
//   - A tick of which any node has a second attempt was not missed.
//
// LateLost does not say that the runner has gone: look at the run lock, under the claim. ours is as for
// DecideTick. All rules are in the model "late".
func DecideLate(reads []LateRead, ours func(owner string) bool) LateVerdict {
	quorum := vote.Majority(len(reads))
	marks := make([]vote.Read, len(reads))
	lost, sure := make(map[string]int), make(map[string]int) // sure: on nodes neither silent nor blank
	silent, blank, forgot, sawCourse := 0, 0, 0, false
	for i, r := range reads {
		marks[i] = r.Read
		switch {
		case r.Answered && r.Ended:
			return LateClosed
		case !r.Answered || !r.Granted:
			silent++
		case !r.Knows:
			blank++
		default:
			sure[r.Lost]++
		}
		if r.Answered && r.Granted && r.Forgot {
			forgot++
		}
		sawCourse = sawCourse || r.Lost != "" || r.Again != ""
		if r.Answered && r.Lost != "" && !ours(r.Lost) {
			lost[r.Lost]++
		}
	}
	forgotten := len(reads)-forgot < quorum
	if forgotten && len(lost) > 0 {
		return LateClosed // it may have been told, and then forgotten by the other nodes
	}
	for owner, n := range lost {
		if n >= quorum {
			return LateClosed
		}
		if sure[owner]+silent+blank >= quorum {
			return LateUndecided
		}
	}
	return byMarks(marks, silent+blank, sawCourse, forgotten, ours)
}

// byMarks decides about a tick whose end is not on record. unread is how many nodes say nothing of it.
func byMarks(marks []vote.Read, unread int, sawCourse, forgotten bool, ours func(string) bool) LateVerdict {
	switch verdict, owner, _ := vote.DecideTick(marks, ours); {
	case verdict == vote.TickFree && !sawCourse:
		return LateMissed
	case verdict == vote.TickFree:
		return LateLost
	case verdict == vote.TickTaken && isNoted(marks, owner):
		return LateLost
	case verdict == vote.TickTaken:
		return LateClosed
	case forgotten:
		return LateForgotten
	case unread < vote.Majority(len(marks)) && allNoted(marks, unread, ours):
		return LateLost
	}
	return LateUndecided
}

// isNoted reports whether an owner's marks say that it runs the tick, and notes the end.
func isNoted(marks []vote.Read, owner string) bool {
	for _, r := range marks {
		if r.Answered && r.Owner == owner && !script.NotesEnd(r.State) {
			return false
		}
	}
	return true
}

// allNoted reports whether isNoted holds for all who can have a majority with so many unread nodes.
func allNoted(marks []vote.Read, unread int, ours func(owner string) bool) bool {
	for _, r := range marks {
		if !r.Answered || r.Owner == "" || ours(r.Owner) {
			continue
		}
		n := unread
		for _, o := range marks {
			if o.Answered && o.Granted && o.Knows && o.Owner == r.Owner {
				n++
			}
		}
		if n >= vote.Majority(len(marks)) && !isNoted(marks, r.Owner) {
			return false
		}
	}
	return true
}
