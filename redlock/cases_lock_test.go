package redlock_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

// Regression tests for bugs that users of comparable libraries have reported. In these reports, two
// processes held a lock at once, or believed that they did. Each test cites its reports by
// repository and number.

// SPSCommerce/redlock-py 3: a sign error added the drift allowance to the validity.
func TestCaseValidityIsShortenedByElapsedAndDrift(t *testing.T) {
	t.Parallel()
	t.Run("TTL 1s, a round of 100ms", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			u := r.user(redlock.Config{TTL: time.Second})
			r.warmUp(u)
			delayReplies(100*time.Millisecond, r.nodes...)
			l := r.mustLock(u, "k", redlock.WithoutRenewal())
			if got, want := l.Remaining(), 888*time.Millisecond; got != want {
				t.Errorf("remaining %v, want 1s - 100ms - (1%% + 2ms) = %v", got, want)
			}
		})
	})
	t.Run("more drift or a slower round leaves less", func(t *testing.T) {
		t.Parallel()
		random := rand.New(rand.NewPCG(1, 2))
		for range 100 {
			ttl := 20*time.Millisecond + time.Duration(random.Int64N(int64(time.Minute)))
			took := time.Duration(random.Int64N(int64(ttl / 5)))
			drift := 0.001 + random.Float64()/10
			remaining := func(took time.Duration, drift float64) (left time.Duration) {
				inBubble(t, 3, func(r *fixture) {
					u := r.user(redlock.Config{TTL: ttl, NodeTimeout: ttl / 4, DriftFactor: drift})
					r.warmUp(u)
					delayReplies(took, r.nodes...)
					left = r.mustLock(u, "k", redlock.WithoutRenewal()).Remaining()
				})
				return left
			}
			left := remaining(took, drift)
			if left > ttl-took-time.Duration(float64(ttl)*drift) {
				t.Errorf("TTL %v, elapsed %v, drift %v: %v remaining", ttl, took, drift, left)
			}
			if more := remaining(took+ttl/100, drift); more >= left {
				t.Errorf("TTL %v: a slower round left %v, want less than %v", ttl, more, left)
			}
			if more := remaining(took, drift*1.5); more >= left {
				t.Errorf("TTL %v: more drift left %v, want less than %v", ttl, more, left)
			}
		}
	})
}

// go-redsync/redsync 72: the validity check waited for a slow node, and then returned true although
// the lock had expired meanwhile.
func TestCaseValidityIsCheckedOnReturn(t *testing.T) {
	t.Parallel()
	t.Run("an extend that ends after the validity is a loss", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(r *fixture) {
			u := r.user(redlock.Config{TTL: 300 * time.Millisecond})
			l := r.mustLock(u, "k", redlock.WithoutRenewal())
			time.Sleep(250 * time.Millisecond)
			delayReplies(60*time.Millisecond, r.nodes[:4]...)
			delayReplies(time.Second, r.nodes[4])
			r.wantErr(l.Extend(r.Context()), redlock.ErrLost)
			r.wantLost(l)
			time.Sleep(2 * time.Second)
			r.wantKeys("k", 0)
		})
	})
	t.Run("a validity check does not block", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(r *fixture) {
			u := r.user(redlock.Config{TTL: 300 * time.Millisecond})
			l := r.mustLock(u, "k", redlock.WithoutRenewal())
			time.Sleep(250 * time.Millisecond)
			delayReplies(time.Second, r.nodes...)
			began := time.Now()
			r.wantHeld(l)
			r.wantTook(began, 0, 0)
			time.Sleep(45 * time.Millisecond)
			r.wantLost(l)
		})
	})
	t.Run("a win after the validity fails, and its keys are released", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(r *fixture) {
			u := r.user(redlock.Config{TTL: 300 * time.Millisecond})
			r.warmUp(u)
			for _, n := range r.nodes {
				// The machine is suspended while the replies are in flight.
				n.OnExec(func(script string, _ []string) {
					if script == "acquire" {
						u.clock.stepWall(300 * time.Millisecond)
					}
				})
			}
			r.wantErr(r.tryLock(u, "k"), redlock.ErrNoQuorum)
			synctest.Wait()
			r.wantKeys("k", 0)
		})
	})
}

