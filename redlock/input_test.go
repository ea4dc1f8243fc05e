package redlock_test

import (
	"context"
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// Each ErrInvalid message names the package, the call and the word "invalid", exactly once.
func TestInvalidArgumentErrorsShareAFormat(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		l := f.MustLock(u, "held")
		var nilCtx context.Context
		_, noContext := u.Lock(nilCtx, "a")
		_, noName := u.TryLock(f.Context(), "")
		_, badHandle := u.Resume(f.Context(), "x")
		handle, _ := f.MustLock(u, "detached").Detach()
		_, resumed := u.Resume(f.Context(), handle, redlock.WithTTL(0))
		_, noTTL := u.Lock(f.Context(), "invoices", redlock.WithTTL(0))
		_, longName := u.TryLock(f.Context(), strings.Repeat("n", 10<<10), redlock.WithTTL(0))
		for want, err := range map[string]error{
			`redlock: lock "a": invalid: the context is nil`:                     noContext,
			`redlock: lock: invalid: name is empty`:                              noName,
			`redlock: lock "invoices": invalid: WithTTL(0s): must be positive`:   noTTL,
			`redlock: lock: invalid: WithTTL(0s): must be positive`:              longName,
			`redlock: resume "detached": invalid: WithTTL(0s): must be positive`: resumed,
			`redlock: do "a": invalid: fn is nil`: u.Do(f.Context(),
				"a", nil),
			`redlock: extend "held": invalid: the context is nil`: l.Extend(nilCtx),
			`redlock: admit: invalid: "x" is not one of the nodes ` +
				`["node0:6379" "node1:6379" "node2:6379"]`: u.Admit(f.Context(), "x"),
			`redlock: resume: invalid: handle: does not begin with "qlh1.", ` +
				`so Detach did not return it`: badHandle,
		} {
			f.WantErr(err, redlock.ErrInvalid)
			if got := fmt.Sprint(err); got != want {
				t.Errorf("got  %s\nwant %s", got, want)
			}
		}
	})
}

func TestNames(t *testing.T) {
	t.Parallel()
	t.Run("invalid names", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			u := f.User(redlock.Config{})
			for _, name := range []string{"", strings.Repeat("n", 1025), strings.Repeat("n", 10<<10),
				"ql:", "ql:node", "ql:h:a"} {
				_, tryErr := u.TryLock(f.Context(), name)
				_, lockErr := u.Lock(f.Context(), name)
				doErr := u.Do(f.Context(), name, func(context.Context, *redlock.Lock) error { return nil })
				for _, err := range []error{tryErr, lockErr, doErr} {
					f.WantErr(err, redlock.ErrInvalid)
					if len(fmt.Sprint(err)) > 2000 {
						t.Errorf("an error of %d bytes", len(fmt.Sprint(err)))
					}
				}
			}
			if n := f.Nodes[0].Count("acquire"); n != 0 {
				t.Errorf("%d messages were sent, want none", n)
			}
		})
	})
	t.Run("valid names are different locks", func(t *testing.T) {
		t.Parallel()
		names := []string{"a", "{a}", "a ", " a", " ", "a:b", "a{b}", "{a}b", "a\x00", "\x00",
			"a\xff", "\xff",
			"a\ufffd", "a\n", "a\r\n", "A", "*", "ä", "a\u0308", "QL:", "q", "ql", "free:a", "h:a",
			strings.Repeat("n", 1024), strings.Repeat("n", 1023)}
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			var events fixture.EventRecorder
			u := f.User(redlock.Config{Observer: events.Observer()})
			locks := map[string]*redlock.Lock{}
			for _, name := range names {
				locks[name] = f.MustLock(u, name)
			}
			other := f.User(redlock.Config{})
			for _, name := range names {
				f.WantErr(f.TryLock(other, name), redlock.ErrHeld)
			}
			for _, name := range names {
				if got := locks[name].Name(); got != name {
					t.Errorf("Name() = %q, want %q", got, name)
				}
				f.WantErr(locks[name].Extend(f.Context()))
				f.WantErr(locks[name].Unlock(f.Context()))
				f.MustLock(other, name)
			}
			// A waiter is woken only by releases of its own name.
			for _, name := range names {
				before := events.Rounds()
				_, err := u.Lock(f.WithTimeout(500*time.Millisecond), name)
				f.WantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
				if n := events.Rounds() - before; n > 3 {
					t.Errorf("%q: asked %d times", name, n)
				}
			}
		})
	})
}

