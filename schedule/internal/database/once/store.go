package once

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/errtext"
)

// storeTimeout limits each call of the Store. If the call is a transaction that runs a job, the
// limit applies only until the job's function is called.
const storeTimeout = 10 * time.Second

var (
	errLeftOut = errors.New("CheckpointStore.Load has left out a job; it must return all of them")
	errBlocked = fmt.Errorf("schedule: the transaction did not begin within %v; look for an open"+
		" transaction of a stalled replica, or a connection pool that is used up", storeTimeout)
)

// A Store is a schedule.CheckpointStore.
type Store interface {
	Load(ctx context.Context, initial map[string]Checkpoint) (map[string]Checkpoint, error)
	Advance(
		ctx context.Context, job string, from, to Checkpoint, work func(context.Context) error,
	) error
	// MaxTransactions returns how many transactions may be open at once, or 0 for no limit.
	MaxTransactions() int
}

// A loader reads the checkpoints of all jobs of a replica, and knows whether the Store answers.
type loader struct {
	batcher[loadRequest, Checkpoint]
	store Store
	log   *slog.Logger

	failure atomic.Pointer[error] // of the last call; nil after a success
	warned  time.Time             // only loadAll uses it
}

type loadRequest struct {
	job     string
	initial Checkpoint
}

func newLoader(ctx context.Context, store Store, log *slog.Logger) *loader {
	l := &loader{store: store, log: log}
	l.ctx = ctx
	l.call = l.loadAll
	return l
}

func (l *loader) loadAll(requests []loadRequest) ([]Checkpoint, error) {
	initial := make(map[string]Checkpoint, len(requests))
	for _, r := range requests {
		initial[r.job] = r.initial
	}
	loaded := make([]Checkpoint, len(requests))
	err := callStore(l.ctx, func(ctx context.Context) error {
		found, err := l.store.Load(ctx, initial)
		for i, r := range requests {
			c, ok := found[r.job]
			if !ok && err == nil {
				return errLeftOut
			}
			loaded[i] = Checkpoint{c.Done.UTC(), c.Next.UTC()}
		}
		return err
	})
	if err != nil {
		l.failed(err)
		return nil, err
	}
	if l.failure.Swap(nil) != nil {
		l.log.Info("schedule: checkpoints can be loaded again")
	}
	return loaded, nil
}

func (l *loader) failed(err error) {
	l.failure.Store(&err)
	if l.ctx.Err() == nil && time.Since(l.warned) >= time.Minute {
		l.warned = time.Now()
		l.log.Warn("schedule: cannot load checkpoints; ticks wait until the database answers",
			"error", err)
	}
}

// callStore calls f in a separate goroutine, because f may panic, call runtime.Goexit or hang.
// callStore waits for at most storeTimeout.
func callStore(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	done := make(chan error, 1)
	go func() {
		err := errors.New("the CheckpointStore called runtime.Goexit")
		defer func() {
			if v := recover(); v != nil {
				err = errtext.Short(fmt.Errorf("the CheckpointStore panicked: %v", v))
			}
			done <- err
		}()
		if err = f(ctx); err != nil {
			err = errtext.Short(err)
		}
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("the CheckpointStore has not answered: %w", ctx.Err())
	}
}

// transact runs work in a transaction that moves a checkpoint, and reports whether work was called.
// It returns errBlocked if the Store does not call work within storeTimeout, so that a blocked job
// frees its slot and connection.
func transact(
	ctx context.Context, store Store, job string, from, to Checkpoint,
	work func(context.Context) error,
) (called bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(storeTimeout, func() { cancel(errBlocked) })
	defer timer.Stop()
	var began atomic.Bool // a Store may call work on another goroutine, and return before it
	err = store.Advance(ctx, job, from, to, func(ctx context.Context) error {
		// Only the first call of this function checks the timer. A Store may repeat its
		// transaction, as after a serialization failure. The first call has then stopped the timer,
		// so a second Stop would return false, and the repeat would fail with errBlocked.
		if !began.Load() && !timer.Stop() {
			return errBlocked
		}
		began.Store(true)
		return work(ctx)
	})
	called = began.Load()
	switch {
	case context.Cause(ctx) == errBlocked:
		err = errBlocked
	case !called && err == nil:
		err = errors.New("schedule: CheckpointStore.Advance returned nil without calling work")
	}
	return called, err
}
