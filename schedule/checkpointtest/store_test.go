package checkpointtest

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

// The behavior that all stores share is tested in integration/checkpoints.

func point(ms int64) schedule.Checkpoint {
	return schedule.Checkpoint{Done: time.UnixMilli(ms).UTC(), Next: time.UnixMilli(ms + 1).UTC()}
}

func TestFaultsDuringATransaction(t *testing.T) {
	t.Parallel()
	down := errors.New("the database is down")
	for name, tc := range map[string]struct {
		fault func(*Store)
		err   error
		want  schedule.Checkpoint
	}{
		"an outage":       {func(s *Store) { s.Fail(down) }, down, point(1)},
		"an ended outage": {func(s *Store) { s.Fail(down); s.Fail(nil) }, nil, point(2)},
		"a backfill":      {func(s *Store) { s.Set("job", point(0)) }, errMoved, point(0)},
	} {
		s, called := New(), false
		s.Set("job", point(1))
		err := s.Advance(t.Context(), "job", point(1), point(2), func(ctx context.Context) error {
			tc.fault(s)
			return OnCommit(ctx, func() { called = true })
		})
		if got, _ := s.Get("job"); err != tc.err || got != tc.want || called != (err == nil) {
			t.Errorf("%s: got %v, %v, effect: %t; want %v, %v", name, got, err, called, tc.want, tc.err)
		}
	}
}

func TestWaitingForALockTakesVirtualTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, began := New(), time.Now()
		s.Set("job", point(1))
		err := s.Advance(t.Context(), "job", point(1), point(2), func(ctx context.Context) error {
			return s.Advance(ctx, "job", point(1), point(2), nil)
		})
		if took := time.Since(began); err != errLocked || took != lockWait {
			t.Errorf("got %v after %v, want %v after %v", err, took, errLocked, lockWait)
		}
	})
}

func TestOnCommitNeedsAnOpenTransaction(t *testing.T) {
	t.Parallel()
	s, contexts := New(), []context.Context{t.Context()}
	s.Set("job", point(1))
	if err := s.Advance(t.Context(), "job", point(1), point(2), func(ctx context.Context) error {
		contexts = append(contexts, ctx)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	for _, ctx := range contexts {
		if err := OnCommit(ctx, func() {}); err != errNoTx {
			t.Errorf("got %v, want %v", err, errNoTx)
		}
	}
}
