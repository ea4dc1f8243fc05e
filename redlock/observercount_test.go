package redlock_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// onlyEvent fails the test unless the channel has exactly one event, and returns that event.
func onlyEvent(f *fixture.Fake, events chan redlock.Event) redlock.Event {
	f.Helper()
	synctest.Wait()
	if len(events) != 1 {
		f.Fatalf("got %d events, want 1", len(events))
	}
	return <-events
}

// collect returns a callback that sends its events to the returned channel.
func collect() (func(redlock.Event), chan redlock.Event) {
	events := make(chan redlock.Event, 100)
	return func(e redlock.Event) { events <- e }, events
}

func TestEachCallWithoutItsLockFailsOnce(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		callback, failed := collect()
		u := f.User(redlock.Config{Observer: &redlock.Observer{Failed: callback}})
		f.SetKey("k", "other", time.Hour)
		f.SetKey("l", "other", time.Hour)
		ctx, limit := f.Context(), redlock.WithMaxWait(time.Second)
		one, all := fixture.WorkFor(0), withoutLock[[]*redlock.Lock](longWork)
		held, partlyHeld := []string{"k", "l"}, []string{"a", "k"}
		errOf := func(_ *redlock.Lock, err error) error { return err }
		calls := map[string]func() error{
			"TryLock":     func() error { return errOf(u.TryLock(ctx, "k")) },
			"Lock":        func() error { return errOf(u.Lock(ctx, "k", limit)) },
			"TryLockAny":  func() error { return errOf(u.TryLockAny(ctx, held)) },
			"LockAny":     func() error { return errOf(u.LockAny(ctx, held, limit)) },
			"Resume":      func() error { return errOf(u.Resume(ctx, "no handle")) },
			"TryDo":       func() error { return u.TryDo(ctx, "k", one) },
			"Do":          func() error { return u.Do(ctx, "k", one, limit) },
			"DoAny":       func() error { return u.DoAny(ctx, held, one, limit) },
			"TryDoAll":    func() error { return u.TryDoAll(ctx, partlyHeld, all) },
			"DoAll":       func() error { return u.DoAll(ctx, partlyHeld, all, limit) },
			"no function": func() error { return u.Do(ctx, "k", nil) },
			"no names":    func() error { return u.DoAll(ctx, nil, all) },
		}
		for _, state := range []string{"open", "closed"} {
			for name, call := range calls {
				began := time.Now()
				err := call()
				e := onlyEvent(f, failed)
				if e.Err != err || e.Took != time.Since(began) ||
					(errors.Is(err, redlock.ErrHeld) && e.Name != "k" && e.Name != "l") {
					f.Errorf("%s, %s: got %+v, want a held name, %v and %v", name, state, e,
						time.Since(began), err)
				}
			}
			f.WantErr(u.Close())
		}
	})
}

func TestAnErrorOfTheWorkIsNoFailedCall(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{Observer: &redlock.Observer{
			Failed: func(e redlock.Event) { f.Errorf("got %+v, want no failure", e) }}})
		fail := func(context.Context) error { return redlock.ErrHeld }
		for _, call := range waitingCalls {
			f.WantErr(call(f.Context(), u, fail, redlock.WithMaxWait(time.Second)), redlock.ErrHeld)
		}
	})
}

// endings are the ways in which a lock "k" can end, with the errors that Observer.Ended gets.
var endings = map[string]struct {
	end  func(*fixture.Fake, *fixture.User, *redlock.Lock)
	want []error
}{
	"Unlock": {end: func(f *fixture.Fake, _ *fixture.User, l *redlock.Lock) {
		_ = l.Unlock(f.Context())
	}},
	"Close": {end: func(_ *fixture.Fake, u *fixture.User, _ *redlock.Lock) { _ = u.Close() }},
	"Detach and Resume": {end: func(f *fixture.Fake, u *fixture.User, l *redlock.Lock) {
		handle, _ := l.Detach()
		resumed, err := u.Resume(f.Context(), handle)
		f.WantErr(err)
		f.WantErr(resumed.Unlock(f.Context()))
	}},
	"a failed Unlock": {func(f *fixture.Fake, u *fixture.User, l *redlock.Lock) {
		u.Cut(0, 1)
		f.WantErr(l.Unlock(f.Context()), redlock.ErrNoQuorum)
		u.Heal(0, 1)
	}, []error{redlock.ErrNoQuorum}},
	"a failed Close": {func(f *fixture.Fake, u *fixture.User, _ *redlock.Lock) {
		u.Cut(0, 1)
		f.WantErr(u.Close(), redlock.ErrNoQuorum)
	}, []error{redlock.ErrNoQuorum}},
	"expiry": {func(_ *fixture.Fake, u *fixture.User, l *redlock.Lock) {
		u.Cut(0, 1)
		<-l.Lost()
	}, []error{redlock.ErrLost}},
	"a loss that Unlock finds": {func(f *fixture.Fake, _ *fixture.User, l *redlock.Lock) {
		f.SetKey("k", "other", time.Hour)
		_ = l.Unlock(f.Context())
	}, []error{redlock.ErrLost, redlock.ErrNotHeld, redlock.ErrHeld}},
}

func TestEachGainedLockEndsOnce(t *testing.T) {
	t.Parallel()
	for name, ending := range endings {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				onGained, gained := collect()
				onEnded, ended := collect()
				u := f.User(redlock.Config{
					Observer: &redlock.Observer{Gained: onGained, Ended: onEnded}})
				l := f.MustLock(u, "k")
				time.Sleep(time.Second)
				ending.end(f, u, l)
				time.Sleep(time.Minute)
				_ = l.Unlock(f.Context())
				_ = u.Close()
				onlyEvent(f, gained)
				e := onlyEvent(f, ended)
				f.WantErr(e.Err, ending.want...)
				if e.Name != "k" || e.Token != l.Token() || e.Held < time.Second ||
					e.Held > redlock.DefaultTTL {
					f.Errorf("got %+v, want %v, held for 1 s to one TTL", e, l)
				}
			})
		})
	}
}