// samcook/RedLock.net 48 and 93: the renewal timer starved, another process took the lock, and the
// old holder's next renewal succeeded.
func TestCaseStarvedHolderSeesTheLoss(t *testing.T) {
	t.Parallel()
	t.Run("stopped for longer than the TTL", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(r *fixture) {
			var events eventRecorder
			a := r.user(redlock.Config{TTL: 300 * time.Millisecond, Observer: events.observer()})
			b := r.user(redlock.Config{TTL: 300 * time.Millisecond})
			l := r.mustLock(a, "k")
			// Simulate a paused process: none of its requests reach the nodes.
			a.cut(true, 0, 1, 2, 3, 4)
			frozen := time.Until(l.Until())
			time.Sleep(500 * time.Millisecond)
			lb := r.mustLock(b, "k")
			r.wantErr(lb.Unlock(r.Context()))
			a.cut(false, 0, 1, 2, 3, 4)
			if frozen > 300*time.Millisecond {
				t.Errorf("valid for %v, more than the TTL", frozen)
			}
			if err := l.Context().Err(); err == nil {
				t.Error("the context is still active after the pause")
			}
			r.wantLost(l)
			r.wantErr(l.Extend(r.Context()), redlock.ErrLost)
			time.Sleep(time.Second)
			r.wantKeys("k", 0)
			if n := len(events.losses()); n != 1 {
				t.Errorf("%d losses reported, want 1", n)
			}
		})
	})
	t.Run("suspended: the first check sees the loss before a timer fires", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(r *fixture) {
			a := r.user(redlock.Config{TTL: 300 * time.Millisecond})
			l := r.mustLock(a, "k")
			ctx := l.Context()
			a.clock.stepWall(500 * time.Millisecond)
			if err := ctx.Err(); err == nil {
				t.Error("Err: nil, want an ended context")
			}
			r.wantLost(l)
		})
	})
	t.Run("all keys flushed: lost within one renewal interval", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(r *fixture) {
			a := r.user(redlock.Config{TTL: 300 * time.Millisecond})
			l := r.mustLock(a, "k")
			for _, n := range r.nodes {
				n.Delete("k")
			}
			began := time.Now()
			<-l.Lost()
			r.wantTook(began, 0, 100*time.Millisecond)
			time.Sleep(time.Second)
			r.wantKeys("k", 0)
		})
	})
}

// sibson/redbeat 127: a lease was extended without an owner check.
func TestCaseExtendNeverTouchesAnotherClientsKey(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(r *fixture) {
		a := r.user(redlock.Config{})
		l := r.mustLock(a, "k", redlock.WithoutRenewal())
		for _, n := range r.nodes[:3] {
			n.Set("k", "ql1:B/1", 5*time.Second)
		}
		time.Sleep(time.Second)
		err := l.Extend(r.Context())
		r.wantErr(err, redlock.ErrLost)
		if round := r.roundError(err); round.Holder != "B" || round.Remaining != 4*time.Second {
			t.Errorf("got holder %q for %v, want B for 4s", round.Holder, round.Remaining)
		}
		r.wantLost(l)
		synctest.Wait()
		for i, n := range r.nodes[:3] {
			if text, _ := n.Get("k"); text != "ql1:B/1" || n.TTL("k") != 4*time.Second {
				t.Errorf("node %d: %q for %v, want B's for 4s", i, text, n.TTL("k"))
			}
		}
		r.wantKeys("k", 3)
	})
}

// rq/rq 1914, 1531: a process that only tried for a lock released it by name at shutdown.
func TestCaseCloseFreesOnlyWhatItHolds(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(r *fixture) {
		a, b := r.user(redlock.Config{}), r.user(redlock.Config{})
		l := r.mustLock(a, "k1")
		r.wantErr(r.tryLock(b, "k1"), redlock.ErrHeld)
		r.mustLock(b, "k2")
		r.wantKeys("k2", 5)
		if err := b.Close(); err != nil {
			t.Errorf("Close: %v", err)
		}
		r.wantKeys("k1", 5)
		r.wantKeys("k2", 0)
		r.wantHeld(l)
		r.wantErr(l.Extend(r.Context()))
	})
}

