package ledger

import (
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A LateRead is one node's record of an overdue tick.
type LateRead struct {
	vote.Read
	// Forgot means that the node's dataset is newer than the tick. But Forgot is false if the node
	// has since pruned records of the tick's age, because a report of the tick may have been among
	// them.
	Forgot bool
	// Ended means that the node has the result of the tick's run.
	Ended bool
	// Lost is the owner token of the claim that closed the tick as lost on the node, or "".
	Lost string
	// Attempt is the number of the newest further attempt on the node, or 0. Again is the owner
	// token of that attempt's claim.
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

// DecideLate decides from the nodes' records what remains to be done about an overdue tick.
//
// A replica commits a tick on a majority before it reports the tick, just as it does before it runs
// the tick. The rule of [vote.DecideTick] thus covers reports too, and a tick is reported at most
// once. "Missed" is stored as an ordinary tick record. "Lost" is stored next to the record of the
// replica that had the tick. These rules apply:
//
//   - Only the replica that ran a tick writes its result, so a result on one node closes the tick.
//   - Like a tick record, "lost" counts only if one owner can have it on a majority.
//   - A tick that any node records as lost is never closed as anything else.
//   - If a majority has lost its data for that time, "lost" on one node closes the tick. A missing
//     report is better than a duplicate.
//   - A tick is not lost if its record may come from a version that writes no run results.
//   - A tick with a retry or a rerun on any node was not missed (Q12; see request.go).
//   - A manual run is never missed, even if its commit failed. A catch-up must not start it.
//
// LateLost does not prove that the tick's replica is gone. The caller must check the run lock while
// it holds the claim. The function abandoned identifies the claims that this process gave up
// without starting the tick; see [vote.DecideTick]. The model "late" in integration/model checks
// all these rules.
func DecideLate(reads []LateRead, abandoned func(owner string) bool) LateVerdict {
	quorum := vote.Majority(len(reads))
	records := make([]vote.Read, len(reads))
	lost, confirmed := make(map[string]int), make(map[string]int) // confirmed: on nodes that were read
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
		// One node records the tick as lost, and a silent node may have that record too. Only the
		// silent node can show whether the reporting replica completed its commit, or crashed
		// before it reported the tick.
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
		if r.Answered && r.Owner == owner && !script.PromisesResult(r.State) {
			return false
		}
	}
	return true
}

// allPromiseResult reports whether promisesResult holds for every owner that could reach a majority
// with the help of the unread nodes. If one node has the tick as paused and one is silent, the tick
// may be closed already, and must not be reported as lost.
//
// A record that a rerun has replaced does not count. Suppose that a paused tick is rerun at 08:30,
// with records on two nodes. The rerun's replica crashes, and one of the two nodes restarts empty.
// The third node still has the tick as paused, and that record would leave the tick undecided
// forever. But a rerun that this process has abandoned replaces nothing, because it never started.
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
	// Nodes are the nodes that were read and have data for the time of the tick. Only they may
	// receive the commit, because other nodes may have lost a run result. If they are not a
	// majority, the caller must wait for more nodes to answer.
	Nodes vote.Set
	// Taken means that the record of the first attempt is on a majority. No other replica can then
	// start a first attempt, even within Grace.
	Taken bool
}

// DecideAttempt decides how to retry a tick for which DecideLate returned LateLost.
//
//   - Only a tick that was committed with the state "try" is retried.
//   - A tick that any node records as lost may have been reported already, and is not retried.
//   - A manual run or a rerun on any node rules out a retry (Q13; see request.go).
//   - Each attempt is committed on a majority before it starts, so a majority with intact data
//     knows the number of the last attempt. If our own attempt did not start, its number is reused.
//
// The function abandoned is as for DecideLate. The model "late" in integration/model checks these
// rules.
func DecideAttempt(reads []LateRead, abandoned func(owner string) bool) NextAttempt {
	next, possible := NextAttempt{Number: 2}, 0
	records := make([]vote.Read, len(reads))
	for i, r := range reads {
		records[i] = r.Read
		if r.Lost != "" || r.State == script.StateOnce || isRequest(r.Owner) {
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
	// If two nodes restarted empty at 08:30, they may have lost the result of the tick of 08:00. A
	// retry could then repeat a run that has succeeded.
	if possible < vote.Majority(len(reads)) {
		return NextAttempt{}
	}
	verdict, _, _ := vote.DecideTick(records, abandoned)
	next.Taken = verdict == vote.TickTaken
	return next
}
