package control

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/safetext"
)

// ErrRunCanceled is the cause of a canceled run. Package schedule exports and documents it.
var ErrRunCanceled = errors.New("schedule: run canceled")

// A run is a run in progress on this replica.
type run struct {
	job        string
	firstToken uint64
	cancel     context.CancelCauseFunc
}

// Track calls cancel when a cancel record covers a run, which may be before Track returns. The
// cause matches ErrRunCanceled. firstToken is the fencing token of the first attempt of the run's
// tick. Call untrack when the run has ended.
func (f *Follower) Track(
	job string, firstToken uint64, cancel context.CancelCauseFunc,
) (untrack func()) {
	r := &run{job: job, firstToken: firstToken, cancel: cancel}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.runs[r] = struct{}{}
	r.cancelIfCovered(f.records)
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.runs, r)
	}
}

func (r *run) cancelIfCovered(all records) {
	if record := all[cancelKey(r.job)]; record.Cancels(r.firstToken) {
		r.cancel(fmt.Errorf("%w by %s", ErrRunCanceled, safetext.Text(record.By)))
	}
}

// Canceled reports whether a job's tick was canceled, according to the copy or to the cancel record
// that the caller has read from the nodes. firstToken is as for Track. A nil Follower has no copy.
func (f *Follower) Canceled(job string, firstToken uint64, read jobscript.Control) bool {
	return read.Cancels(firstToken) || (f != nil && f.all()[cancelKey(job)].Cancels(firstToken))
}

func cancelKey(job string) jobscript.ControlKey {
	return jobscript.ControlKey{Kind: jobscript.ControlCancel, Job: job}
}
