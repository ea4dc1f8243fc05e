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

// redisson/redisson 4456: an interrupted acquisition left its keys behind and kept renewing them.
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
				inBubble(t, 5, func(r *fixture) { cancelHalfWay(r, timeout, moment) })
			})
		}
	}
}

// cancelHalfWay cancels the context after some nodes have set the key, but before their replies
// arrive. The replies take 400 ms, which may exceed NodeTimeout.
func cancelHalfWay(r *fixture, timeout, moment time.Duration) {
	u := r.user(redlock.Config{TTL: 2 * time.Second, NodeTimeout: timeout})
	r.warmUp(u)
	for i, n := range r.nodes {
		n.Faults().DelayRequests(fakenode.Fixed(time.Duration(i) * 20 * time.Millisecond))
	}
	delayReplies(400*time.Millisecond, r.nodes[2:]...)
	ctx, cancel := context.WithCancel(r.Context())
	time.AfterFunc(moment, cancel)
	began := time.Now()
	_, err := u.Lock(ctx, "k")
	r.wantErr(err, redlock.ErrNoQuorum, context.Canceled)
	r.wantTook(began, moment, moment)
	time.Sleep(500 * time.Millisecond)
	delayReplies(0, r.nodes...)
	time.Sleep(800 * time.Millisecond) // long before the TTL
	r.wantKeys("k", 0)
	if n := u.HeldLocks(); n != 0 {
		r.Errorf("the renewer tracks %d locks, want none", n)
	}
}

// redisson/redisson 3194, 3712: a lock was lost, and then the next lock of the same name in the
// same process was never renewed.
func TestCaseALockAfterALostOneIsRenewed(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(r *fixture) {
		var events eventRecorder
		a := r.user(redlock.Config{TTL: time.Second, Observer: events.observer()})
		b := r.user(redlock.Config{TTL: time.Second})
		first := r.mustLock(a, "k")
		a.cut(true, 0, 1, 2, 3, 4)
		<-first.Lost()
		a.cut(false, 0, 1, 2, 3, 4)
		second, err := a.Lock(r.withTimeout(10*time.Second), "k")
		if err != nil {
			t.Fatal(err)
		}
		rival := make(chan error, 1)
		go func() {
			_, err := b.Lock(r.withTimeout(4*time.Second), "k")
			rival <- err
		}()
		r.wantErr(<-rival, redlock.ErrHeld, context.DeadlineExceeded)
		r.wantHeld(second)
		if n := len(events.losses()); n != 1 {
			t.Errorf("%d losses reported, want 1", n)
		}
	})
}

// redisson/redisson 775; linagora/cozy-stack 4911: renewal stopped after one failure.
func TestCaseAFailedRenewalIsRetriedWhileTheValidityLasts(t *testing.T) {
	t.Parallel()
	for fault, set := range map[string]func(n *fakenode.Node, on bool){
		"connections refused": func(n *fakenode.Node, on bool) { n.Faults().Down(on) },
		"packets dropped":     func(n *fakenode.Node, on bool) { n.Faults().Partition(on) },
		"error replies": func(n *fakenode.Node, on bool) {
			n.Refuse(map[bool]string{true: "LOADING Redis is loading the dataset in memory"}[on])
		},
	} {
		t.Run(fault+", then healed", func(t *testing.T) {
			t.Parallel()
			inBubble(t, 5, func(r *fixture) {
				var events eventRecorder
				u := r.user(redlock.Config{TTL: 3 * time.Second, Observer: events.observer()})
				l := r.mustLock(u, "k")
				time.Sleep(700 * time.Millisecond)
				for _, n := range r.nodes[:3] {
					set(n, true)
				}
				time.Sleep(700 * time.Millisecond)
				for _, n := range r.nodes[:3] {
					set(n, false)
				}
				time.Sleep(time.Minute)
				r.wantHeld(l)
				if n := len(events.losses()); n != 0 {
					t.Errorf("%d losses reported, want none", n)
				}
			})
		})
		t.Run(fault+" permanently", func(t *testing.T) {
			t.Parallel()
			inBubble(t, 5, func(r *fixture) {
				var events eventRecorder
				u := r.user(redlock.Config{TTL: 3 * time.Second, Observer: events.observer()})
				l := r.mustLock(u, "k")
				for _, n := range r.nodes[:3] {
					set(n, true)
				}
				ends := l.Until()
				<-l.Lost()
				if now := time.Now(); now.After(ends) {
					t.Errorf("lost at %v, after the deadline at %v", now, ends)
				}
				time.Sleep(time.Minute)
				if n := len(events.losses()); n != 1 {
					t.Errorf("%d losses reported, want 1", n)
				}
			})
		})
	}
}

