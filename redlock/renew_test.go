package redlock_test

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// This test is not parallel, because it counts the goroutines of the whole process.
func TestRenewalKeepsLocksWithoutGoroutines(t *testing.T) {
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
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
		if now := runtime.NumGoroutine(); now > before+1000 {
			t.Errorf("%d goroutines for 2000 locks", now-before)
		}
		if n := u.HeldLocks(); n != 2000 {
			t.Errorf("the renewer tracks %d locks, want 2000", n)
		}
		time.Sleep(time.Minute)
		for _, l := range locks {
			f.WantHeld(l)
			f.WantErr(l.Unlock(f.Context()))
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
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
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
				f.MustLock(f.User(c.cfg), "k", c.opts...)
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
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		l := f.MustLock(u, "k", redlock.WithoutRenewal())
		for range 5 {
			time.Sleep(9800 * time.Millisecond)
			f.WantHeld(l)
			f.WantErr(l.Extend(f.Context()))
			if left := l.Remaining(); left != 8398*time.Millisecond {
				t.Errorf("%v remaining after an extend, want the full 8.398s", left)
			}
		}
		began := time.Now()
		<-l.Lost()
		f.WantTook(began, 9898*time.Millisecond, redlock.DefaultTTL)
		f.WantLost(l)
	})
}

func TestWithoutRenewalTheKeysExpireWithTheirTTL(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		var events fixture.EventRecorder
		u := f.User(redlock.Config{Observer: events.Observer()})
		l := f.MustLock(u, "k", redlock.WithoutRenewal())
		before := events.Rounds()
		time.Sleep(9800 * time.Millisecond)
		f.WantHeld(l)
		if left, rounds := f.Nodes[0].TTL("k"), events.Rounds()-before; !fixture.Near(left,
			200*time.Millisecond) || rounds != 2 {
			f.Errorf("the key has %v left after %d rounds, want 200ms and 2", left, rounds)
		}
	})
}

func TestALockThatRunsOutBlamesNoHealthyNode(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := warmUser(f)
		fixture.DelayReplies(30*time.Millisecond, f.Nodes...)
		l := f.MustLock(u, "k", redlock.WithoutRenewal(), redlock.WithTTL(time.Second))
		<-l.Lost()
		if errs := f.RoundError(context.Cause(l.Context())).Errs; len(errs) > 0 {
			f.Errorf("got the errors %v, want none", errs)
		}
	})
}

// WithMaxHold ends the context before the keys expire, and reports that as a loss.
func TestMaxHoldEndsTheContextBeforeTheLock(t *testing.T) {
	t.Parallel()
	for _, hold := range []time.Duration{500 * time.Millisecond, 10 * time.Second, 25 * time.Second,
		time.Minute} {
		t.Run(hold.String(), func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				var events fixture.EventRecorder
				a := f.User(redlock.Config{Observer: events.Observer()})
				b := f.User(redlock.Config{})
				f.WarmUp(a)
				f.WarmUp(b)
				began := time.Now()
				l := f.MustLock(a, "k", redlock.WithMaxHold(hold))
				otherWon := make(chan time.Time, 1)
				go func() {
					if _, err := b.Lock(f.Context(), "k"); err != nil {
						t.Error(err)
					}
					otherWon <- time.Now()
				}()
				<-l.Context().Done()
				f.WantTook(began, hold*9/10-200*time.Millisecond, hold-2*time.Millisecond)
				f.WantLost(l)
				ended := time.Now()
				won := <-otherWon
				if !won.After(ended) || won.Sub(began) > hold+50*time.Millisecond {
					t.Errorf("the other client won %v after the start, want after %v and by %v",
						won.Sub(began), ended.Sub(began), hold)
				}
				synctest.Wait()
				if n := len(events.Losses()); n != 1 {
					t.Errorf("%d losses reported, want 1", n)
				}
				f.WantErr(l.Extend(f.Context()), redlock.ErrLost)
			})
		})
	}
}