// redisson/redisson 656, 1292, 1175: if another client had the key on one node, acquisition spent
// its whole wait on that node, or unlock deleted the other client's key.
func TestCaseForeignKeysOnAMinorityAreLeftAlone(t *testing.T) {
	t.Parallel()
	positions := [][]int{{0}, {1}, {2}, {3}, {4}}
	for i := range 5 {
		for j := range i {
			positions = append(positions, []int{j, i})
		}
	}
	for _, rivals := range positions {
		t.Run(fmt.Sprint("other client on ", rivals), func(t *testing.T) {
			t.Parallel()
			inBubble(t, 5, func(r *fixture) {
				a := r.user(redlock.Config{TTL: 5 * time.Second})
				r.warmUp(a)
				delayReplies(3*time.Millisecond, r.nodes...)
				for _, i := range rivals {
					r.nodes[i].Set("k", "stranger", time.Hour)
					delayReplies(200*time.Millisecond, r.nodes[i])
				}
				began := time.Now()
				l, err := a.Lock(r.withTimeout(500*time.Millisecond), "k")
				if err != nil {
					t.Fatal(err)
				}
				r.wantTook(began, 0, 3*time.Millisecond)
				r.wantErr(l.Unlock(r.Context()))
				r.wantTook(began, 0, 6*time.Millisecond)
				time.Sleep(time.Second)
				r.wantKeys("k", len(rivals))
				for _, i := range rivals {
					text, _ := r.nodes[i].Get("k")
					if left := r.nodes[i].TTL("k"); text != "stranger" || left < 59*time.Minute {
						t.Errorf("node %d: %q for %v, want the other client's key for an hour", i, text, left)
					}
				}
			})
		})
	}
}

// redisson/redisson 2172, 624, 4033: unusual combinations of wait time and lease led to several
// holders, or to a lock that no client could get.
func TestCaseUnusualWaitAndTTL(t *testing.T) {
	t.Parallel()
	for _, wait := range []time.Duration{-time.Second, 0, 1, time.Second} {
		for _, ttl := range []time.Duration{time.Millisecond, 50 * time.Millisecond, 10 * time.Second} {
			for _, free := range []bool{true, false} {
				t.Run(fmt.Sprintf("wait=%v/ttl=%v/free=%v", wait, ttl, free), func(t *testing.T) {
					t.Parallel()
					inBubble(t, 3, func(r *fixture) { checkWaitAndTTL(r, wait, ttl, free) })
				})
			}
		}
	}
}

func checkWaitAndTTL(r *fixture, wait, ttl time.Duration, free bool) {
	if !free {
		r.mustLock(r.user(redlock.Config{}), "k")
	}
	var mu sync.Mutex
	holders, won := 0, 0
	var all sync.WaitGroup
	for range 20 {
		u := r.user(redlock.Config{})
		all.Go(func() {
			ctx, cancel := context.WithTimeout(r.Context(), wait)
			defer cancel()
			l, err := u.Lock(ctx, "k", redlock.WithTTL(ttl))
			switch {
			case ttl == time.Millisecond:
				r.wantErr(err, redlock.ErrInvalid)
				return
			case err != nil && wait <= 0:
				r.wantErr(err, context.DeadlineExceeded)
				return
			case err != nil && !free:
				// Within a nanosecond, the client may not have asked any node.
				if want := redlock.ErrHeld; wait > 1 {
					r.wantErr(err, want, context.DeadlineExceeded)
				}
				return
			case err != nil:
				return
			}
			mu.Lock()
			holders, won = holders+1, won+1
			if holders > 1 || !free {
				r.Errorf("%d holders, free: %v", holders, free)
			}
			mu.Unlock()
			time.Sleep(5 * time.Millisecond)
			mu.Lock()
			holders--
			mu.Unlock()
			r.wantErr(l.Unlock(r.Context()))
		})
	}
	all.Wait()
	if ttl > time.Millisecond && free && wait == time.Second && won != 20 {
		r.Errorf("%d of 20 contenders got the free lock within a second, want all", won)
	}
}

