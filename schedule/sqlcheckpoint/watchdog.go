package sqlcheckpoint

import (
	"context"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"
)

// driverWait is how long a driver may take to return after its context has ended.
const driverWait = time.Second

// A watchdog frees one call of Advance from a connection that does not answer. lib/pq ignores its
// context while it waits for a reply, and so does the MySQL driver during COMMIT and ROLLBACK.
//
// Package sql cannot close a connection that is in use, so it keeps its place in the pool until TCP
// gives up. A job that merely ignores its context is not abandoned, so that runs do not overlap.
type watchdog struct {
	inJob atomic.Pointer[transaction] // set while the job's function runs
}

// run calls f on another goroutine, and passes on its error, panic or Goexit. If the driver hangs
// after ctx has ended, run returns. The goroutine then ends when its connection breaks.
func (w *watchdog) run(ctx context.Context, f func() error) error {
	done := make(chan func() error, 1)
	go func() {
		outcome := func() error { runtime.Goexit(); return nil }
		defer func() {
			if v := recover(); v != nil {
				outcome = func() error { panic(v) }
			}
			done <- outcome
		}()
		err := f()
		outcome = func() error { return err }
	}()
	select {
	case outcome := <-done:
		return outcome()
	case <-ctx.Done():
	}
	for wasWaiting := true; ; {
		select {
		case outcome := <-done:
			return outcome()
		case <-time.After(driverWait):
		}
		waiting := w.waitsForDriver()
		if waiting && wasWaiting {
			return fmt.Errorf("sqlcheckpoint: the database connection does not answer: %w", ctx.Err())
		}
		wasWaiting = waiting
	}
}

// waitsForDriver is false for a job that merely ignores its context. Such a run must keep its lock.
func (w *watchdog) waitsForDriver() bool {
	tx := w.inJob.Load()
	return tx == nil || !tx.aborted.Load()
}

// callJob calls work, unless its context has ended and run may have returned.
func (w *watchdog) callJob(tx *transaction, work func(context.Context) error) error {
	w.inJob.Store(tx)
	defer w.inJob.Store(nil)
	if err := tx.jobCtx.Err(); err != nil {
		return err
	}
	return work(tx.jobCtx)
}
