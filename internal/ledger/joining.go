package ledger

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// This file decides about records that are no majority of the nodes only because some nodes are
// joining, or have just joined. A replica with the previous list of nodes leaves such records.
//
// If such a replica crashes during its commit, the tick is reported as lost. If it serves a request
// with a long run under OverlapAllow, neither a result nor a run lock shows that, and the outcome
// is unknown.

// StaysUndecided reports whether reading again cannot change a verdict of LateUndecided. That is
// so if all nodes except the joining ones were read, and a majority has data for the tick. The
// verdict then stems from a record that promises no run result, or from a report of the tick as
// lost. Both would close the tick if they were on a majority.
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

// RequestBlocker returns the owner token of a record that keeps DecideRequest from ever finding req
// free, or "". See [vote.BlockingRecord].
func RequestBlocker(
	req script.Control, reads []vote.Read, joining vote.Set, abandoned func(owner string) bool,
) string {
	owner, _ := vote.BlockingRecord(readsForRequest(req, reads), joining, abandoned)
	return owner
}

// DecideAnswerWhileJoining is like DecideAnswer. It also finds a run begun whose record would be on
// a majority together with the joining nodes, if a node shows that the commit has succeeded:
//
//   - The run has a result.
//   - Or its replica holds the run lock although the claim is older than commitTime. A replica
//     releases the run lock if its commit fails.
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
			if t.Record.Owner != owner {
				continue
			}
			age := j.Time - time.Duration(t.Record.Fencing)*time.Microsecond
			running := j.Holder != "" && vote.Identity(j.Holder) == vote.Identity(owner)
			if t.Result.Owner == owner || running && age > commitTime {
				attempt, _ := parseRerun(owner)
				return Answer{Verdict: AnswerBegun, Token: t.Record.Fencing, Owner: owner,
					Attempt: attempt}
			}
		}
	}
	return answer
}

// LackingResults returns, by tick in ms, the results of finished runs that a node lacks although
// its data covers the time of the tick. Once the nodes with the result have left the list, such a
// node would suggest that the tick was lost; see LacksResult.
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

// anyLacks reports whether a node has data for the time of a tick, but no result. A node with the
// record of a later claim does not count, because it would refuse the tick's result.
func (r Snapshot) anyLacks(t script.Tick) bool {
	for i, j := range r.nodes {
		own := r.ticks[i][t.At]
		if j != nil && j.Since.Milliseconds() < t.At && prunedUpTo(j) < t.At &&
			own.Result.Owner == "" && own.Record.Fencing <= t.Result.Fencing {
			return true
		}
	}
	return false
}
