package redlock_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
)

// The lock is never free before WithMinHold ends, and other clients get it right after that.
func TestMinHoldIsShortenedInOneStep(t *testing.T) {
	t.Parallel()
	long.Test(t)
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{TTL: time.Minute}), f.User(redlock.Config{TTL: time.Minute})
		f.WarmUp(b)
		began := time.Now()
		l := f.MustLock(a, "k", redlock.WithMinHold(10*time.Second))
		stop := contendFor(f, b, "k")
		time.Sleep(time.Second)
		f.WantErr(l.Unlock(f.Context()))
		synctest.Wait()
		for _, n := range f.Nodes {
			if left := n.TTL("k"); left != 9*time.Second {
				f.Errorf("%s: the key has %v left, want the 9 s that are left of WithMinHold", n.Name(), left)
			}
		}
		if l.Remaining() > 0 || l.Context().Err() == nil {
			f.Error("the lock is usable after Unlock")
		}
		for range 3 { // repeating returns nil and changes nothing
			f.WantErr(l.Unlock(f.Context()))
			time.Sleep(time.Second)
		}
		if left := f.Nodes[0].TTL("k"); left != 6*time.Second {
			f.Errorf("three seconds later the key has %v left, want 6 s", left)
		}
		time.Sleep(time.Until(began.Add(10*time.Second - time.Millisecond)))
		if wins := stop(); wins > 0 {
			f.Errorf("another client won %d times within WithMinHold", wins)
		}
		time.Sleep(2 * time.Millisecond)
		f.WantErr(f.TryLock(b, "k"))
	})
}

func TestUnlockAfterMinHoldReleasesImmediately(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
		l := f.MustLock(a, "k", redlock.WithMinHold(3*time.Second))
		time.Sleep(time.Minute) // renewed meanwhile
		f.WantHeld(l)
		f.WantErr(l.Unlock(f.Context()))
		f.WantErr(f.TryLock(b, "k"))
	})
}

// Waiters learn when the lock will be free, and ask neither too early nor too late.
func TestMinHoldWakesWaitersOnTime(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{TTL: time.Minute}), f.User(redlock.Config{TTL: time.Minute})
		began := time.Now()
		l := f.MustLock(a, "k", redlock.WithMinHold(5*time.Second))
		got := make(chan time.Duration)
		go func() {
			if _, err := b.Lock(f.Context(), "k"); err != nil {
				f.Error(err)
			}
			got <- time.Since(began)
		}()
		time.Sleep(500 * time.Millisecond)
		f.WantErr(l.Unlock(f.Context()))
		if took := <-got; took < 5*time.Second || took > 5010*time.Millisecond {
			f.Errorf("the waiter got it after %v, want 5 s", took)
		}
	})
}

func TestMinHoldAfterAFailedUnlock(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{TTL: time.Minute}), f.User(redlock.Config{TTL: time.Minute})
		began := time.Now()
		l := f.MustLock(a, "k", redlock.WithMinHold(10*time.Second))
		a.Cut(0, 1)
		f.WantErr(l.Unlock(f.Context()), redlock.ErrNoQuorum)
		time.Sleep(time.Second)
		a.Heal(0, 1)
		time.Sleep(time.Second)
		f.WantErr(l.Unlock(f.Context()))
		f.WantErr(f.TryLock(b, "k"), redlock.ErrHeld)
		time.Sleep(time.Until(began.Add(9900 * time.Millisecond)))
		f.WantErr(f.TryLock(b, "k"), redlock.ErrHeld)
		// A release that was retried in the background counts its expiry from its arrival, which is
		// two seconds later.
		time.Sleep(time.Until(began.Add(13 * time.Second)))
		f.WantErr(f.TryLock(b, "k"))
	})
}

func TestMinHoldBounds(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{TTL: 10 * time.Second, MaxTTL: time.Minute})
		for _, opts := range [][]redlock.LockOption{
			{redlock.WithMinHold(0)}, {redlock.WithMinHold(5)}, {redlock.WithMinHold(-time.Second)},
			{redlock.WithMinHold(10*time.Second + 1)},
			{redlock.WithMinHold(5 * time.Second), redlock.WithTTL(4 * time.Second)},
		} {
			f.WantErr(f.TryLock(u, "k", opts...), redlock.ErrInvalid)
		}
		l := f.MustLock(u, "k", redlock.WithTTL(20*time.Second), redlock.WithMinHold(20*time.Second))
		f.WantErr(l.Unlock(f.Context()))
		synctest.Wait()
		if left := f.Nodes[0].TTL("k"); left != 20*time.Second {
			f.Errorf("the key has %v left, want all of its 20 s", left)
		}
		// Fractions of a millisecond are rounded up, so the lock is never free too early.
		l = f.MustLock(u, "k2", redlock.WithMinHold(1500*time.Microsecond))
		f.WantErr(l.Unlock(f.Context()))
		synctest.Wait()
		if left := fmt.Sprint(f.Nodes[0].TTL("k2")); left != "2ms" {
			f.Errorf("the key has %s left, want 2ms", left)
		}
	})
}
