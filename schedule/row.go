package schedule

import (
	"context"
	"sync/atomic"
	"time"
)

// A rowSource is what a row needs from the follower of its Source; see source.Follower.
type rowSource interface {
	Await(ctx context.Context, name string, failFast bool) (validUntil time.Time, err error)
	Deleted(name string)
}

// A row is what the successive jobs of one row share. New times or options replace the job, but a
// run in progress keeps its retries.
type row struct {
	source  rowSource
	run     atomic.Pointer[func(context.Context, Tick) error] // the newest
	deleted chan struct{}                                     // closed when deleted or invalid
	active  atomic.Int64                                      // runs in progress
	unseen  atomic.Bool                                       // a tick could not read the row
	options uint64                                            // their digest; only Put uses it
}

func (r *row) call(ctx context.Context, tick Tick) error { return (*r.run.Load())(ctx, tick) }

func (r *row) update(run func(context.Context, Tick) error) {
	r.run.Store(&run)
	r.unseen.Store(false)
}
