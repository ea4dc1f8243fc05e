package ledger

import (
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A LateRead is one node's record of an overdue tick.
type LateRead struct {
	vote.Read
	// Forgot means that a restart explains why the node may lack the tick: the node's dataset is
	// newer than the tick, and pruning cannot have removed the tick since.
	//
	// Suppose that most nodes restart at 08:30, store a report of the tick of 08:00, and later
	// prune that report. If Forgot were still true for those nodes, DecideLate would return
	// LateForgotten again, and the tick could be reported twice.
	Forgot bool
	// Ended means that the node has the result of the tick's run.
	Ended bool
	// Lost is the owner token of the claim that closed the tick as lost on the node, or "".
	Lost string
	// If the node has a retry of the tick that has no result yet, Attempt is the number of that
	// attempt, and the field Again is the owner token of that attempt's claim. Otherwise both are
	// zero.
	Attempt int
	Again   string
}

// A LateVerdict says what remains to be done about an overdue tick.
type LateVerdict uint8

// The verdicts on overdue ticks.
const (
	LateUndecided LateVerdict = iota // the answer depends on nodes that were not read: read again
	LateClosed                       // it was run, skipped or reported
	LateMissed                       // no replica can have run it
	LateLost                         // a replica may have run it, and no result is stored
	LateForgotten                    // too many nodes have permanently lost their data for it
)

// DecideLate decides from the nodes' records what remains to be done about an overdue tick. The
// argument abandoned is a function of an owner token. It returns true if this process gave up that
// claim without starting the tick; see [vote.DecideTick].
//
// A replica commits a tick on a majority before it reports the tick, just as it does before it runs
// the tick. The rule of [vote.DecideTick] thus covers reports too, and a tick is reported at most
// once. The report "missed" is stored as an ordinary tick record. The report "lost" is stored as a
// run result, so that the tick record of the lost run remains. These rules apply:
//
//   - Only the replica that ran a tick writes its result, so a result on one node closes the tick.
//   - Like a tick record, "lost" counts only if one owner can have it on a majority.
//   - A tick that any node records as lost is never closed as anything else.
//   - If a majority has lost its data for the time of the tick, "lost" on one node closes the tick.
//     A missing report is better than a duplicate.
//   - A tick is not lost if its record may be of a shape that has no run result.
//   - A tick with a retry or a rerun on any node was not missed (Q12; see request.go).
//   - A manual run is never missed, even if its commit failed. A catch-up must not start it.
//
// The model "late" in integration/model checks all these rules.
//
// LateLost does not prove that the tick's replica is gone. The caller must also check the run lock,
// and must hold the claim lock during that check.
func DecideLate(reads []LateRead, abandoned func(owner string) bool) LateVerdict {
	quorum := vote.Majority(len(reads))
	records := make([]vote.Read, len(reads))
	lost := make(map[string]int)
	confirmed := make(map[string]int) // on nodes that were read
	silent := 0
	noData := 0
	restarted := 0
	mayHaveRun := false
	for i, r := range reads {
		records[i] = r.Read
		switch {
		case r.Answered && r.Ended:
			return LateClosed
		case !r.Answered || !r.Granted:
			silent++
		case !r.Knows:
			noData++
		default:
			confirmed[r.Lost]++
		}
		if r.Answered && r.Granted && r.Forgot {
			restarted++
		}
		rulesOutMiss := r.Lost != "" || r.Again != "" || isRequest(r.Owner)
		mayHaveRun = mayHaveRun || rulesOutMiss
		if r.Answered && r.Lost != "" && !abandoned(r.Lost) {
			lost[r.Lost]++
		}
	}
	dataLost := len(reads)-restarted < quorum
	// Suppose that the tick was reported as lost at 08:01, with records on two nodes. If two nodes
	// restart empty at 08:30, at most one node still has that record. So one record closes the tick
	// here, because a second report would be a duplicate.
	if dataLost && len(lost) > 0 {
		return LateClosed
	}
	for owner, n := range lost {
		if n >= quorum {
			return LateClosed
		}
		// Suppose that one node records the tick as lost, and that another node is silent. If the
		// silent node has that record too, the reporting replica has completed its commit, and the
		// tick is closed. If not, that replica may have crashed before it reported the tick. So the
		// verdict must wait for the silent node.
		if confirmed[owner]+silent+noData >= quorum {
			return LateUndecided
		}
	}
	return decideByRecords(records, silent+noData, mayHaveRun, dataLost, abandoned)
}

// decideByRecords returns the verdict on a tick that has no run result. Its arguments say:
//
//   - unread: how many nodes give no information about the tick.
//   - mayHaveRun: some node records the tick as lost, or has a retry, a manual run or a rerun.
//   - dataLost: the nodes that may have kept their data since the tick are no majority.
func decideByRecords(
	records []vote.Read, unread int, mayHaveRun, dataLost bool, abandoned func(string) bool,
) LateVerdict {
	switch verdict, owner, _ := vote.DecideTick(records, abandoned); {
	case verdict == vote.TickFree && !mayHaveRun:
		return LateMissed
	case verdict == vote.TickFree:
		return LateLost
	case verdict == vote.TickTaken && promisesResult(records, owner):
		return LateLost
	case verdict == vote.TickTaken: // skipped, paused, missed, or a run that promises no result
		return LateClosed
	case dataLost:
		return LateForgotten
	// Suppose that one node has the record of a run, one has no record, and one is silent. The run
	// may have started, and a majority has no result. So the tick can be reported as lost without
	// waiting for the silent node.
	case unread < vote.Majority(len(records)) && allPromiseResult(records, unread, abandoned):
		return LateLost
	}
	return LateUndecided
}

// promisesResult reports whether all of an owner's tick records promise a run result.
func promisesResult(records []vote.Read, owner string) bool {
	for _, r := range records {
		if r.Answered && r.Owner == owner && !jobscript.PromisesResult(r.State) {
			return false
		}
	}
	return true
}

// allPromiseResult reports whether promisesResult holds for every owner whose record may be on a
// majority. It assumes that the unread nodes have that record too. Suppose that one node records
// the tick as paused, which promises no result, and that another node is silent. If the silent node
// has the same record, the tick is closed already, and must not be reported as lost.
//
// A record that a rerun has replaced is ignored. Suppose that a paused tick is rerun at 08:30, with
// records on two nodes. The rerun's replica crashes, and one of the two nodes restarts empty. The
// third node still has the tick as paused, and that record would leave the tick undecided forever.
// But a rerun that this process has abandoned replaces nothing, because it never started.
func allPromiseResult(records []vote.Read, unread int, abandoned func(owner string) bool) bool {
	var rerun uint64 // the fencing token of the newest rerun
	for _, r := range records {
		if r.Answered && IsRerun(r.Owner) && !abandoned(r.Owner) {
			rerun = max(rerun, r.Fencing)
		}
	}
	for _, r := range records {
		hasRecord := r.Answered && r.Owner != "" && !abandoned(r.Owner)
		if !hasRecord || r.Fencing < rerun {
			continue
		}
		n := unread // includes the nodes that lack the data, or did not grant the claim
		for _, o := range records {
			if o.Answered && o.Granted && o.Knows && o.Owner == r.Owner {
				n++
			}
		}
		if n >= vote.Majority(len(records)) && !promisesResult(records, r.Owner) {
			return false
		}
	}
	return true
}

// A NextAttempt describes how to retry a tick whose replica is gone.
type NextAttempt struct {
	// Number is the number of the next attempt, at least 2. It is 0 if the tick is lost and cannot
	// be retried.
	Number int
	// Nodes has the nodes that were read and have data for the time of the tick. The commit must go
	// only to these nodes, because any other node may have lost a run result. If Nodes is not a
	// majority, the caller must wait for more nodes to answer.
	Nodes vote.Set
	// Taken means that the record of the first attempt is on a majority. No other replica can then
	// start a first attempt, even within Grace.
	Taken bool
}

// DecideAttempt decides how to retry a tick for which DecideLate returned LateLost. It takes the
// same arguments as DecideLate, and follows these rules:
//
//   - A tick is retried only if its record allows that, by having the state jobscript.StateTry.
//   - A tick that any node records as lost may have been reported already, and is not retried.
//   - A manual run or a rerun on any node rules out a retry (Q13; see request.go).
//   - Each attempt is committed on a majority before it starts, so a majority with intact data
//     knows the number of the last attempt. If this process gave up the last attempt without
//     starting it, the next attempt gets the same number.
//
// The model "late" in integration/model checks these rules.
func DecideAttempt(reads []LateRead, abandoned func(owner string) bool) NextAttempt {
	next, possible := NextAttempt{Number: 2}, 0
	records := make([]vote.Read, len(reads))
	for i, r := range reads {
		records[i] = r.Read
		if r.Lost != "" || r.State == jobscript.StateOnce || isRequest(r.Owner) {
			return NextAttempt{}
		}
		if r.Knows || !r.Answered {
			possible++
		}
		if r.Granted && r.Knows {
			next.Nodes |= 1 << i
		}
		if abandoned(r.Again) {
			r.Attempt--
		}
		next.Number = max(next.Number, r.Attempt+1)
	}
	// Allow no retry unless a majority may still have its data for the tick. If two nodes restarted
	// empty at 08:30, they may have lost the result of the tick of 08:00. A retry could then repeat
	// a run that has succeeded.
	if possible < vote.Majority(len(reads)) {
		return NextAttempt{}
	}
	verdict, _, _ := vote.DecideTick(records, abandoned)
	next.Taken = verdict == vote.TickTaken
	return next
}
