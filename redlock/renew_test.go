package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// Contexts end in time even if an Observer is slow. That must also hold while nodes are failing,
// when the Observer is called on the renewer's goroutine.
func TestASlowObserverDelaysNoLoss(t *testing.T) {
	t.Parallel()
	slowly := func() { time.Sleep(time.Minute) }
	for name, observer := range map[string]*redlock.Observer{
		"slow Round": {Round: func(x redlock.Round) {
			if x.Op == "extend" {
				slowly()
			}
		}},
		"slow Lost": {Lost: func(redlock.Event) { slowly() }},
		"slow Node": {Node: func(redlock.NodeChange) { slowly() }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, 3, func(f *fixture) {
				u := f.user(redlock.Config{Observer: observer})
				var locks []*redlock.Lock
				var mu sync.Mutex
				ended := map[string]time.Time{}
				for i := range 20 {
					l := f.mustLock(u, fmt.Sprint("k", i))
					locks = append(locks, l)
					context.AfterFunc(l.Context(), func() {
						mu.Lock()
						defer mu.Unlock()
						ended[l.Name()] = time.Now()
					})
				}
				until := locks[0].Until()
				for _, n := range f.nodes {
					n.Faults().Down(true)
				}
				_ = f.tryLock(u, "opens the circuit breakers")
				time.Sleep(time.Until(until) + time.Millisecond)
				synctest.Wait()
				mu.Lock()
				for _, l := range locks {
					if at, over := ended[l.Name()]; !over || at.After(until) {
						t.Errorf("%s: context ended: %v, at %v; want by %v", l.Name(), over, at, until)
					}
				}
				mu.Unlock()
				time.Sleep(time.Hour) // all callbacks return
			})
		})
	}
}

func TestRenewalKeepsLocksWithoutGoroutines(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u := f.user(redlock.Config{})
		f.warmUp(u)
		var locks []*redlock.Lock
		before := runtime.NumGoroutine()
		for i := range 2000 {
			l, err := u.TryLock(f.Context(), fmt.Sprint("k", i))
			if err != nil {
				t.Fatal(err)
			}
			locks = append(locks, l)
		}
		synctest.Wait()
		// Other tests run concurrently, so check only that there is no goroutine per lock.
		if now := runtime.NumGoroutine(); now > before+1000 {
			t.Errorf("%d goroutines for 2000 locks", now-before)
		}
		if n := u.HeldLocks(); n != 2000 {
			t.Errorf("the renewer tracks %d locks, want 2000", n)
		}
		time.Sleep(time.Minute)
		for _, l := range locks {
			f.wantHeld(l)
			f.wantErr(l.Unlock(f.Context()))
		}
		if n := u.HeldLocks(); n != 0 {
			t.Errorf("the renewer tracks %d locks, want none", n)
		}
	})
}

func TestRenewalInterval(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		cfg   redlock.Config
		opts  []redlock.LockOption
		every time.Duration
	}{
		{"default", redlock.Config{TTL: 9 * time.Second}, nil, 3 * time.Second},
		{"configured", redlock.Config{TTL: 9 * time.Second, RenewEvery: time.Second}, nil, time.Second},
		{"a third of WithTTL", redlock.Config{TTL: 9 * time.Second},
			[]redlock.LockOption{redlock.WithTTL(6 * time.Second)}, 2 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, 3, func(f *fixture) {
				var mu sync.Mutex
				var at []time.Time
				c.cfg.Observer = &redlock.Observer{Round: func(x redlock.Round) {
					if x.Op == "extend" {
						mu.Lock()
						defer mu.Unlock()
						at = append(at, time.Now())
					}
				}}
				began := time.Now()
				f.mustLock(f.user(c.cfg), "k", c.opts...)
				time.Sleep(time.Minute)
				mu.Lock()
				defer mu.Unlock()
				for i, now := range at {
					if want := began.Add(time.Duration(i+1) * c.every); !now.Equal(want) {
						t.Fatalf("renewal %d at %v, want %v", i, now.Sub(began), want.Sub(began))
					}
				}
				if len(at) < int(time.Minute/c.every)-1 {
					t.Errorf("%d renewals in a minute", len(at))
				}
			})
		})
	}
}

func TestWithoutRenewalItEndsUnlessExtended(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u := f.user(redlock.Config{})
		l := f.mustLock(u, "k", redlock.WithoutRenewal())
		for range 5 {
			time.Sleep(9 * time.Second)
			f.wantHeld(l)
			f.wantErr(l.Extend(f.Context()))
			if left := l.Remaining(); left != 9898*time.Millisecond {
				t.Errorf("%v remaining after an extend, want the full 9.898s", left)
			}
		}
		began := time.Now()
		<-l.Lost()
		f.wantTook(began, 9898*time.Millisecond, 9898*time.Millisecond)
		f.wantLost(l)
	})
}

