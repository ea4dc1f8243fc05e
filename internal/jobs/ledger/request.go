package ledger

import (
	"slices"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// This file decides about an operator's requests for a manual run or a rerun. A replica claims a
// request as it claims a tick. A request for a rerun has a field Replaces, with the fencing token
// of the run that the history showed when the request was made. For a manual run, Replaces is 0.
//
// A rerun is the only commit that replaces a record which was on a majority. Suppose that the tick
// of 08:00 ran with records on the nodes A and B. At 08:30 a rerun overwrites the record on A, and
// the rerun's replica crashes. Now no record is on a majority, so the tick looks free, and a
// catch-up would run it again. The rules Q1 to Q18 prevent that. They are stated in
// integration/model/request/config.go, and the model in that package checks them.
//
// The rules do not prevent three rare problems:
//
//   - A rerun that reaches only a minority can make its tick appear lost.
//   - Two concurrent reruns can both run if a node with a slow clock accepts the first, and then
//     restarts empty.
//   - The operator learns no outcome if the tick is older than the rest of the history, and the
//     nodes prune the tick before the answer is read.

// A RequestVerdict says whether a replica may serve a request.
type RequestVerdict uint8

// The verdicts on a request.
const (
	RequestUndecided  RequestVerdict = iota // another replica may have served it: claim again
	RequestFree                             // no replica can have served it: commit, then run
	RequestTaken                            // a newer record of the tick is on a majority
	RequestSuperseded                       // a later rerun was committed on some node: give up
)

// A RequestDecision is the result of DecideRequest.
type RequestDecision struct {
	Verdict RequestVerdict
	Owner   string   // for RequestTaken: the owner token of the record
	Nodes   vote.Set // for RequestFree: the only nodes that may receive the commit
}

// DecideRequest decides whether this replica may serve the request req, from the nodes' replies to
// a claim of the request's tick. The argument abandoned is a function of an owner token. It returns
// true if this process gave up that claim without starting the tick; see [vote.DecideTick].
func DecideRequest(
	req jobscript.Control, reads []vote.Read, abandoned func(owner string) bool,
) RequestDecision {
	if isSuperseded(req, reads) { // Q5
		return RequestDecision{Verdict: RequestSuperseded}
	}
	newer := readsForRequest(req, reads)
	switch verdict, owner, _ := vote.DecideTick(newer, abandoned); verdict {
	case vote.TickTaken:
		return RequestDecision{Verdict: RequestTaken, Owner: owner}
	case vote.TickUndecided:
		return RequestDecision{}
	}
	var nodes vote.Set
	for i, r := range newer {
		// Q6: do not commit if this node has the record of another manual run or rerun that may
		// have started. The commit could overwrite the only remaining evidence of that run.
		//
		// The check of mayHaveMajority exempts a run that cannot have started. Suppose that a
		// replica commits the request on node A only, and dies, while B and C keep their data. If
		// A's record blocked the request, no replica would ever serve it.
		if isRequest(r.Owner) && !abandoned(r.Owner) && mayHaveMajority(r.Owner, req.At, reads) {
			return RequestDecision{}
		}
		// Q3: a node gets the commit only once its clock has reached the time of the request.
		// Suppose that a request of 08:30 is committed on a node whose clock shows 08:28, and that
		// the node restarts empty a minute later. By its clock, the restart precedes the request.
		// So readsForRequest would trust the node (Q2), although the node has lost the record.
		if r.Granted && r.Time >= req.Made() {
			nodes |= 1 << i
		}
	}
	if nodes.Len() < vote.Majority(len(reads)) {
		return RequestDecision{}
	}
	return RequestDecision{Verdict: RequestFree, Nodes: nodes}
}

// readsForRequest returns a copy of reads that is adjusted to the request. Given that copy,
// [vote.DecideTick] decides whether the request was served, and not whether the tick was taken.
//
// Suppose that a rerun is requested at 08:30. The copy leaves out the record of the run that the
// rerun replaces, because that record is no obstacle. A node that restarted at 08:10 has lost only
// records from before the request, so its field Knows is true. Knows is false for a node that
// restarted at 08:31, or has pruned the tick. Such a node may have lost the record of a replica
// that served this request.
func readsForRequest(req jobscript.Control, reads []vote.Read) []vote.Read {
	reads = slices.Clone(reads)
	for i := range reads {
		r := &reads[i]
		r.Knows = r.Since < req.Made() && keepsTick(*r, req.At) // Q2, Q10
		if r.Fencing <= req.Replaces {                          // Q1
			r.Owner = ""
			r.State = ""
		}
	}
	return reads
}

// keepsTick reports whether a node has not pruned the tick scheduled at the given time, in ms.
func keepsTick(r vote.Read, at int64) bool { return r.PrunedUpTo < at || r.Owner != "" }

// isSuperseded reports whether any node records a rerun that replaces a newer run than req does. If
// a replica has served req, that rerun may have overwritten the record of req's run.
func isSuperseded(req jobscript.Control, reads []vote.Read) bool {
	return slices.ContainsFunc(reads, func(r vote.Read) bool {
		_, replaces := parseRerun(r.Owner)
		return replaces > req.Replaces
	})
}

// mayHaveMajority reports whether an owner's record of a tick may be, or may have been, on a
// majority. A node counts as having the record if:
//
//   - it is silent;
//   - it has not granted the caller's claim, so that the owner's commit can still arrive;
//   - or it has restarted since the tick's scheduled time, or has pruned the tick.
func mayHaveMajority(owner string, at int64, reads []vote.Read) bool {
	nodes := 0
	for _, r := range reads {
		wasRead := r.Answered && r.Granted
		intact := wasRead && r.Since < at && keepsTick(r, at)
		if r.Owner == owner || !intact {
			nodes++
		}
	}
	return nodes >= vote.Majority(len(reads))
}

// An AnswerVerdict is the operator's answer to a request.
type AnswerVerdict uint8

// The answers to a request.
const (
	AnswerPending    AnswerVerdict = iota // not known yet: read again
	AnswerBegun                           // a replica has committed the run on a majority
	AnswerTaken                           // a claim that serves no request took the tick first
	AnswerSuperseded                      // a later rerun replaced the request, which may have run
	AnswerNotStarted                      // no replica has started the run, and none will
)

// An Answer is the result of DecideAnswer. The fields after Verdict describe the tick record for
// AnswerBegun and AnswerTaken.
type Answer struct {
	Verdict AnswerVerdict
	Token   uint64 // the fencing token
	Owner   string // the owner token
	Attempt int
}

// DecideAnswer decides from each node's record of a job whether req has been served. A nil entry is
// a node that did not answer.
func DecideAnswer(req jobscript.Control, jobs []*jobscript.Job) Answer {
	reads := readsOf(jobs, req.At)
	for i, r := range reads {
		reads[i].Granted = r.Time > req.Expires // Q9: after the deadline the node takes no commit
	}
	verdict, owner, _ := vote.DecideTick(readsForRequest(req, reads), noneIsOurs)
	switch {
	case verdict == vote.TickTaken: // Q7
		record := reads[slices.IndexFunc(reads, func(r vote.Read) bool { return r.Owner == owner })]
		answer := Answer{Verdict: AnswerBegun, Token: record.Fencing, Owner: owner}
		answer.Attempt, _ = parseRerun(owner)
		if !isRequest(owner) { // Q8
			answer.Verdict = AnswerTaken
		}
		return answer
	case isSuperseded(req, reads): // Q11
		return Answer{Verdict: AnswerSuperseded}
	case verdict == vote.TickFree:
		return Answer{Verdict: AnswerNotStarted}
	}
	return Answer{}
}

func noneIsOurs(string) bool { return false }

// readsOf returns each node's record of the tick scheduled at the given time, in ms. It sets
// Granted for every node that answered, and leaves Knows false.
func readsOf(jobs []*jobscript.Job, at int64) []vote.Read {
	reads := make([]vote.Read, len(jobs))
	for i, j := range jobs {
		if j == nil {
			continue
		}
		var record jobscript.TickRecord
		if k := slices.IndexFunc(j.Ticks, func(t jobscript.Tick) bool { return t.At == at }); k >= 0 {
			record = j.Ticks[k].Record
		}
		reads[i] = vote.Read{Answered: true, Granted: true, Time: j.Time.Milliseconds(),
			Owner: record.Owner, State: record.State, Fencing: record.Fencing,
			Since: j.Since.Milliseconds(), PrunedUpTo: j.PrunedUpTo}
	}
	return reads
}

// rerunCutoffs returns a cutoff for each tick that has a rerun record on some node, or nil if no
// tick has one. The cutoff is a fencing token: the tick's results with smaller tokens are ignored.
//
// A rerun's commit deletes the earlier result only on the nodes that it reaches. Suppose that the
// tick fails at 08:00, and that one node misses the rerun at 08:30. A result on one node counts as
// proof, so the tick would read as failed while the rerun is running. The cutoff is therefore the
// rerun's token, from 08:30.
//
// If the rerun's record cannot have been on a majority, the rerun never started. The cutoff is then
// the token of the run of 08:00, which the rerun was to replace.
func rerunCutoffs(jobs []*jobscript.Job) (cutoffs map[int64]uint64) {
	for _, j := range jobs {
		for _, t := range ticksOf(j) {
			if !IsRerun(t.Record.Owner) {
				continue
			}
			_, cutoff := parseRerun(t.Record.Owner)                         // Q17
			if mayHaveMajority(t.Record.Owner, t.At, readsOf(jobs, t.At)) { // Q14 to Q16
				cutoff = max(cutoff, t.Record.Fencing)
			}
			if cutoffs == nil {
				cutoffs = make(map[int64]uint64)
			}
			cutoffs[t.At] = max(cutoffs[t.At], cutoff)
		}
	}
	return cutoffs
}

// hideReplaced returns the nodes' records without the results and attempts that a rerun has
// replaced. Those have a smaller fencing token than their tick's cutoff; see rerunCutoffs.
// hideReplaced does not modify jobs.
func hideReplaced(jobs []*jobscript.Job, cutoffs map[int64]uint64) []*jobscript.Job {
	if len(cutoffs) == 0 {
		return jobs
	}
	visible := make([]*jobscript.Job, len(jobs))
	for i, j := range jobs {
		if j == nil {
			continue
		}
		job := *j
		job.Ticks = slices.Clone(j.Ticks)
		visible[i] = &job
		for k, t := range job.Ticks {
			switch cutoff := cutoffs[t.At]; {
			case t.Result.Fencing < cutoff:
				job.Ticks[k].Result = jobscript.RunResult{}
			// When a tick is reported as lost, each node keeps the last attempt that it knows in
			// the Err field of the result; see commit.lua. On a node that missed the rerun, that
			// attempt belongs to the first run. Hide it, or the lost rerun would show the replica
			// and the number of that attempt.
			case t.Result.Outcome == jobscript.OutcomeLost && t.LastAttempt().Fencing < cutoff: // Q18
				job.Ticks[k].Result.Err = ""
			}
		}
	}
	return visible
}
