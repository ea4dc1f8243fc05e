package redlock_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

// Regression tests for bugs that users of comparable libraries have reported. In these reports, a
// lock was slow, stuck or needlessly lost.

// redisson/redisson #4456: an interrupted acquisition left its keys behind and kept renewing them.
func TestCaseCancelledAcquisitionLeavesNothing(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(3, 4))
	moments := []time.Duration{100 * time.Millisecond}
	for range 50 {
		moments = append(moments, time.Duration(random.Int64N(int64(200*time.Millisecond))))
	}
	for _, timeout := range []time.Duration{500 * time.Millisecond, 250 * time.Millisecond} {
		for _, moment := range moments {
			t.Run(fmt.Sprintf("NodeTimeout %v, cancelled after %v", timeout, moment), func(t *testing.T) {
				t.Parallel()
				inBubble(t, 5, func(f *fixture) { cancelHalfWay(f, timeout, moment) })
			})
		}
	}
}

// cancelHalfWay cancels the context after some nodes have set the key, but before their replies
// arrive. The replies take 400 ms, which may exceed NodeTimeout.
func cancelHalfWay(f *fixture, timeout, moment time.Duration) {
	u := f.user(redlock.Config{TTL: 2 * time.Second, NodeTimeout: timeout})
	f.warmUp(u)
	for i, n := range f.nodes {
		n.Faults().DelayRequests(fakenode.Fixed(time.Duration(i) * 20 * time.Millisecond))
	}
	delayReplies(400*time.Millisecond, f.nodes[2:]...)
	ctx, cancel := context.WithCancel(f.Context())
	time.AfterFunc(moment, cancel)
	began := time.Now()
	_, err := u.Lock(ctx, "k")
	f.wantErr(err, redlock.ErrNoQuorum, context.Canceled)
	f.wantTook(began, moment, moment)
	time.Sleep(500 * time.Millisecond)
	delayReplies(0, f.nodes...)
	time.Sleep(800 * time.Millisecond) // long before the TTL
	f.wantKeys("k", 0)
	if n := u.HeldLocks(); n != 0 {
		f.Errorf("the renewer tracks %d locks, want none", n)
	}
}

// redisson/redisson #3194, #3712: a lock was lost, and then the next lock of the same name in the
// same process was never renewed.
func TestCaseALockAfterALostOneIsRenewed(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(f *fixture) {
		var events eventRecorder
		a := f.user(redlock.Config{TTL: time.Second, Observer: events.observer()})
		b := f.user(redlock.Config{TTL: time.Second})
		first := f.mustLock(a, "k")
		a.cut(true, 0, 1, 2, 3, 4)
		<-first.Lost()
		a.cut(false, 0, 1, 2, 3, 4)
		second, err := a.Lock(f.withTimeout(10*time.Second), "k")
		if err != nil {
			t.Fatal(err)
		}
		otherErr := make(chan error, 1)
		go func() {
			_, err := b.Lock(f.withTimeout(4*time.Second), "k")
			otherErr <- err
		}()
		f.wantErr(<-otherErr, redlock.ErrHeld, context.DeadlineExceeded)
		f.wantHeld(second)
		if n := len(events.losses()); n != 1 {
			t.Errorf("%d losses reported, want 1", n)
		}
	})
}

// redisson/redisson #775; linagora/cozy-stack 4911: renewal stopped after one failure.
func TestCaseAFailedRenewalIsRetriedWhileTheValidityLasts(t *testing.T) {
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
			inBubble(t, 5, func(f *fixture) {
				var events eventRecorder
				u := f.user(redlock.Config{TTL: 3 * time.Second, Observer: events.observer()})
				l := f.mustLock(u, "k")
				time.Sleep(700 * time.Millisecond)
				for _, n := range f.nodes[:3] {
					set(n, true)
				}
				time.Sleep(700 * time.Millisecond)
				for _, n := range f.nodes[:3] {
					set(n, false)
				}
				time.Sleep(time.Minute)
				f.wantHeld(l)
				if n := len(events.losses()); n != 0 {
					t.Errorf("%d losses reported, want none", n)
				}
			})
		})
	}
}