// TryLock is the zero-length wait: it makes one try, and wins a free lock.
func TestCaseNoWaitOnAFreeKeyWins(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		var events eventRecorder
		u := r.user(redlock.Config{Observer: events.observer()})
		r.mustLock(u, "k")
		if len(events.roundLog) != 1 {
			t.Errorf("%d rounds, want 1", len(events.roundLog))
		}
	})
}

// redis/redis-py 621: a function that should run only with the lock was run although the wait for
// the lock had timed out.
func TestCaseDoNeverRunsWithoutTheLock(t *testing.T) {
	t.Parallel()
	never := func(t *testing.T) func(context.Context, *redlock.Lock) error {
		return func(context.Context, *redlock.Lock) error {
			t.Error("the function was called")
			return nil
		}
	}
	t.Run("held by another client", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			r.mustLock(r.user(redlock.Config{}), "k")
			err := r.user(redlock.Config{}).Do(r.withTimeout(100*time.Millisecond), "k", never(t))
			r.wantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
		})
	})
	t.Run("all nodes down", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			for _, n := range r.nodes {
				n.Faults().Down(true)
			}
			err := r.user(redlock.Config{}).Do(r.withTimeout(100*time.Millisecond), "k", never(t))
			r.wantErr(err, redlock.ErrNoQuorum, context.DeadlineExceeded)
		})
	})
	t.Run("context already cancelled", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			ctx, cancel := context.WithCancel(r.Context())
			cancel()
			r.wantErr(r.user(redlock.Config{}).Do(ctx, "k", never(t)), context.Canceled)
			r.wantKeys("k", 0)
		})
	})
}

// valkey-io/valkey 2651: keys expire by the wall clock of the server, so a step forward ends all
// locks at once.
func TestCaseNodesWhoseClocksAreStepped(t *testing.T) {
	t.Parallel()
	t.Run("one node an hour ahead: still the only holder", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(r *fixture) {
			a, b := r.user(redlock.Config{TTL: time.Minute}), r.user(redlock.Config{TTL: time.Minute})
			l := r.mustLock(a, "k")
			r.nodes[3].StepClock(time.Hour)
			r.wantErr(r.tryLock(b, "k"), redlock.ErrHeld)
			time.Sleep(5 * time.Minute)
			r.wantHeld(l)
			r.wantErr(r.tryLock(b, "k"), redlock.ErrHeld)
		})
	})
	t.Run("a majority ahead: the holder notices at its next renewal", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(r *fixture) {
			a := r.user(redlock.Config{TTL: time.Minute})
			b := r.user(redlock.Config{TTL: time.Minute})
			l := r.mustLock(a, "k")
			for _, n := range r.nodes[:3] {
				n.StepClock(time.Hour)
			}
			began := time.Now()
			<-l.Lost()
			r.wantTook(began, 0, 20*time.Second)
			lb, err := b.Lock(r.withTimeout(10*time.Minute), "k")
			if err != nil {
				t.Fatal(err)
			}
			if lb.Token() <= l.Token() {
				t.Errorf("fencing token %d after %d, want a larger one", lb.Token(), l.Token())
			}
		})
	})
	t.Run("two nodes an hour behind: a crashed holder's keys there block no client", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(r *fixture) {
			a, b := r.user(redlock.Config{}), r.user(redlock.Config{})
			r.warmUp(a)
			r.warmUp(b)
			// Make the stepped nodes answer first, so that their replies are part of the verdict.
			delayReplies(time.Millisecond, r.nodes[3:]...)
			r.mustLock(a, "k")
			a.cut(true, 0, 1, 2, 3, 4) // simulates a crash
			for _, n := range r.nodes[:2] {
				n.StepClock(-time.Hour)
			}
			began := time.Now()
			if _, err := b.Lock(r.withTimeout(time.Minute), "k"); err != nil {
				t.Fatal(err)
			}
			r.wantTook(began, 9*time.Second, 10100*time.Millisecond)
		})
	})
}

