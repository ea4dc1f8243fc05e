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

// MayHaveSucceeded reports whether a commit of the tick shows that its run has succeeded.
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

// newestAttempt returns the attempt that follows a failure, or else the failure. The history shows
// the failure as long as one node has missed the commit of that attempt.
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
	return !r.since.IsZero() && r.since.Before(at) && !r.Find(at).MayHaveCalled()
}

// NoneAfter reports whether no run is later than done, and the nodes would know of one at next.
func (r Runs) NoneAfter(done, next time.Time) bool {
	return !r.since.IsZero() && r.since.Before(next) &&
		(len(r.All) == 0 || !r.All[len(r.All)-1].At.After(done))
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