// redis/rueidis #923: each renewal was timed from the last wake-up, so small delays added up.
func TestCaseLagOfRenewalsDoesNotAddUp(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(f *fixture) {
		const ttl, renewals = 3 * time.Second, 500
		var tried atomic.Int64
		u := f.user(redlock.Config{TTL: ttl, Observer: &redlock.Observer{
			Round: func(x redlock.Round) {
				if x.Op == "extend" {
					tried.Add(1)
				}
			}}})
		l := f.mustLock(u, "k")
		// Late answers delay each renewal a little. These delays must not add up.
		delayReplies(90*time.Millisecond, f.nodes...)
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
		f.wantHeld(l)
	})
}

// erpc/erpc #1113; redis/go-redis 2145, 2641: a client that ignores the context's deadline made
// calls last for many seconds when servers were frozen.
func TestCaseCallsAreBoundedWhateverTheClientsDo(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(f *fixture) {
		u := f.user(redlock.Config{})
		l := f.mustLock(u, "held")
		for _, n := range f.nodes[:3] {
			n.Faults().IgnoreDeadlines(time.Hour)
			n.Pause()
		}
		began := time.Now()
		_, err := u.TryLock(f.withTimeout(300*time.Millisecond), "k")
		f.wantErr(err, redlock.ErrNoQuorum)
		f.wantTook(began, 0, 300*time.Millisecond)
		began = time.Now()
		f.wantErr(l.Unlock(f.Context()), redlock.ErrNoQuorum)
		f.wantTook(began, 0, 500*time.Millisecond)
		for range 1000 {
			began = time.Now()
			f.wantErr(f.tryLock(u, "k"), redlock.ErrNoQuorum)
			f.wantTook(began, 0, 500*time.Millisecond)
		}
		began = time.Now()
		u.Close()
		f.wantTook(began, 0, time.Second)
		for _, n := range f.nodes {
			n.Resume()
		}
		time.Sleep(2 * time.Hour) // let the blocked calls return
	})
}

// miintto/redis-lock-py #3; redisson/redisson 5070: a lock was released after a waiter's try had
// failed but before the waiter had subscribed. The waiter then slept until its timeout.
func TestCaseAReleaseIsNeverMissed(t *testing.T) {
	t.Parallel()
	t.Run("between the refusal and the subscription", func(t *testing.T) {
		t.Parallel()
		for _, gap := range []time.Duration{0, 1, time.Microsecond, time.Millisecond,
			5 * time.Millisecond, 10 * time.Millisecond, 15 * time.Millisecond, 25 * time.Millisecond} {
			t.Run(fmt.Sprint("unlocked ", gap, " after it"), func(t *testing.T) {
				t.Parallel()
				inBubble(t, 5, func(f *fixture) {
					a, b := f.user(redlock.Config{TTL: 30 * time.Second}), f.user(redlock.Config{})
					f.warmUp(b)
					l := f.mustLock(a, "k")
					for _, link := range b.links {
						link.Faults().DelayRequests(fakenode.Fixed(10 * time.Millisecond))
					}
					var once sync.Once
					f.nodes[2].OnExecuted(func(x fakenode.Executed) {
						if x.Script == "acquire" && x.Reply[0] == '-' {
							once.Do(func() {
								go func() { time.Sleep(gap); f.wantErr(l.Unlock(context.Background())) }()
							})
						}
					})
					began := time.Now()
					if _, err := b.Lock(f.withTimeout(20*time.Second), "k"); err != nil {
						t.Fatal(err)
					}
					f.wantTook(began, 0, 100*time.Millisecond)
				})
			})
		}
	})
	t.Run("the subscriptions break before the release", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(f *fixture) {
			a, b := f.user(redlock.Config{TTL: 30 * time.Second}), f.user(redlock.Config{})
			l := f.mustLock(a, "k")
			won := make(chan time.Time)
			go func() {
				if _, err := b.Lock(f.Context(), "k"); err != nil {
					t.Error(err)
				}
				won <- time.Now()
			}()
			time.Sleep(100 * time.Millisecond)
			for _, n := range f.nodes {
				n.Faults().DelayRequests(fakenode.Fixed(20 * time.Millisecond)) // resubscribing takes time
				n.BreakListeners()
			}
			f.wantErr(l.Unlock(f.Context()))
			freed := time.Now()
			if took := (<-won).Sub(freed); took > 200*time.Millisecond {
				t.Errorf("the waiter won %v after the release", took)
			}
		})
	})
}

