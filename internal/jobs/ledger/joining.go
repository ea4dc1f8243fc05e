package ledger

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// This file decides about records that fall short of a majority only because some nodes are
// joining, or have just joined. An old replica, which still has the previous list of nodes, leaves
// such records. A new replica has the list with the added nodes.
//
// Suppose that D joins the nodes A, B and C. An old replica commits the tick of 08:00 on A and B,
// and runs it. For a new replica, those two records are no majority of four, and never become one.
//
// Two cases are not handled exactly:
//
//   - The old replica crashes during its commit. The tick is then reported as lost, although it
//     never started.
//   - The old replica starts a long manual run or rerun of a job with OverlapAllow. That run holds
//     no run lock and has no result yet, so nothing proves that it has begun. The operator who
//     requested the run gets an unknown outcome.

// StaysUndecided reports whether reading again cannot change a verdict of LateUndecided. That is so
// if all nodes except the joining ones were read, and a majority has data for the tick.
//
// Suppose that D is joining A, B and C. An old replica records the tick as skipped, or as lost, on
// A and B. Two of four nodes are no majority, so DecideLate returns LateUndecided, and no later
// read finds more records. If StaysUndecided did not tell the scans to ignore the tick, they would
// keep reading it.
func StaysUndecided(reads []LateRead, joining vote.Set) bool {
	knowing := 0
	for i, r := range reads {
		switch {
		case joining.Has(i):
		case !r.Answered || !r.Granted:
			return false
		case r.Knows:
			knowing++
		}
	}
	return knowing >= vote.Majority(len(reads))
}

// RequestBlocker looks for a tick record that will always keep DecideRequest from returning
// RequestFree for req. It returns the owner token of that record, or "" if there is no such record.
// See [vote.BlockingRecord].
func RequestBlocker(
	req jobscript.Control, reads []vote.Read, joining vote.Set, abandoned func(owner string) bool,
) string {
	owner, _ := vote.BlockingRecord(readsForRequest(req, reads), joining, abandoned)
	return owner
}

// DecideAnswerWhileJoining is like DecideAnswer, but also returns AnswerBegun for a run by a
// replica that has the previous list of nodes. The argument commitTime is how long a replica needs
// at most from its claim to the end of its commit.
//
// The nodes with the run's record and the joining nodes must together be a majority. But that is no
// proof of a run: a replica with the new list leaves the same records if its commit fails halfway.
// So a node must also show, in one of two ways, that the commit has succeeded:
//
//   - The run has a result.
//   - Or the run's replica holds the run lock, and the claim is older than commitTime. A replica
//     takes the run lock before it commits a request, and releases the lock if the commit fails.
func DecideAnswerWhileJoining(
	req jobscript.Control, jobs []*jobscript.Job, joining vote.Set, commitTime time.Duration,
) Answer {
	answer := DecideAnswer(req, jobs)
	if answer.Verdict != AnswerPending || joining == 0 {
		return answer
	}
	owner := RequestBlocker(req, readsOf(jobs, req.At), joining, noneIsOurs)
	if !isRequest(owner) {
		return answer
	}
	for _, j := range jobs {
		for _, t := range ticksOf(j) {
			if t.Record.Owner != owner { // a node that missed a rerun has the first run's old token
				continue
			}
			age := j.Time - time.Duration(t.Record.Fencing)*time.Microsecond
			running := j.Holder != "" && vote.Identity(j.Holder) == vote.Identity(owner)
			if t.Result.Owner == owner || (running && age > commitTime) {
				attempt, _ := parseRerun(owner)
				return Answer{Verdict: AnswerBegun, Token: t.Record.Fencing, Owner: owner,
					Attempt: attempt}
			}
		}
	}
	return answer
}

// LackingResults returns the results of finished runs that must be copied to other nodes. The key
// of the map is the tick's scheduled time, in ms.
//
// Suppose that node D is added at 07:00. A replica with the previous list of nodes runs the tick of
// 08:00, and writes the result only to the old nodes. Later the old nodes leave the list. D has
// been up since before 08:00 and has no result, so the tick could be reported as lost; see
// LacksResult. Copying the result to D while the old nodes are still listed prevents that report.
func (r Snapshot) LackingResults() map[int64]jobscript.RunResult {
	results := make(map[int64]jobscript.RunResult)
	for _, j := range r.nodes {
		for _, t := range ticksOf(j) {
			_, finished := statusByOutcome[t.Result.Outcome]
			if finished && t.Result.Fencing > results[t.At].Fencing && r.anyLacks(t) {
				results[t.At] = t.Result
			}
		}
	}
	return results
}

// anyLacks reports whether any node has data for the time of the tick t, but has no result for t.
//
// It ignores a node that has pruned the tick. It also ignores a node whose record of the tick is
// from a later claim than t.Result, because that node would refuse the result. A copy does not help
// either node, so each scan would otherwise copy the result again.
func (r Snapshot) anyLacks(t jobscript.Tick) bool {
	for i, j := range r.nodes {
		own := r.ticks[i][t.At]
		coversTick := j != nil && j.Since.Milliseconds() < t.At && prunedUpTo(j) < t.At
		hasLaterClaim := own.Record.Fencing > t.Result.Fencing // see result.lua
		if coversTick && own.Result.Owner == "" && !hasLaterClaim {
			return true
		}
	}
	return false
}
