package redlock_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// A waitingCall takes the name "k", perhaps among others, and calls work while it holds it.
type waitingCall func(ctx context.Context, u *fixture.User, work task, opt redlock.LockOption) error

type task = func(context.Context) error

var waitingCalls = map[string]waitingCall{
	"Lock": func(ctx context.Context, u *fixture.User, work task, opt redlock.LockOption) error {
		l, err := u.Lock(ctx, "k", opt)
		if err != nil {
			return err
		}
		defer l.Unlock(ctx)
		return work(l.Context())
	},
	"Do": func(ctx context.Context, u *fixture.User, work task, opt redlock.LockOption) error {
		return u.Do(ctx, "k", withoutLock[*redlock.Lock](work), opt)
	},
	"DoAny": func(ctx context.Context, u *fixture.User, work task, opt redlock.LockOption) error {
		return u.DoAny(ctx, []string{"k"}, withoutLock[*redlock.Lock](work), opt)
	},
	"DoAll": func(ctx context.Context, u *fixture.User, work task, opt redlock.LockOption) error {
		return u.DoAll(ctx, []string{"k", "z"}, withoutLock[[]*redlock.Lock](work), opt)
	},
}

// forEachWaitingCall runs a test with a connected user, whose nodes answer after a millisecond.
func forEachWaitingCall(
	t *testing.T, test func(f *fixture.Fake, u *fixture.User, call waitingCall),
) {
	for name, call := range waitingCalls {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				u := f.User(redlock.Config{})
				f.WarmUp(u)
				fixture.DelayReplies(time.Millisecond, f.Nodes...)
				test(f, u, call)
			})
		})
	}
}

// longWork returns an error if ctx ends within a minute, or has a deadline.
func longWork(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok {
		return fmt.Errorf("the work has the deadline %v", deadline)
	}
	time.Sleep(time.Minute)
	return context.Cause(ctx)
}

func TestMaxWaitDoesNotLimitTheWork(t *testing.T) {
	t.Parallel()
	forEachWaitingCall(t, func(f *fixture.Fake, u *fixture.User, call waitingCall) {
		f.SetKey("k", "other", 900*time.Millisecond)
		f.WantErr(call(f.Context(), u, longWork, redlock.WithMaxWait(time.Second)))
	})
}

func TestMaxWaitEndsTheWaitForAHeldLock(t *testing.T) {
	t.Parallel()
	forEachWaitingCall(t, func(f *fixture.Fake, u *fixture.User, call waitingCall) {
		f.SetKey("k", "other", time.Hour)
		wait := func(limit time.Duration) {
			began := time.Now()
			f.WantErr(call(f.Context(), u, longWork, redlock.WithMaxWait(limit)), redlock.ErrHeld)
			f.WantTook(began, limit, limit)
		}
		wait(10 * time.Millisecond)
		go wait(2 * time.Second)
		synctest.Wait()
		wait(time.Second) // in the client's queue
		time.Sleep(2 * time.Second)
	})
}

func TestMaxWaitEndsARequestToSilentNodes(t *testing.T) {
	t.Parallel()
	forEachWaitingCall(t, func(f *fixture.Fake, u *fixture.User, call waitingCall) {
		fixture.Freeze(2*time.Second, f.Nodes...)
		for limit, want := range map[time.Duration]time.Duration{
			time.Second: time.Second, time.Nanosecond: 50 * time.Millisecond,
		} {
			began := time.Now()
			f.WantErr(call(f.Context(), u, longWork, redlock.WithMaxWait(limit)), redlock.ErrNoQuorum)
			f.WantTook(began, want, want)
		}
		time.Sleep(2 * time.Second)
		f.WantKeys("k", 0)
	})
}

func TestATinyMaxWaitGetsAFreeLock(t *testing.T) {
	t.Parallel()
	forEachWaitingCall(t, func(f *fixture.Fake, u *fixture.User, call waitingCall) {
		f.WantErr(call(f.Context(), u, longWork, redlock.WithMaxWait(time.Nanosecond)))
	})
}

func TestATinyMaxWaitFindsTheOnlyFreeSlot(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		fixture.DelayReplies(time.Millisecond, f.Nodes...)
		slots := redlock.Slots("k", 16)
		for _, name := range slots[1:] {
			f.SetKey(name, "other", time.Hour)
		}
		for range 10 { // the order of the names is random
			f.WantErr(u.DoAny(f.Context(), slots, fixture.WorkFor(0),
				redlock.WithMaxWait(time.Nanosecond)))
			time.Sleep(time.Second)
		}
	})
}

func TestMaxWaitCoversAllNamesTogether(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.SetKey("a", "other", 700*time.Millisecond)
		f.SetKey("b", "other", 1400*time.Millisecond)
		began := time.Now()
		f.WantErr(u.DoAll(f.Context(), []string{"a", "b"}, withoutLock[[]*redlock.Lock](longWork),
			redlock.WithMaxWait(time.Second), redlock.WithMinHold(5*time.Second)), redlock.ErrHeld)
		f.WantTook(began, time.Second, time.Second)
		synctest.Wait()
		f.WantKeys("a", 0)
	})
}

func TestTheContextStillEndsAWaitWithMaxWait(t *testing.T) {
	t.Parallel()
	forEachWaitingCall(t, func(f *fixture.Fake, u *fixture.User, call waitingCall) {
		f.SetKey("k", "other", time.Hour)
		f.WantErr(call(f.WithTimeout(time.Second), u, longWork, redlock.WithMaxWait(time.Minute)),
			redlock.ErrHeld, context.DeadlineExceeded)
	})
}

func TestMaxWaitMustBePositive(t *testing.T) {
	t.Parallel()
	forEachWaitingCall(t, func(f *fixture.Fake, u *fixture.User, call waitingCall) {
		f.WantErr(call(f.Context(), u, longWork, redlock.WithMaxWait(0)), redlock.ErrInvalid)
		f.WantErr(call(f.Context(), u, longWork, redlock.WithMaxWait(-1)), redlock.ErrInvalid)
	})
}

func TestARoundThatMaxWaitEndsHasNoErrorOfAContext(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		var events fixture.EventRecorder
		u := f.User(redlock.Config{Observer: events.Observer()})
		fixture.Freeze(2*time.Second, f.Nodes...)
		_, err := u.Lock(f.Context(), "k", redlock.WithMaxWait(time.Second))
		wantText(t, err, `redlock: lock "k": no quorum, WithMaxWait reached`+
			` (the nodes had not decided yet)`)
		f.WantErr(events.RoundLog[0].Err, redlock.ErrNoQuorum)
	})
}