// redisson/redisson #3194, #3712: a lock was lost, and then the next lock of the same name in the
// same process was never renewed.
func TestALockAfterALostOneIsRenewed(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		var events fixture.EventRecorder
		a := f.User(redlock.Config{TTL: time.Second, Observer: events.Observer()})
		b := f.User(redlock.Config{TTL: time.Second})
		first := f.MustLock(a, "k")
		a.Cut(0, 1, 2, 3, 4)
		<-first.Lost()
		a.Heal(0, 1, 2, 3, 4)
		second, err := a.Lock(f.WithTimeout(10*time.Second), "k")
		if err != nil {
			t.Fatal(err)
		}
		otherErr := make(chan error, 1)
		go func() {
			_, err := b.Lock(f.WithTimeout(4*time.Second), "k")
			otherErr <- err
		}()
		f.WantErr(<-otherErr, redlock.ErrHeld, context.DeadlineExceeded)
		f.WantHeld(second)
		if n := len(events.Losses()); n != 1 {
			t.Errorf("%d losses reported, want 1", n)
		}
	})
}

// redisson/redisson #775; linagora/cozy-stack 4911: renewal stopped after one failure.
func TestAFailedRenewalIsRetriedWhileTheValidityLasts(t *testing.T) {
	t.Parallel()
	for fault, set := range map[string]func(n *fakenode.Node, on bool){
		"connections refused": func(n *fakenode.Node, on bool) { n.Faults().Down(on) },
		"packets dropped":     func(n *fakenode.Node, on bool) { n.Faults().Partition(on) },
		"error replies": func(n *fakenode.Node, on bool) {
			n.Refuse(map[bool]string{true: "LOADING Redis is loading the dataset in memory"}[on])
		},
	} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 5, func(f *fixture.Fake) {
				var events fixture.EventRecorder
				u := f.User(redlock.Config{TTL: 3 * time.Second, Observer: events.Observer()})
				l := f.MustLock(u, "k")
				time.Sleep(700 * time.Millisecond)
				for _, n := range f.Nodes[:3] {
					set(n, true)
				}
				time.Sleep(700 * time.Millisecond)
				for _, n := range f.Nodes[:3] {
					set(n, false)
				}
				time.Sleep(time.Minute)
				f.WantHeld(l)
				if n := len(events.Losses()); n != 0 {
					t.Errorf("%d losses reported, want none", n)
				}
			})
		})
	}
}

// redis/rueidis #923: each renewal was timed from the last wake-up, so small delays added up.
func TestLagOfRenewalsDoesNotAddUp(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		const ttl, renewals = 3 * time.Second, 500
		var tried atomic.Int64
		u := f.User(redlock.Config{TTL: ttl, Observer: &redlock.Observer{
			Round: func(x redlock.Round) {
				if x.Op == "extend" {
					tried.Add(1)
				}
			}}})
		l := f.MustLock(u, "k")
		// Late answers delay each renewal a little. These delays must not add up.
		fixture.DelayReplies(90*time.Millisecond, f.Nodes...)
		began := time.Now()
		for time.Since(began) < renewals*ttl/3 {
			time.Sleep(ttl / 3)
			if left := l.Remaining(); left < ttl/2 {
				t.Fatalf("after %v: %v remaining, want enough for a retry", time.Since(began), left)
			}
		}
		if n := tried.Load(); n < renewals-2 || n > renewals+2 {
			t.Errorf("%d renewals, want about %d", n, renewals)
		}
		f.WantHeld(l)
	})
}

func TestNoRenewalStartsWithoutRenewalOrBesideAnother(t *testing.T) {
	t.Parallel()
	for want, opts := range [][]redlock.LockOption{{redlock.WithoutRenewal()}, nil} {
		fixture.InBubble(t, 1, func(f *fixture.Fake) {
			l := f.MustLock(f.User(redlock.Config{RenewEvery: time.Second}), "k", opts...)
			fixture.DelayReplies(100*time.Millisecond, f.Nodes...)
			time.Sleep(1050 * time.Millisecond)
			l.OnDue()
			time.Sleep(500 * time.Millisecond)
			if got := f.Nodes[0].Count("extend"); got != want {
				f.Errorf("got %d extends, want %d", got, want)
			}
		})
	}
}