// redis/rueidis #602, #457; redisson/redisson 2575: waiters used a whole CPU, and subscriptions
// outlived their locks.
func TestCaseWaitersCostLittleAndLeaveNothing(t *testing.T) {
	t.Parallel()
	t.Run("fifty waiters share their requests", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(f *fixture) {
			a, b := f.user(redlock.Config{}), f.user(redlock.Config{})
			f.mustLock(a, "k", redlock.WithMaxHold(5*time.Second))
			f.warmUp(b)
			before := f.nodes[0].Count("acquire")
			var all sync.WaitGroup
			for range 50 {
				all.Go(func() {
					_, err := b.Lock(f.withTimeout(4*time.Second), "k")
					f.wantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
				})
			}
			all.Wait()
			synctest.Wait()
			if n := f.nodes[0].Count("acquire") - before; n > 10 {
				t.Errorf("node 0 was asked %d times in 4s, want at most 10", n)
			}
			if n := b.WaitQueues(); n != 0 {
				t.Errorf("%d wait queues are left, want none", n)
			}
		})
	})
	t.Run("a thousand names, half of them given up", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(f *fixture) {
			a, b := f.user(redlock.Config{}), f.user(redlock.Config{})
			f.warmUp(b)
			var all sync.WaitGroup
			for i := range 1000 {
				name := fmt.Sprint("k", i)
				l, err := a.TryLock(f.Context(), name)
				if err != nil {
					t.Fatal(err)
				}
				all.Go(func() {
					if i%2 == 0 {
						_, err := b.Lock(f.withTimeout(time.Second), name)
						f.wantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
						f.wantErr(l.Unlock(f.Context()))
						return
					}
					time.AfterFunc(500*time.Millisecond, func() { l.Unlock(context.Background()) })
					lb, err := b.Lock(f.Context(), name)
					if err != nil {
						t.Error(err)
						return
					}
					f.wantErr(lb.Unlock(f.Context()))
				})
			}
			all.Wait()
			time.Sleep(3 * time.Second) // subscriptions outlast their waiters by 2 s
			synctest.Wait()
			for i, n := range f.nodes {
				if left := n.Listeners(); len(left) != 2 { // one per client, for the health check
					t.Errorf("node %d: %d channels are subscribed, want 2", i, len(left))
				}
			}
			if n := b.WaitQueues(); n != 0 {
				t.Errorf("%d wait queues are left, want none", n)
			}
			if n := a.HeldLocks() + b.HeldLocks(); n != 0 {
				t.Errorf("the renewers track %d locks, want none", n)
			}
		})
	})
}

// zoolutions/sidekiq-unique-jobs #379, #861: a killed process left locks that never expired.
func TestCaseEveryKeyAlwaysHasAnExpiry(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		inBubble(t, 3, func(f *fixture) {
			random := rand.New(rand.NewPCG(seed, 5))
			a := f.user(redlock.Config{TTL: time.Second})
			f.warmUp(a)
			for i, n := range f.nodes {
				n.Faults().DelayRequests(fakenode.Jitter(seed+uint64(i), 0, 20*time.Millisecond))
				n.OnExecuted(func(x fakenode.Executed) {
					for _, key := range x.Node.Keys() {
						if key.TTL == fakenode.NoExpiry && key.Name != "ql:node" {
							t.Errorf("after %s: %q has no expiry", x.Script, key.Name)
						}
					}
				})
			}
			go func() {
				l, err := a.Lock(f.Context(), "k")
				if err != nil {
					return
				}
				_ = l.Extend(f.Context())
				time.Sleep(400 * time.Millisecond) // a renewal
				_ = l.Unlock(f.Context())
			}()
			time.Sleep(time.Duration(random.Int64N(int64(500 * time.Millisecond))))
			a.cut(true, 0, 1, 2) // simulates a crash
			b := f.user(redlock.Config{TTL: time.Second})
			began := time.Now()
			if _, err := b.Lock(f.withTimeout(10*time.Second), "k"); err != nil {
				t.Errorf("seed %d: %v", seed, err)
			}
			f.wantTook(began, 0, 1200*time.Millisecond)
			a.cut(false, 0, 1, 2)
		})
	}
}
