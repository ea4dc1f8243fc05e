package schedule

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/database/source"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/operate"
)

// A rowSource is what a row needs from the follower of its Source; see source.Follower.
type rowSource interface {
	Await(
		ctx context.Context, name string, policy source.OutagePolicy,
	) (validUntil time.Time, err error)
	Deleted(name string)
}

// A row is what the successive jobs of one row share. New times or options replace the job, but a
// run in progress keeps its retries unless a one-time job has moved.
type row struct {
	source  rowSource
	newest  atomic.Pointer[rowVersion]
	deleted chan struct{} // closed when deleted or invalid
	active  atomic.Int64  // runs in progress
	unseen  atomic.Bool   // a tick could not read the row

	when, options uint64 // their digests; only Put uses them
}

// A rowVersion is a row during the life of one of its jobs.
type rowVersion struct {
	spec     *spec.Spec
	run      atomic.Pointer[func(context.Context, Tick) error] // as the Source last returned it
	replaced chan struct{}                                     // closed by the next version
}

// follow makes j the row's newest job, and returns the function for j's runs. That calls the row's
// newest Run, unless that version lacks the tick.
func (r *row) follow(j *job) func(context.Context, Tick) error {
	own := &rowVersion{spec: &j.spec, replaced: make(chan struct{})}
	own.run.Store(new(j.run))
	r.unseen.Store(false)
	if old := r.newest.Swap(own); old != nil {
		close(old.replaced)
	}
	return func(ctx context.Context, tick Tick) error {
		v := r.newest.Load()
		if v.lacks(j, tick) {
			v = own
		}
		return (*v.run.Load())(ctx, tick)
	}
}

// lacks reports whether the row is a one-time job that an edit has moved away from a tick of j. Its
// Run would do the work of the new time. A recurring row still wants its old tick finished.
func (v *rowVersion) lacks(j *job, tick Tick) bool {
	editedOneTime := v.spec != &j.spec && v.spec.IsOneTime()
	requested := tick.Manual || tick.Rerun
	return editedOneTime && !requested && !v.spec.Has(tick.At)
}

// hasMoved reports whether the job is a one-time row that no longer has the tick.
func (j *job) hasMoved(tick Tick) bool { return j.row != nil && j.row.newest.Load().lacks(j, tick) }

// untilMoved returns a context that also ends when hasMoved becomes true.
func (j *job) untilMoved(ctx context.Context, tick Tick) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	if j.row == nil {
		return ctx, cancel
	}
	go func() {
		defer cancel()
		for v := j.row.newest.Load(); !v.lacks(j, tick); v = j.row.newest.Load() {
			select {
			case <-v.replaced:
			case <-ctx.Done():
				return
			}
		}
	}()
	return ctx, cancel
}

func (r *row) update(run func(context.Context, Tick) error) {
	r.newest.Load().run.Store(&run)
	r.unseen.Store(false)
}

// refusesBulkRerun reports whether req belongs to a rerun of many ticks, and is for a time from
// which the row has moved without the sender's knowledge. If only the spread has changed, the
// sender asks again once it has read the new schedule.
func (j *job) refusesBulkRerun(req jobscript.Control) bool {
	return req.IsBulkRerun() && req.Reason != operate.BulkReason(j.ticks.Recorder.Description()) &&
		!j.spec.Has(time.UnixMilli(req.At))
}
