package main

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// These tests do what a user's own tests do, on an in-memory quorum.

func replica(t *testing.T, nodes *redlocktest.Quorum, identity string) *redlock.Client {
	t.Helper()
	client, err := nodes.Client(redlock.Config{Identity: identity})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func TestALockHasOneHolderAndPassesOn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		nodes := redlocktest.Start(t, 3)
		ada, ben := replica(t, nodes, "ada"), replica(t, nodes, "ben")
		lock, err := ada.TryLock(ctx, "report", redlock.WithTTL(4*time.Second), redlock.WithMaxHold(time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Minute) // it renews itself
		_, err = ben.TryLock(ctx, "report")
		var refused *redlock.RoundError
		if !errors.Is(err, redlock.ErrHeld) || !errors.As(err, &refused) || refused.Holder != "ada" {
			t.Errorf("while ada holds it ben gets %v, want ErrHeld by ada", err)
		}
		status, err := ben.Inspect(ctx, "report")
		if err != nil || status.Holder != "ada" || status.Votes != 3 || status.Token != lock.Token() {
			t.Errorf("Inspect says %+v, %v; want ada with token %d on 3 nodes", status, err, lock.Token())
		}

		tokens := make(chan uint64, 1)
		go func() {
			err := ben.Do(ctx, "report", func(ctx context.Context, l *redlock.Lock) error {
				tokens <- l.Token()
				return ctx.Err()
			})
			if err != nil {
				t.Errorf("Do says %v", err)
			}
		}()
		synctest.Wait()
		if err := lock.Unlock(ctx); err != nil {
			t.Errorf("Unlock says %v", err)
		}
		if next := <-tokens; next <= lock.Token() {
			t.Errorf("token %d after %d, want a larger one", next, lock.Token())
		}
	})
}

func TestALockIsHandedOver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		nodes := redlocktest.Start(t, 3)
		ada, ben := replica(t, nodes, "ada"), replica(t, nodes, "ben")
		lock, err := ada.Lock(ctx, "report")
		if err != nil {
			t.Fatal(err)
		}
		handle, err := lock.Detach()
		if err != nil {
			t.Fatal(err)
		}
		resumed, err := ben.Resume(ctx, handle)
		if err != nil || resumed.Token() != lock.Token() {
			t.Fatalf("Resume says %v, %v; want token %d", resumed, err, lock.Token())
		}
		if err := lock.Unlock(ctx); !errors.Is(err, redlock.ErrNotHeld) {
			t.Errorf("Unlock of a lock that was given away says %v, want ErrNotHeld", err)
		}
		if err := resumed.Unlock(ctx); err != nil {
			t.Errorf("Unlock of the resumed one says %v", err)
		}
	})
}

func TestALockIsLostWithItsQuorum(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		nodes := redlocktest.Start(t, 3)
		ada := replica(t, nodes, "ada")
		lock, err := ada.Lock(ctx, "report")
		if err != nil {
			t.Fatal(err)
		}
		nodes.Node(0).Stop()
		nodes.Node(1).Stop()
		if _, err := ada.TryLock(ctx, "another"); !errors.Is(err, redlock.ErrNoQuorum) {
			t.Errorf("with one node of three TryLock says %v, want ErrNoQuorum", err)
		}
		time.Sleep(redlock.DefaultTTL)
		if err := context.Cause(lock.Context()); !errors.Is(err, redlock.ErrLost) {
			t.Errorf("the lock's context ended with %v, want ErrLost", err)
		}
	})
}

func TestATickRunsOnOneReplica(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const minutes = 7
		nodes := redlocktest.Start(t, 3)
		runs := make(chan schedule.Tick, 10*minutes)
		for _, name := range []string{"ada", "ben", "cleo"} {
			scheduler, err := schedule.New(replica(t, nodes, name), schedule.WithLocation(time.UTC))
			if err != nil {
				t.Fatal(err)
			}
			_, err = scheduler.Add("mails", gocron.CronJob("* * * * *", false),
				func(ctx context.Context, tick schedule.Tick) error { runs <- tick; return ctx.Err() },
				schedule.WithGrace(2*time.Second), schedule.WithOverlap(schedule.OverlapAllow))
			if err != nil {
				t.Fatal(err)
			}
			scheduler.Start()
			defer func() {
				if err := scheduler.Shutdown(context.Background()); err != nil {
					t.Errorf("Shutdown says %v", err)
				}
			}()
		}
		time.Sleep(minutes*time.Minute + time.Second)
		if len(runs) != minutes {
			t.Errorf("%d runs in %d minutes on three replicas, want one a minute", len(runs), minutes)
		}
		var last schedule.Tick
		for len(runs) > 0 {
			tick := <-runs
			if tick.Job != "mails" || tick.Token <= last.Token || !tick.At.After(last.At) {
				t.Errorf("after %+v ran %+v, want a later instant and a larger token", last, tick)
			}
			last = tick
		}
	})
}
