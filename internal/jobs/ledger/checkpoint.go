package ledger

import (
	"slices"
	"strings"
	"time"
)

// CheckpointSuffix precedes ClaimSuffix in the owner token of a claim whose run moves a checkpoint.
const CheckpointSuffix = ".k"

// HasCheckpoint reports whether an owner token has CheckpointSuffix.
func HasCheckpoint(owner string) bool {
	return strings.Contains(randomPart(owner), CheckpointSuffix)
}

// A Run is a tick that a replica has claimed.
type Run struct {
	TickStatus
	Owner         string // the owner token of the claim
	HasCheckpoint bool
}

// The error of an attempt can begin with one of these texts.
const (
	// NotStarted says that no attempt of the tick has called the job's function.
	NotStarted = "not started: "
	// NotRepeated says that the job's function has failed, but the checkpoint has moved.
	NotRepeated = "not repeated, because its checkpoint has committed: "
	// Panicked says that the job's function has panicked.
	Panicked = "schedule: run panicked: "
)

// MayHaveSucceeded reports whether the run may have done its work, whatever result it has stored.
// The caller asks this about a tick that the checkpoint shows as committed, and stores a success
// for the run only if the answer is true.
//
// Suppose that a run commits at 08:00:05, but that the database's reply is lost. The run stores a
// failure, although its work is done. So a failed run may have succeeded, except in two cases:
//
//   - No attempt has called the job's function (NotStarted).
//   - The function committed the transaction itself, and then failed (NotRepeated) or panicked
//     (Panicked). A success would hide that failure.
func (r Run) MayHaveSucceeded() bool {
	return r.MayHaveCalled() && !strings.HasPrefix(r.Err, NotRepeated) &&
		!strings.HasPrefix(r.Err, Panicked)
}

// MayHaveCalled reports whether this attempt or an earlier one may have called the job's function.
func (r Run) MayHaveCalled() bool { return r.Owner != "" && !strings.HasPrefix(r.Err, NotStarted) }

// Runs lists the claimed ticks of a job.
type Runs struct {
	All   []Run     // oldest first
	since time.Time // see JobHistory.Since
}

// Runs returns the ticks of the history that a replica has claimed.
func (r Snapshot) Runs() Runs {
	history := r.History()
	runs := Runs{since: history.Since}
	for _, t := range slices.Backward(history.Ticks) {
		if t.Status == StatusFailed {
			t = r.newestAttempt(t)
		}
		if owner := r.ownerOf(t); owner != "" {
			runs.All = append(runs.All, Run{t, owner, HasCheckpoint(owner)})
		}
	}
	return runs
}

// newestAttempt returns the newest attempt that has begun after the failed run t. It returns t if
// there is no such attempt.
//
// Suppose that attempt 2 fails at 08:01, and that attempt 3 is committed at 08:02 on two of the
// three nodes. The third node keeps the result of attempt 2, so the merged history still shows that
// failure. The replica then crashes. Without newestAttempt, the next replica would not know of
// attempt 3. It would number its own attempt 3 again, and would not wait for the backoff that
// should follow attempt 3.
//
// Only attempts whose owner token has CheckpointSuffix count. This leaves out the attempts of a
// replica that has the job with WithAttempts instead of WithExactlyOnce.
func (r Snapshot) newestAttempt(t TickStatus) TickStatus {
	for _, ticks := range r.ticks {
		if a := ticks[t.At.UnixMilli()].LastAttempt(); a.Fencing > t.Token && HasCheckpoint(a.Owner) {
			t = TickStatus{At: t.At, Status: StatusOpen, Attempt: a.Attempt, Token: a.Fencing,
				Began: time.UnixMicro(int64(a.Fencing)).UTC()} // a token encodes the time of its claim
			t.setOwner(a.Owner)
		}
	}
	return t
}

// ownerOf returns the owner token of the claim that a status describes, or "".
func (r Snapshot) ownerOf(status TickStatus) string {
	for _, ticks := range r.ticks {
		switch t := ticks[status.At.UnixMilli()]; status.Token {
		case 0:
		case t.Record.Fencing:
			return t.Record.Owner
		case t.Result.Fencing:
			return t.Result.Owner
		case t.LastAttempt().Fencing:
			return t.LastAttempt().Owner
		}
	}
	return ""
}

// Find returns the run with the given scheduled time, or the zero value.
func (r Runs) Find(at time.Time) Run {
	if i := slices.IndexFunc(r.All, func(run Run) bool { return run.At.Equal(at) }); i >= 0 {
		return r.All[i]
	}
	return Run{}
}

// Since returns the time after which the nodes know all runs, or zero if there is no such time.
func (r Runs) Since() time.Time { return r.since }

// NeverCalled reports whether the nodes show that no replica has called the function for a tick.
func (r Runs) NeverCalled(at time.Time) bool {
	return r.wouldKnow(at) && !r.Find(at).MayHaveCalled()
}

// wouldKnow reports whether the nodes would have the record of a run with this scheduled time. If
// most of them were emptied at 08:30, a missing record says nothing about the tick of 08:00.
func (r Runs) wouldKnow(at time.Time) bool { return !r.since.IsZero() && r.since.Before(at) }

// NoneAfter reports whether the nodes show that no replica has claimed a tick later than the
// argument done. The argument next is the tick that the caller is about to run. The result is false
// if the nodes may have lost the record of that tick.
//
// A replica asks this before it relies on its copy of a checkpoint. Suppose that the copy says that
// all ticks up to 07:00 have committed, and that another replica has claimed the tick of 08:00.
// That replica may have moved the checkpoint, so the copy may be outdated.
func (r Runs) NoneAfter(done, next time.Time) bool {
	hasLaterRun := len(r.All) > 0 && r.All[len(r.All)-1].At.After(done)
	return r.wouldKnow(next) && !hasLaterRun
}

// NewestToken returns the largest fencing token of the runs from a scheduled time on, or 0.
func (r Runs) NewestToken(from time.Time) (token uint64) {
	for _, run := range r.All {
		if !run.At.Before(from) {
			token = max(token, run.Token)
		}
	}
	return token
}