// WithMaxHold ends the context before the keys expire, and reports that as a loss.
func TestMaxHoldEndsTheContextBeforeTheLock(t *testing.T) {
	t.Parallel()
	for _, hold := range []time.Duration{500 * time.Millisecond, 10 * time.Second, 25 * time.Second,
		time.Minute} {
		t.Run(hold.String(), func(t *testing.T) {
			t.Parallel()
			inBubble(t, 3, func(f *fixture) {
				var events eventRecorder
				a := f.user(redlock.Config{Observer: events.observer()})
				b := f.user(redlock.Config{})
				f.warmUp(a)
				f.warmUp(b)
				began := time.Now()
				l := f.mustLock(a, "k", redlock.WithMaxHold(hold))
				otherWon := make(chan time.Time, 1)
				go func() {
					if _, err := b.Lock(f.Context(), "k"); err != nil {
						t.Error(err)
					}
					otherWon <- time.Now()
				}()
				<-l.Context().Done()
				f.wantTook(began, hold*9/10-200*time.Millisecond, hold-2*time.Millisecond)
				f.wantLost(l)
				ended := time.Now()
				won := <-otherWon
				if !won.After(ended) || won.Sub(began) > hold+50*time.Millisecond {
					t.Errorf("the other client won %v after the start, want after %v and by %v",
						won.Sub(began), ended.Sub(began), hold)
				}
				synctest.Wait()
				if n := len(events.losses()); n != 1 {
					t.Errorf("%d losses reported, want 1", n)
				}
				f.wantErr(l.Extend(f.Context()), redlock.ErrLost)
			})
		})
	}
}

// A loss is reported once, with its cause as far as that is known.
func TestLossIsReportedOnceWithItsCause(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		happen  func(f *fixture, u *user)
		wantMsg string
	}{
		"keys gone": {func(f *fixture, _ *user) {
			for _, n := range f.nodes {
				n.Delete("k")
			}
		}, "its keys are gone"},
		"taken by another client": {func(f *fixture, _ *user) {
			f.setKey("k", "ql1:B/1", time.Minute)
		}, "another client holds it"},
		"cut off": {func(_ *fixture, u *user) { u.cut(true, 0, 1, 2) },
			"its validity expired); nodes node0:6379, node1:6379, node2:6379: extend: no answer in time"},
		"suspended": {func(_ *fixture, u *user) { u.clock.stepWall(time.Minute) },
			"its validity expired"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, 3, func(f *fixture) {
				var events eventRecorder
				var logs logBuffer
				u := f.user(redlock.Config{Observer: events.observer(), Logger: logs.logger()})
				l := f.mustLock(u, "k")
				ctx := l.Context()
				lost := l.Lost()
				c.happen(f, u)
				<-ctx.Done()
				<-lost
				time.Sleep(time.Minute)
				f.wantLost(l)
				losses := events.losses()
				if len(losses) != 1 || losses[0].Name != "k" || losses[0].Token != l.Token() ||
					losses[0].Held <= 0 {
					t.Fatalf("got losses %+v, want one", losses)
				}
				f.wantErr(losses[0].Err, redlock.ErrLost)
				for what, text := range map[string]string{
					"the observer": fmt.Sprint(losses[0].Err), "the log": logs.String(),
					"the context": fmt.Sprint(context.Cause(ctx)),
				} {
					if !contains(text, c.wantMsg) {
						t.Errorf("%s got %q, want it to say %q", what, text, c.wantMsg)
					}
				}
			})
		})
	}
}

// Extend repairs the key on nodes that lack it. These nodes count only from the next Extend on.
func TestExtendRepairsKeysButDoesNotCountThem(t *testing.T) {
	t.Parallel()
	t.Run("missing keys come back", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(f *fixture) {
			u := f.user(redlock.Config{})
			l := f.mustLock(u, "k")
			for _, n := range f.nodes[:2] {
				n.Delete("k")
			}
			f.wantErr(l.Extend(f.Context()))
			synctest.Wait()
			f.wantKeys("k", 5)
			for _, n := range f.nodes[2:4] {
				n.Delete("k")
			}
			f.wantErr(l.Extend(f.Context()))
		})
	})
	t.Run("another client's key stays", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(f *fixture) {
			u := f.user(redlock.Config{})
			l := f.mustLock(u, "k")
			f.nodes[0].Set("k", "foreign", time.Hour)
			time.Sleep(time.Minute)
			f.wantHeld(l)
			if text, _ := f.nodes[0].Get("k"); text != "foreign" {
				t.Errorf("got %q, want the other client's key", text)
			}
		})
	})
	t.Run("a key is never shortened", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(f *fixture) {
			u := f.user(redlock.Config{})
			l := f.mustLock(u, "k", redlock.WithMaxHold(12*time.Second))
			for _, n := range f.nodes {
				n.Set("k", mustGet(n.Get("k")), time.Hour)
			}
			time.Sleep(5 * time.Second)
			_ = l.Extend(f.Context())
			for _, n := range f.nodes {
				if left := n.TTL("k"); left < 59*time.Minute {
					t.Errorf("%v: %v left, want the hour", n, left)
				}
			}
			f.wantErr(l.Unlock(f.Context()))
		})
	})
}