// kubernetes/kubernetes 23731; cilium/cilium 42920; kubernetes/client-go 448: an old leader kept
// running, because its stop callback blocked or was never called. Also, a new process waited for a
// whole lease although the leader had died long before.
func TestCaseContextEndsBeforeAnotherClientCanWin(t *testing.T) {
	t.Parallel()
	t.Run("even if callbacks block", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(r *fixture) {
			a := r.user(redlock.Config{Observer: &redlock.Observer{
				Lost: func(redlock.Event) { time.Sleep(30 * time.Second) },
			}})
			b := r.user(redlock.Config{})
			first := r.mustLock(a, "lost before")
			l := r.mustLock(a, "k")
			ended := make(chan time.Time, 1)
			context.AfterFunc(l.Context(), func() { ended <- time.Now() })
			a.cut(true, 0, 1, 2)
			lb, err := b.Lock(r.withTimeout(time.Minute), "k")
			if err != nil {
				t.Fatal(err)
			}
			won := time.Now()
			if left := l.Remaining(); left > 0 {
				t.Errorf("%v remaining after the other client won", left)
			}
			synctest.Wait()
			select {
			case at := <-ended:
				if !at.Before(won) {
					t.Errorf("the context ended at %v, the other client won at %v", at, won)
				}
			default:
				t.Error("the other client has won, but the context is still active")
			}
			if lb.Token() <= l.Token() {
				t.Errorf("fencing token %d after %d, want a larger one", lb.Token(), l.Token())
			}
			r.wantLost(first)
			time.Sleep(2 * time.Minute)
		})
	})
	t.Run("a crashed holder's lock has expired: the first round wins", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(r *fixture) {
			a := r.user(redlock.Config{})
			r.mustLock(a, "k")
			a.cut(true, 0, 1, 2, 3, 4)
			time.Sleep(20 * time.Second)
			var events eventRecorder
			b := r.user(redlock.Config{Observer: events.observer()})
			r.mustLock(b, "k")
			if len(events.roundLog) != 1 {
				t.Errorf("%d rounds, want 1", len(events.roundLog))
			}
		})
	})
}

// go-redsync/redsync 186: a lock taken on a bare majority was lost when one more node failed.
func TestCaseLateNodesGetTheKey(t *testing.T) {
	t.Parallel()
	for a := range 5 {
		for b := range a {
			t.Run(fmt.Sprintf("without nodes %d and %d", b, a), func(t *testing.T) {
				t.Parallel()
				inBubble(t, 5, func(r *fixture) {
					u := r.user(redlock.Config{TTL: 3 * time.Second})
					r.warmUp(u)
					delayReplies(50*time.Millisecond, r.nodes[3:]...)
					l := r.mustLock(u, "k")
					time.Sleep(100 * time.Millisecond)
					r.wantKeys("k", 5)
					for _, i := range []int{a, b} {
						r.nodes[i].Faults().Down(true)
					}
					time.Sleep(time.Minute)
					r.wantHeld(l)
					r.wantErr(l.Extend(r.Context()))
				})
			})
		}
	}
	t.Run("the first renewal repairs a lost request", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(r *fixture) {
			u := r.user(redlock.Config{TTL: 3 * time.Second})
			r.warmUp(u)
			for _, n := range r.nodes[3:] {
				n.Faults().LoseRequests(fakenode.Next(1))
			}
			l := r.mustLock(u, "k")
			time.Sleep(1500 * time.Millisecond)
			r.wantKeys("k", 5)
			for _, n := range r.nodes[:2] {
				n.Faults().Down(true)
			}
			time.Sleep(time.Minute)
			r.wantHeld(l)
		})
	})
}

// leandromoreira/redlock-rb 36: a lock that had expired could be extended.
func TestCaseExpiredLocksCannotBeExtended(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		u := r.user(redlock.Config{TTL: 200 * time.Millisecond})
		l := r.mustLock(u, "k", redlock.WithoutRenewal())
		time.Sleep(300 * time.Millisecond)
		r.wantErr(l.Extend(r.Context()), redlock.ErrLost)
		time.Sleep(time.Second)
		r.wantKeys("k", 0)
	})
}