// redis/rueidis 923: each renewal was timed from the last wake-up, so small delays added up.
func TestCaseLagOfRenewalsDoesNotAddUp(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(r *fixture) {
		const ttl, renewals = 3 * time.Second, 500
		var tried atomic.Int64
		u := r.user(redlock.Config{TTL: ttl, Observer: &redlock.Observer{
			Round: func(x redlock.Round) {
				if x.Op == "extend" {
					tried.Add(1)
				}
			}}})
		l := r.mustLock(u, "k")
		// Late answers delay each renewal a little. These delays must not add up.
		delayReplies(90*time.Millisecond, r.nodes...)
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
		r.wantHeld(l)
	})
}

// kalbasit/ncps 913; blnkfinance/blnk 355: Unlock used the request's context. If that context was
// cancelled, the lock stayed until its TTL expired.
func TestCaseUnlockWorksWithACancelledContext(t *testing.T) {
	t.Parallel()
	for _, hanging := range []int{0, 1, 2} {
		t.Run(fmt.Sprint(hanging, " nodes hang"), func(t *testing.T) {
			t.Parallel()
			inBubble(t, 5, func(r *fixture) {
				u := r.user(redlock.Config{})
				ctx, cancel := context.WithCancel(r.Context())
				l, err := u.Lock(ctx, "k")
				if err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				for _, n := range r.nodes[:hanging] {
					n.Pause()
				}
				cancel()
				began := time.Now()
				r.wantErr(l.Unlock(ctx))
				r.wantTook(began, 0, 250*time.Millisecond)
				synctest.Wait()
				r.wantKeys("k", hanging)
				for _, n := range r.nodes[:hanging] {
					n.Resume()
				}
				time.Sleep(2 * time.Second)
				r.wantKeys("k", 0)
			})
		})
	}
	t.Run("a majority hangs: bounded, and repeatable", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(r *fixture) {
			u := r.user(redlock.Config{})
			l := r.mustLock(u, "k")
			for _, n := range r.nodes[:3] {
				n.Pause()
			}
			ctx, cancel := context.WithCancel(r.Context())
			cancel()
			began := time.Now()
			r.wantErr(l.Unlock(ctx), redlock.ErrNoQuorum)
			r.wantTook(began, 0, 500*time.Millisecond)
			for _, n := range r.nodes[:3] {
				n.Resume()
			}
			time.Sleep(time.Second)
			r.wantErr(l.Unlock(ctx))
			r.wantKeys("k", 0)
		})
	})
}

// leandromoreira/redlock-rb 60, 129; mike-marcacci/node-redlock 262; redisson/redisson 1636;
// go-redsync/redsync 140: with a minority down, acquire failed or became slow, and unlock waited
// for the dead nodes.
func TestCaseADeadMinorityCostsNothing(t *testing.T) {
	t.Parallel()
	faults := map[string]func(*fakenode.Node){
		"refuses":             func(n *fakenode.Node) { n.Faults().Down(true) },
		"drops packets":       func(n *fakenode.Node) { n.Faults().Partition(true) },
		"is frozen":           func(n *fakenode.Node) { n.Pause() },
		"replies with errors": func(n *fakenode.Node) { n.Refuse("MISCONF Redis is configured to save RDB") },
	}
	for name, fault := range faults {
		for nodes, dead := range map[int]int{3: 1, 5: 2} {
			t.Run(fmt.Sprintf("%d of %d %s", dead, nodes, name), func(t *testing.T) {
				t.Parallel()
				inBubble(t, nodes, func(r *fixture) {
					u := r.user(redlock.Config{})
					r.warmUp(u)
					for _, n := range r.nodes[:dead] {
						fault(n)
					}
					delayReplies(2*time.Millisecond, r.nodes...)
					for range 100 {
						began := time.Now()
						l := r.mustLock(u, "k")
						r.wantErr(l.Unlock(r.Context()))
						r.wantTook(began, 0, 4*time.Millisecond)
						time.Sleep(time.Millisecond)
					}
				})
			})
		}
	}
}

