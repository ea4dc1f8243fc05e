package ledger

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// This file decides about records that fall short of a majority only because some nodes are
// joining, or have just joined. An old replica, which still has the previous list of nodes, leaves
// such records. A new replica has the list with the added nodes.
//
// Suppose that D joins the nodes A, B and C. An old replica commits the tick of 08:00 on A and B,
// and runs it. For a new replica, those two records are no majority of four, and never become one.
//
// Two limits remain:
//
//   - If the old replica crashes during its commit, the tick is reported as lost.
//   - If the old replica serves a request with a long run under OverlapAllow, neither a result nor
//     a run lock shows that run. The request's outcome is then unknown.

// StaysUndecided reports whether reading again cannot change a verdict of LateUndecided. That is so
// if all nodes except the joining ones were read, and a majority has data for the tick.
//
// Suppose that D is joining A, B and C, and that A and B record the tick as skipped, or as lost. On
// a majority, those records would close the tick, but two of four nodes never become a majority.
// Without this rule, scans would keep reading the tick.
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

// RequestBlocker returns the owner token of a record because of which DecideRequest can never
// return RequestFree for req. It returns "" if there is no such record. See [vote.BlockingRecord].
func RequestBlocker(
	req script.Control, reads []vote.Read, joining vote.Set, abandoned func(owner string) bool,
) string {
	owner, _ := vote.BlockingRecord(readsForRequest(req, reads), joining, abandoned)
	return owner
}

// DecideAnswerWhileJoining is like DecideAnswer, but also recognizes a run by a replica that has
// the previous list of nodes. The nodes with the run's record and the joining nodes must together
// be a majority. An incomplete commit by a replica with the new list looks the same. So a node must
// also show, in one of two ways, that the commit has succeeded:
//
//   - The run has a result.
//   - Or its replica holds the run lock, and the claim is older than commitTime. A replica takes
//     that lock before it commits a request, and releases it if the commit fails.
func DecideAnswerWhileJoining(
	req script.Control, jobs []*script.Job, joining vote.Set, commitTime time.Duration,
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

// LackingResults returns the results of finished runs that must be copied to other nodes, by tick
// in ms.
//
// A replica with the previous list of nodes writes the result of 08:00 only to those nodes. An
// added node that has been up since 07:00 lacks the result, although it has data for that time.
// Once the old nodes have left the list, the added node would suggest that the tick was lost; see
// LacksResult.
func (r Snapshot) LackingResults() map[int64]script.RunResult {
	results := make(map[int64]script.RunResult)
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

// anyLacks reports whether any node has data for the time of the tick t, but has no result for t. A
// node does not count if it has pruned the tick, or if it has a later claim and would refuse the
// result. If such nodes counted, each scan would copy the result again.
func (r Snapshot) anyLacks(t script.Tick) bool {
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
