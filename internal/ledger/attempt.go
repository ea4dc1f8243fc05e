package ledger

import (
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A NextAttempt is how a tick can be run again whose runner has gone.
type NextAttempt struct {
	// Number of the attempt, from 2 on; 0: there can be none, and the tick is lost.
	Number int
	// Nodes that remember the tick and were read. Only they may get the commit, because others may
	// have forgotten an end. If they are no majority, silent ones have to answer first.
	Nodes vote.Set
	// Taken: the first attempt has its mark on a majority, so no other replica can begin a first one,
	// even within Grace.
	Taken bool
}

// DecideAttempt says how a tick can be run again of which DecideLate says LateLost.
//
//   - Only a tick that was begun with the state "try" is run again.
//   - If any node has it that the tick was lost, it may have been told, and is not run again.
//   - Each attempt is on a majority before it begins. So a majority that remembers knows the number of
//     the last one. An attempt of ours that did not begin gives its number back.
//
// ours is as for DecideTick. The rules are in the model "late".
func DecideAttempt(reads []LateRead, ours func(owner string) bool) NextAttempt {
	next, possible := NextAttempt{Number: 2}, 0
	marks := make([]vote.Read, len(reads))
	for i, r := range reads {
		marks[i] = r.Read
		if r.Lost != "" || r.State == script.StateOnce {
			return NextAttempt{}
		}
		if r.Knows || !r.Answered {
			possible++
		}
		if r.Granted && r.Knows {
			next.Nodes |= 1 << i
		}
		if ours(r.Again) {
			r.Attempt--
		}
		next.Number = max(next.Number, r.Attempt+1)
	}
	if possible < vote.Majority(len(reads)) {
		return NextAttempt{}
	}
	verdict, _, _ := vote.DecideTick(marks, ours)
	next.Taken = verdict == vote.TickTaken
	return next
}