// erpc/erpc 1113; redis/go-redis 2145, 2641: a client that ignores the context's deadline made
// calls last for many seconds when servers were frozen.
func TestCaseCallsAreBoundedWhateverTheClientsDo(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(r *fixture) {
		u := r.user(redlock.Config{})
		l := r.mustLock(u, "held")
		for _, n := range r.nodes[:3] {
			n.Faults().IgnoreDeadlines(time.Hour)
			n.Pause()
		}
		began := time.Now()
		_, err := u.TryLock(r.withTimeout(300*time.Millisecond), "k")
		r.wantErr(err, redlock.ErrNoQuorum)
		r.wantTook(began, 0, 300*time.Millisecond)
		began = time.Now()
		r.wantErr(l.Unlock(r.Context()), redlock.ErrNoQuorum)
		r.wantTook(began, 0, 500*time.Millisecond)
		for range 1000 {
			began = time.Now()
			r.wantErr(r.tryLock(u, "k"), redlock.ErrNoQuorum)
			r.wantTook(began, 0, 500*time.Millisecond)
		}
		began = time.Now()
		u.Close()
		r.wantTook(began, 0, time.Second)
		for _, n := range r.nodes {
			n.Resume()
		}
		time.Sleep(2 * time.Hour) // let the blocked calls return
	})
}

// miintto/redis-lock-py 3; redisson/redisson 5070: a lock was released after a waiter's try had
// failed but before the waiter had subscribed. The waiter then slept until its timeout.
func TestCaseAReleaseIsNeverMissed(t *testing.T) {
	t.Parallel()
	t.Run("between the refusal and the subscription", func(t *testing.T) {
		t.Parallel()
		for _, gap := range []time.Duration{0, 1, time.Microsecond, time.Millisecond,
			5 * time.Millisecond, 10 * time.Millisecond, 15 * time.Millisecond, 25 * time.Millisecond} {
			t.Run(fmt.Sprint("unlocked ", gap, " after it"), func(t *testing.T) {
				t.Parallel()
				inBubble(t, 5, func(r *fixture) {
					a, b := r.user(redlock.Config{TTL: 30 * time.Second}), r.user(redlock.Config{})
					r.warmUp(b)
					l := r.mustLock(a, "k")
					for _, link := range b.links {
						link.Faults().DelayRequests(fakenode.Fixed(10 * time.Millisecond))
					}
					var once sync.Once
					r.nodes[2].OnExecuted(func(x fakenode.Executed) {
						if x.Script == "acquire" && x.Reply[0] == '-' {
							once.Do(func() {
								go func() { time.Sleep(gap); r.wantErr(l.Unlock(context.Background())) }()
							})
						}
					})
					began := time.Now()
					if _, err := b.Lock(r.withTimeout(20*time.Second), "k"); err != nil {
						t.Fatal(err)
					}
					r.wantTook(began, 0, 100*time.Millisecond)
				})
			})
		}
	})
	t.Run("the subscriptions break before the release", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(r *fixture) {
			a, b := r.user(redlock.Config{TTL: 30 * time.Second}), r.user(redlock.Config{})
			l := r.mustLock(a, "k")
			won := make(chan time.Time)
			go func() {
				if _, err := b.Lock(r.Context(), "k"); err != nil {
					t.Error(err)
				}
				won <- time.Now()
			}()
			time.Sleep(100 * time.Millisecond)
			for _, n := range r.nodes {
				n.Faults().DelayRequests(fakenode.Fixed(20 * time.Millisecond)) // resubscribing takes time
				n.BreakListeners()
			}
			r.wantErr(l.Unlock(r.Context()))
			freed := time.Now()
			if took := (<-won).Sub(freed); took > 200*time.Millisecond {
				t.Errorf("the waiter won %v after the release", took)
			}
		})
	})
	t.Run("published by a bare majority", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(r *fixture) {
			a, b := r.user(redlock.Config{TTL: 30 * time.Second}), r.user(redlock.Config{})
			r.warmUp(b)
			l := r.mustLock(a, "k")
			for _, n := range r.nodes[3:] {
				n.Faults().LosePublished(fakenode.Always)
			}
			won := make(chan time.Time)
			go func() {
				if _, err := b.Lock(r.Context(), "k"); err != nil {
					t.Error(err)
				}
				won <- time.Now()
			}()
			time.Sleep(100 * time.Millisecond)
			r.wantErr(l.Unlock(r.Context()))
			freed := time.Now()
			if took := (<-won).Sub(freed); took > 50*time.Millisecond {
				t.Errorf("the waiter won %v after the release", took)
			}
		})
	})
	t.Run("no message arrives at all", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(r *fixture) {
			a, b := r.user(redlock.Config{TTL: 30 * time.Second}), r.user(redlock.Config{})
			l := r.mustLock(a, "k")
			for _, n := range r.nodes {
				n.Faults().LosePublished(fakenode.Always)
			}
			time.AfterFunc(100*time.Millisecond, func() { r.wantErr(l.Unlock(context.Background())) })
			began := time.Now()
			if _, err := b.Lock(r.Context(), "k"); err != nil {
				t.Fatal(err)
			}
			r.wantTook(began, 0, 1100*time.Millisecond) // the slow poll
		})
	})
}