// kalbasit/ncps #913; blnkfinance/blnk 355: Unlock used the request's context. If that context was
// cancelled, the lock stayed until its TTL expired.
func TestNilAndEndedContexts(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		held := f.MustLock(u, "held")
		cancelled, cancel := context.WithCancel(f.Context())
		cancel()
		late, stop := context.WithDeadline(f.Context(), time.Now().Add(-time.Hour))
		defer stop()
		for _, c := range []struct {
			name string
			ctx  context.Context
			want error
		}{
			{"nil", nil, redlock.ErrInvalid},
			{"cancelled", cancelled, context.Canceled},
			{"past its deadline", late, context.DeadlineExceeded},
		} {
			asked := f.Nodes[0].Count("acquire") + f.Nodes[0].Count("extend")
			_, err := u.TryLock(c.ctx, "k")
			f.WantErr(err, c.want)
			_, err = u.Lock(c.ctx, "k")
			f.WantErr(err, c.want)
			f.WantErr(u.Do(c.ctx, "k", func(context.Context, *redlock.Lock) error {
				t.Errorf("%s: the function was called", c.name)
				return nil
			}), c.want)
			f.WantErr(held.Extend(c.ctx), c.want)
			f.WantErr(u.Admit(c.ctx), c.want)
			if n := f.Nodes[0].Count("acquire") + f.Nodes[0].Count("extend") - asked; n != 0 {
				t.Errorf("%s: %d messages were sent, want none", c.name, n)
			}
			f.WantKeys("k", 0)
			f.WantHeld(held)
			if n := u.HeldLocks(); n != 1 {
				t.Errorf("the renewer tracks %d locks, want 1", n)
			}

			// Unlock releases the lock with any context.
			l := f.MustLock(u, "freed")
			f.WantErr(l.Unlock(c.ctx))
			synctest.Wait()
			f.WantKeys("freed", 0)
		}
	})
}

// redisson/redisson #2172, #624, #4033: unusual combinations of wait time and lease led to several
// holders, or to a lock that no client could get.
func TestDurationsOfOptions(t *testing.T) {
	t.Parallel()
	const maxTTL = time.Minute
	for _, c := range []struct {
		name    string
		opts    []redlock.LockOption
		wantMsg string // "": accepted
		atLeast time.Duration
	}{
		{"TTL 0", []redlock.LockOption{redlock.WithTTL(0)}, "WithTTL(0s)", 0},
		{"TTL negative", []redlock.LockOption{redlock.WithTTL(-time.Second)}, "WithTTL(-1s)", 0},
		{"TTL 1ns", []redlock.LockOption{redlock.WithTTL(1)}, "WithTTL(1ns): leaves no validity", 0},
		{"TTL 1ms", []redlock.LockOption{redlock.WithTTL(time.Millisecond)},
			"WithTTL(1ms): leaves no validity", 0},
		{"TTL 2.4ms", []redlock.LockOption{redlock.WithTTL(2400 * time.Microsecond)}, "", 1},
		{"TTL with parts of a millisecond",
			[]redlock.LockOption{redlock.WithTTL(10*time.Millisecond + 1)}, "",
			6 * time.Millisecond},
		{"TTL as MaxTTL", []redlock.LockOption{redlock.WithTTL(maxTTL)}, "", 50 * time.Second},
		{"TTL above MaxTTL", []redlock.LockOption{redlock.WithTTL(maxTTL + 1)},
			"above Config.MaxTTL, 1m0s", 0},
		{"TTL huge", []redlock.LockOption{redlock.WithTTL(math.MaxInt64)}, "above Config.MaxTTL", 0},
		{"TTL hugely negative", []redlock.LockOption{redlock.WithTTL(math.MinInt64)},
			"must be positive", 0},
		{"MaxHold 0", []redlock.LockOption{redlock.WithMaxHold(0)}, "WithMaxHold(0s)", 0},
		{"MaxHold negative", []redlock.LockOption{redlock.WithMaxHold(-1)}, "WithMaxHold(-1ns)", 0},
		{"MaxHold 1ms", []redlock.LockOption{redlock.WithMaxHold(time.Millisecond)},
			"WithMaxHold(1ms): leaves no validity", 0},
		{"MinHold above the TTL", []redlock.LockOption{redlock.WithMinHold(11 * time.Second)},
			"WithMinHold(11s): above the lock's TTL, 10s; see WithTTL", 0},
		{"MinHold above the TTL that MaxHold leaves", []redlock.LockOption{
			redlock.WithMinHold(5 * time.Second), redlock.WithMaxHold(time.Second)},
			"WithMinHold(5s): above WithMaxHold, 1s", 0},
		{"a nil option", []redlock.LockOption{nil}, "LockOption is nil", 0},
		{"the last one counts", []redlock.LockOption{redlock.WithTTL(-1),
			redlock.WithTTL(time.Second)}, "",
			800 * time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				u := f.User(redlock.Config{MaxTTL: maxTTL})
				l, err := u.TryLock(f.Context(), "k", c.opts...)
				if c.wantMsg == "" {
					f.WantErr(err)
					if left := l.Remaining(); left < c.atLeast || left > maxTTL {
						t.Errorf("%v remaining, want at least %v", left, c.atLeast)
					}
					return
				}
				f.WantErr(err, redlock.ErrInvalid)
				if !strings.Contains(fmt.Sprint(err), c.wantMsg) {
					t.Errorf("got %v, want it to say %q", err, c.wantMsg)
				}
				_, err = u.Lock(f.Context(), "k", c.opts...)
				f.WantErr(err, redlock.ErrInvalid)
				f.WantKeys("k", 0)
			})
		})
	}
	t.Run("a huge MaxHold is no limit, or refused", func(t *testing.T) {
		t.Parallel()
		for _, hold := range []time.Duration{math.MaxInt64, math.MaxInt64 / 2, 1 << 61} {
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				l, err := f.User(redlock.Config{}).TryLock(f.Context(), "k", redlock.WithMaxHold(hold))
				if err != nil {
					f.WantErr(err, redlock.ErrInvalid)
					return
				}
				time.Sleep(time.Hour)
				f.WantHeld(l)
			})
		}
	})
}