func mustGet(text string, there bool) string {
	if !there {
		panic("no such key")
	}
	return text
}

func TestExtendAtTheEndOfMaxHold(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		l := f.mustLock(f.user(redlock.Config{}), "k", redlock.WithMaxHold(11*time.Second),
			redlock.WithoutRenewal())
		time.Sleep(9 * time.Second)
		f.wantErr(l.Extend(f.Context()))
		if left := l.Remaining(); left > 2*time.Second {
			t.Errorf("%v remaining, beyond WithMaxHold", left)
		}
		f.wantErr(l.Extend(f.Context())) // again; the validity cannot grow
		f.wantHeld(l)
		<-l.Lost()
		if cause := context.Cause(l.Context()); !contains(fmt.Sprint(cause), "WithMaxHold of 11s") {
			t.Errorf("cause %v, want WithMaxHold named", cause)
		}
	})
}

func TestContextsOfLocks(t *testing.T) {
	t.Parallel()
	type key struct{}
	inBubble(t, 3, func(f *fixture) {
		u := f.user(redlock.Config{})
		parent, cancel := context.WithTimeout(context.WithValue(f.Context(), key{}, "value"), time.Minute)
		l, err := u.Lock(parent, "k")
		if err != nil {
			t.Fatal(err)
		}
		ctx := l.Context()
		cancel()
		if ctx.Err() != nil {
			t.Error("it ended with the caller's context")
		}
		if got := ctx.Value(key{}); got != "value" {
			t.Errorf("value %v, want the caller's", got)
		}
		if _, has := ctx.Deadline(); has {
			t.Error("it has a deadline")
		}
		if !contains(fmt.Sprint(ctx), "context of lock \"k\"") || l.Context() != ctx {
			t.Errorf("got %v", ctx)
		}
		child, stop := context.WithCancel(ctx)
		defer stop()
		f.wantErr(l.Unlock(parent))
		<-child.Done()
		f.wantErr(context.Cause(child), redlock.ErrNotHeld)
		if ctx.Err() != context.Canceled || !errors.Is(l.Context().Err(), context.Canceled) {
			t.Errorf("Err %v, want context.Canceled", ctx.Err())
		}
		select {
		case <-l.Lost():
			t.Error("an unlock is reported as a loss")
		default:
		}
		// Context is first called after the lock has ended.
		l2 := f.mustLock(u, "k2")
		f.wantErr(l2.Unlock(f.Context()))
		f.wantErr(context.Cause(l2.Context()), redlock.ErrNotHeld)
		l3 := f.mustLock(u, "k3")
		f.wantErr(u.Close())
		f.wantErr(context.Cause(l3.Context()), redlock.ErrClosed)
		if l3.Remaining() > 0 {
			t.Errorf("%v remaining after Close", l3.Remaining())
		}
	})
}

func TestExtendForMovesTheLimit(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ maxHold, d time.Duration }{
		"later":                   {time.Minute, 30 * time.Minute},
		"earlier":                 {time.Hour, 2 * time.Second},
		"from less than the TTL":  {4 * time.Second, time.Minute},
		"before a renewal's keys": {time.Hour, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, 3, func(f *fixture) {
				l := f.mustLock(f.user(redlock.Config{}), "k", redlock.WithMaxHold(c.maxHold))
				f.wantErr(l.ExtendFor(f.Context(), 0), redlock.ErrInvalid)
				delayReplies(10*time.Millisecond, f.nodes...)
				time.Sleep(redlock.DefaultTTL/3 + time.Millisecond) // a renewal is in flight
				began := time.Now()
				f.wantErr(l.ExtendFor(f.Context(), c.d))
				ttl := f.nodes[0].TTL("k")
				if ttl > redlock.DefaultTTL || ttl < redlock.DefaultTTL-time.Second {
					f.Errorf("the key has a TTL of %v, want the client's TTL", ttl)
				}
				<-l.Lost()
				f.wantTook(began, c.d-min(c.d/5, 2*time.Second), c.d)
			})
		})
	}
}

func TestExtendForNeedsAMajority(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u, began := f.user(redlock.Config{}), time.Now()
		l := f.mustLock(u, "k", redlock.WithMaxHold(time.Minute))
		u.cut(true, 0, 1)
		f.wantErr(l.ExtendFor(f.Context(), time.Hour), redlock.ErrNoQuorum)
		u.cut(false, 0, 1)
		<-l.Lost()
		f.wantTook(began, 58*time.Second, time.Minute)
		l = f.mustLock(u, "manual", redlock.WithoutRenewal())
		f.wantErr(l.ExtendFor(f.Context(), time.Hour), redlock.ErrInvalid)
	})
}
