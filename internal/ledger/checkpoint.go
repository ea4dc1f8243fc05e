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
	return strings.Contains(owner[strings.LastIndexByte(owner, '/')+1:], CheckpointSuffix)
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

// MayHaveSucceeded reports whether the run counts as a success if the checkpoint shows that its
// tick has committed.
//
// Suppose that the database's reply to COMMIT is lost at 08:00:05. The run stores a failure,
// although its work is done, so a failed run may have succeeded. But a run did not succeed if it
// never called the job's function. It also did not succeed if the function committed by itself, and
// then failed or panicked.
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
// Suppose that attempt 2 fails at 08:01, and that one node misses the commit of attempt 3 at 08:02.
// That node keeps the failure, so the history still shows attempt 2. If the replica then crashes,
// the next replica would use the number 3 again, and ignore the backoff.
//
// Only an attempt with a checkpoint counts. A replica that has the job with WithAttempts also makes
// further attempts, and those are ignored.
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

// NoneAfter reports whether no run is scheduled after the time done, and the nodes would have the
// record of a run at the time next.
//
// A replica asks this before it relies on its copy of a checkpoint. Suppose that the copy is done
// through 07:00, and that another replica has claimed the tick of 08:00. The checkpoint may then
// have moved, so the copy may be outdated.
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