// A zero or nil Lock behaves like a lock that was never held.
func TestZeroAndNilLock(t *testing.T) {
	t.Parallel()
	for name, l := range map[string]*redlock.Lock{"nil": nil, "zero": {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if l.Name() != "" || l.Token() != 0 || !l.Until().IsZero() || l.Remaining() > 0 {
				t.Errorf("name %q, token %d, until %v, remaining %v; want nothing",
					l.Name(), l.Token(), l.Until(), l.Remaining())
			}
			ctx := l.Context()
			if ctx.Err() == nil {
				t.Error("its context is active")
			}
			fixture.WantErr(t, context.Cause(ctx), redlock.ErrNotHeld)
			select {
			case <-l.Lost():
				t.Error("lost, though never held")
			default:
			}
			fixture.WantErr(t, l.Extend(t.Context()), redlock.ErrNotHeld)
			for range 2 {
				fixture.WantErr(t, l.Unlock(t.Context()), redlock.ErrNotHeld)
			}
			_, err := l.Detach()
			fixture.WantErr(t, err, redlock.ErrNotHeld)
		})
	}
}

// The methods of a zero or nil Client fail without a panic.
func TestZeroAndNilClient(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]*redlock.Client{"nil": nil, "zero": {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := c.TryLock(t.Context(), "k")
			fixture.WantErr(t, err, redlock.ErrInvalid)
			_, err = c.Lock(t.Context(), "k", redlock.WithTTL(time.Second))
			fixture.WantErr(t, err, redlock.ErrInvalid)
			_, err = c.TryLockAny(t.Context(), []string{"k"})
			fixture.WantErr(t, err, redlock.ErrInvalid)
			_, err = c.LockAny(t.Context(), []string{"k"})
			fixture.WantErr(t, err, redlock.ErrInvalid)
			_, err = c.Inspect(t.Context(), "k")
			fixture.WantErr(t, err, redlock.ErrInvalid)
			_, err = c.Resume(t.Context(), "handle")
			fixture.WantErr(t, err, redlock.ErrInvalid)
			fixture.WantErr(t, c.Admit(t.Context()), redlock.ErrInvalid)
			fixture.WantErr(t, c.Do(t.Context(), "k", func(context.Context, *redlock.Lock) error {
				return nil
			}),
				redlock.ErrInvalid)
			if nodes := c.Nodes(t.Context()); nodes != nil || c.ClockOffset() != 0 {
				t.Errorf("nodes %v, offset %v; want none", nodes, c.ClockOffset())
			}
			fixture.WantErr(t, c.Close())
		})
	}
}

func TestNodesAfterClose(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WantErr(u.Close())
		for _, n := range u.Nodes(f.Context()) {
			f.WantErr(n.Err, redlock.ErrClosed)
		}
	})
}

// If Admit or Nodes finds that a node is back, all other calls use the node immediately.
func TestRecoveredNodeIsUsedImmediately(t *testing.T) {
	t.Parallel()
	for what, find := range map[string]func(*fixture.User) error{
		"Admit": func(u *fixture.User) error { return u.Admit(context.Background()) },
		"Nodes": func(u *fixture.User) error { return u.Nodes(context.Background())[0].Err },
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				u := f.User(redlock.Config{})
				f.WarmUp(u)
				for _, n := range f.Nodes[:2] {
					n.Faults().Down(true)
				}
				for range 20 { // probes come at growing intervals
					f.WantErr(f.TryLock(u, "k"), redlock.ErrNoQuorum)
					time.Sleep(100 * time.Millisecond)
				}
				for _, n := range f.Nodes[:2] {
					n.Faults().Down(false)
				}
				f.WantErr(find(u))
				f.MustLock(u, "k")
			})
		})
	}
}

// go-co-op/gocron #472, #710 (the parts about names): different names are different locks, and a
// prefix separates two applications.
func TestNamesAndPrefixesKeepLocksApart(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		one, two := f.User(redlock.Config{Prefix: "one:"}), f.User(redlock.Config{Prefix: "two:"})
		none := f.User(redlock.Config{})
		f.MustLock(one, "job")
		f.MustLock(two, "job")
		f.MustLock(none, "job")
		f.WantErr(f.TryLock(none, "one:job"), redlock.ErrHeld)
		f.WantErr(f.TryLock(f.User(redlock.Config{Prefix: "one:"}), "job"), redlock.ErrHeld)
		for _, key := range []string{"one:job", "two:job", "job"} {
			if _, there := f.Nodes[0].Get(key); !there {
				t.Errorf("no key %q", key)
			}
		}
	})
}