// redis/rueidis 602, 457; redisson/redisson 2575: waiters used a whole CPU, and subscriptions
// outlived their locks.
func TestCaseWaitersCostLittleAndLeaveNothing(t *testing.T) {
	t.Parallel()
	t.Run("fifty waiters share their requests", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(r *fixture) {
			a, b := r.user(redlock.Config{}), r.user(redlock.Config{})
			r.mustLock(a, "k", redlock.WithMaxHold(5*time.Second))
			r.warmUp(b)
			before := r.nodes[0].Count("acquire")
			var all sync.WaitGroup
			for range 50 {
				all.Go(func() {
					_, err := b.Lock(r.withTimeout(4*time.Second), "k")
					r.wantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
				})
			}
			all.Wait()
			synctest.Wait()
			if n := r.nodes[0].Count("acquire") - before; n > 10 {
				t.Errorf("node 0 was asked %d times in 4s, want at most 10", n)
			}
			if n := b.WaitQueues(); n != 0 {
				t.Errorf("%d wait queues are left, want none", n)
			}
		})
	})
	t.Run("a thousand names, half of them given up", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			a, b := r.user(redlock.Config{}), r.user(redlock.Config{})
			r.warmUp(b)
			var all sync.WaitGroup
			for i := range 1000 {
				name := fmt.Sprint("k", i)
				l, err := a.TryLock(r.Context(), name)
				if err != nil {
					t.Fatal(err)
				}
				all.Go(func() {
					if i%2 == 0 {
						_, err := b.Lock(r.withTimeout(time.Second), name)
						r.wantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
						r.wantErr(l.Unlock(r.Context()))
						return
					}
					time.AfterFunc(500*time.Millisecond, func() { l.Unlock(context.Background()) })
					lb, err := b.Lock(r.Context(), name)
					if err != nil {
						t.Error(err)
						return
					}
					r.wantErr(lb.Unlock(r.Context()))
				})
			}
			all.Wait()
			time.Sleep(3 * time.Second) // subscriptions outlast their waiters by 2 s
			synctest.Wait()
			for i, n := range r.nodes {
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

// zoolutions/sidekiq-unique-jobs 379, 861: a killed process left locks that never expired.
func TestCaseEveryKeyAlwaysHasAnExpiry(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		inBubble(t, 3, func(r *fixture) {
			random := rand.New(rand.NewPCG(seed, 5))
			a := r.user(redlock.Config{TTL: time.Second})
			r.warmUp(a)
			for i, n := range r.nodes {
				n.Faults().DelayRequests(fakenode.Jitter(seed+uint64(i), 0, 20*time.Millisecond))
				n.OnExecuted(func(x fakenode.Executed) {
					for _, key := range x.Node.Keys() {
						if key.Left == fakenode.NoEnd && key.Name != "ql:node" {
							t.Errorf("after %s: %q has no expiry", x.Script, key.Name)
						}
					}
				})
			}
			go func() {
				l, err := a.Lock(r.Context(), "k")
				if err != nil {
					return
				}
				_ = l.Extend(r.Context())
				time.Sleep(400 * time.Millisecond) // a renewal
				_ = l.Unlock(r.Context())
			}()
			time.Sleep(time.Duration(random.Int64N(int64(500 * time.Millisecond))))
			a.cut(true, 0, 1, 2) // simulates a crash
			b := r.user(redlock.Config{TTL: time.Second})
			began := time.Now()
			if _, err := b.Lock(r.withTimeout(10*time.Second), "k"); err != nil {
				t.Errorf("seed %d: %v", seed, err)
			}
			r.wantTook(began, 0, 1200*time.Millisecond)
			a.cut(false, 0, 1, 2)
		})
	}
}
