package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// Nodes that stall briefly, as while writing a snapshot, answer again before Close gives up.
func TestCloseRetriesUntilItsDeadline(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		u := r.user(redlock.Config{})
		const count = 1000
		for i := range count {
			r.mustLock(u, fmt.Sprint(i))
		}
		time.Sleep(100 * time.Millisecond) // until each node has every key
		for _, n := range r.nodes[:2] {
			n.Faults().Partition(true)
		}
		// Only one comes back, so the majority that Close waits for has to include it.
		time.AfterFunc(300*time.Millisecond, func() { r.nodes[0].Faults().Partition(false) })
		began := time.Now()
		r.wantErr(u.Close())
		r.wantTook(began, 300*time.Millisecond, 4*redlock.DefaultNodeTimeout)
		left := 0
		for i := range count {
			if _, there := r.nodes[0].Get(fmt.Sprint(i)); there {
				left++
			}
		}
		if left > 0 {
			t.Errorf("%d of %d locks are still on a node that stalled", left, count)
		}
	})
}

// The releases in this test keep the nodes busy for 2 s. The nodes cannot answer the first window
// of releases within NodeTimeout.
func TestShutdownFreesWhatCloseHasNoTimeFor(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		end  func(*redlock.Client) error
		want []error
	}{
		"Close":    {(*redlock.Client).Close, []error{redlock.ErrNoQuorum}},
		"Shutdown": {func(c *redlock.Client) error { return c.Shutdown(context.Background()) }, nil},
		"Shutdown with little time": {func(c *redlock.Client) error {
			ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
			defer cancel()
			return c.Shutdown(ctx)
		}, []error{redlock.ErrNoQuorum, context.DeadlineExceeded}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				client, _, _ := holdMany(t, 8000, 250*time.Microsecond)
				wantErr(t, c.end(client), c.want...)
				time.Sleep(time.Second) // let the nodes finish abandoned requests
			})
		})
	}
}

func TestShutdownContext(t *testing.T) {
	t.Parallel()
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	t.Run("nil closes nothing", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			u := r.user(redlock.Config{})
			l := r.mustLock(u, "k")
			//lint:ignore SA1012 what is tested is that nil is refused
			r.wantErr(u.Shutdown(nil), redlock.ErrInvalid) //nolint:staticcheck
			r.wantHeld(l)
		})
	})
	t.Run("ended: the client is closed, and its locks are left", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			u := r.user(redlock.Config{})
			l := r.mustLock(u, "k")
			began := time.Now()
			r.wantErr(u.Shutdown(ended), redlock.ErrNoQuorum, context.Canceled)
			r.wantTook(began, 0, time.Millisecond)
			r.wantErr(context.Cause(l.Context()), redlock.ErrClosed)
			r.wantErr(r.tryLock(u, "k"), redlock.ErrClosed)
		})
	})
	t.Run("ended, and nothing is held", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) { r.wantErr(r.user(redlock.Config{}).Shutdown(ended)) })
	})
}

func TestCloseEndsAShutdownInProgress(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		u := r.user(redlock.Config{})
		r.mustLock(u, "k")
		u.cut(true, 0, 1)
		shut := make(chan error, 1)
		go func() { shut <- u.Shutdown(context.Background()) }()
		time.Sleep(time.Second)
		began := time.Now()
		r.wantErr(u.Close(), redlock.ErrNoQuorum)
		r.wantTook(began, 0, 4*redlock.DefaultNodeTimeout)
		r.wantErr(<-shut, redlock.ErrNoQuorum)
		r.wantErr(u.Shutdown(context.Background()), redlock.ErrNoQuorum) // again: the same result
	})
}

func TestTryDoDoesNotWaitForAHolder(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		a, b := r.user(redlock.Config{}), r.user(redlock.Config{})
		errWork := errors.New("the work failed")
		err := a.TryDo(r.Context(), "k", func(ctx context.Context, l *redlock.Lock) error {
			r.wantHeld(l)
			began := time.Now()
			r.wantErr(b.TryDo(r.Context(), "k", func(context.Context, *redlock.Lock) error {
				t.Error("called without the lock")
				return nil
			}), redlock.ErrHeld)
			r.wantTook(began, 0, redlock.DefaultNodeTimeout)
			return errWork
		})
		if err != errWork {
			t.Errorf("got %v, want exactly %v", err, errWork)
		}
		synctest.Wait()
		r.wantKeys("k", 0)
		r.wantErr(a.TryDo(r.Context(), "k", nil), redlock.ErrInvalid)
	})
}

func TestNestedLockLogsAWarning(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		var logs logBuffer
		u := r.user(redlock.Config{Logger: logs.logger()})
		err := u.Do(r.Context(), "nested", func(ctx context.Context, _ *redlock.Lock) error {
			_, err := u.Lock(r.withTimeout(50*time.Second), "nested")
			return err
		})
		r.wantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
		if said := strings.Count(logs.String(), "own identity"); said != 1 {
			t.Errorf("%d self-wait warnings in 50 s, want one:\n%s", said, &logs)
		}
		if !strings.Contains(logs.String(), "name=nested") {
			t.Errorf("the name is missing:\n%s", &logs)
		}
	})
}
