package redlock_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestLockServesAProcessInOrder(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		l := f.MustLock(f.User(redlock.Config{}), "k")
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		var mu sync.Mutex
		var served, wanted []int
		var all sync.WaitGroup
		for i := range 20 {
			all.Go(func() {
				ctx := f.Context()
				if i%5 == 4 { // gives up while queued
					ctx = f.WithTimeout(time.Second)
				}
				l, err := u.Lock(ctx, "k")
				if i%5 == 4 {
					f.WantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
					return
				}
				if err != nil {
					t.Error(err)
					return
				}
				mu.Lock()
				served = append(served, i)
				mu.Unlock()
				f.WantErr(l.Unlock(ctx))
			})
			if i%5 != 4 {
				wanted = append(wanted, i)
			}
			synctest.Wait()
		}
		time.Sleep(2 * time.Second)
		f.WantErr(l.Unlock(f.Context()))
		all.Wait()
		if !slices.Equal(served, wanted) {
			t.Errorf("served %v, want %v", served, wanted)
		}
		if n := u.WaitQueues(); n != 0 {
			t.Errorf("%d wait queues are left, want none", n)
		}
	})
}

// The waiter that has waited longest is next, in whichever process it is.
func TestLockServesAllProcessesInOrder(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		fixture.DelayReplies(time.Millisecond, f.Nodes...)
		first := f.User(redlock.Config{})
		f.WarmUp(first)
		l := f.MustLock(first, "k")
		users := []*fixture.User{f.User(redlock.Config{}), f.User(redlock.Config{}),
			f.User(redlock.Config{})}
		for i, u := range users {
			f.WarmUp(u)
			u.Clock.StepWall(time.Duration(i-1) * time.Minute) // their clocks differ
			f.WarmUp(u)
		}
		var mu sync.Mutex
		var served []int
		var all sync.WaitGroup
		for i := range 12 {
			all.Go(func() {
				l, err := users[i*5%3].Lock(f.Context(), "k")
				if err != nil {
					t.Error(err)
					return
				}
				mu.Lock()
				served = append(served, i)
				mu.Unlock()
				time.Sleep(20 * time.Millisecond) // until this process's next waiter is queued
				f.WantErr(l.Unlock(f.Context()))
			})
			time.Sleep(50 * time.Millisecond)
		}
		f.WantErr(l.Unlock(f.Context()))
		all.Wait()
		if !slices.IsSorted(served) {
			t.Errorf("served %v, want arrival order", served)
		}
	})
}

// The first waiters in the queue are frozen, as on a hung machine, but their connections are alive.
// Each of them may delay only one handoff.
func TestFrozenWaitersAreDequeued(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		fixture.DelayReplies(time.Millisecond, f.Nodes...)
		first := f.User(redlock.Config{})
		f.WarmUp(first)
		l := f.MustLock(first, "k")
		ctx, cancel := context.WithCancel(f.Context())
		var frozen sync.WaitGroup
		for range 4 {
			u := f.User(redlock.Config{})
			f.WarmUp(u)
			frozen.Go(func() { _, _ = u.Lock(ctx, "k") })
			time.Sleep(50 * time.Millisecond)
			u.Cut(0, 1, 2, 3, 4)
		}
		var late time.Duration
		for range 12 {
			u := f.User(redlock.Config{})
			f.WarmUp(u)
			won := make(chan *redlock.Lock, 1)
			go func() {
				l, err := u.Lock(f.Context(), "k")
				f.WantErr(err)
				won <- l
			}()
			time.Sleep(50 * time.Millisecond)
			freed := time.Now()
			f.WantErr(l.Unlock(f.Context()))
			if l = <-won; l == nil {
				break
			}
			if took := time.Since(freed); took > 5*time.Millisecond {
				late += took
			}
		}
		if late > 4*50*time.Millisecond {
			t.Errorf("four frozen waiters cost %v in total", late)
		}
		f.WantErr(l.Unlock(f.Context()))
		cancel()
		frozen.Wait()
	})
}

// When a lock changes hands quickly, one waiter can mistake another for unresponsive and remove it
// from the queue. The removed waiter must rejoin the queue, and not sleep through later handoffs.
func TestDequeuedWaiterRejoinsTheQueue(t *testing.T) {
	t.Parallel()
	const replicas, rounds, limit = 10, 200, 500 * time.Millisecond
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		for i, n := range f.Nodes {
			n.Faults().DelayReplies(fakenode.Jitter(uint64(i), 100*time.Microsecond, 2*time.Millisecond))
		}
		var all sync.WaitGroup
		for range replicas {
			u := f.User(redlock.Config{})
			f.WarmUp(u)
			all.Go(func() {
				for range rounds {
					began := time.Now()
					l, err := u.Lock(f.Context(), "k")
					if err != nil {
						t.Error(err)
						return
					}
					if took := time.Since(began); took > limit {
						t.Errorf("waited for %v, want at most %v", took, limit)
					}
					time.Sleep(rand.N(2 * time.Millisecond))
					f.WantErr(l.Unlock(f.Context()))
					time.Sleep(rand.N(5 * time.Millisecond))
				}
			})
		}
		all.Wait()
	})
}

// The waiters that a release would notify have just given up.
func TestCancelledWaiterIsNotNotified(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		fixture.DelayReplies(time.Millisecond, f.Nodes...)
		first := f.User(redlock.Config{})
		f.WarmUp(first)
		l := f.MustLock(first, "k")
		ctx, cancel := context.WithCancel(f.Context())
		var all sync.WaitGroup
		var won []<-chan time.Time
		for i := range 6 {
			u := f.User(redlock.Config{})
			f.WarmUp(u)
			if i < 2 || i == 5 {
				all.Go(func() { _, _ = u.Lock(ctx, "k") })
			} else {
				won = append(won, f.LockInBackground(u, "k"))
			}
			time.Sleep(50 * time.Millisecond)
		}
		cancel()
		all.Wait()
		time.Sleep(10 * time.Millisecond)
		freed := time.Now()
		f.WantErr(l.Unlock(f.Context()))
		for _, one := range won {
			if took := (<-one).Sub(freed); took > 50*time.Millisecond {
				t.Errorf("won %v after the release, want soon", took)
			}
		}
	})
}

// All waiters that a release notifies are frozen. The other waiters find the free lock when their
// timers fire. The frozen head of the queue may cause this delay only once, not at every release.
func TestFrozenWaitersDelayOnlyOneHandoff(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		fixture.DelayReplies(time.Millisecond, f.Nodes...)
		first := f.User(redlock.Config{})
		f.WarmUp(first)
		l := f.MustLock(first, "k")
		ctx, cancel := context.WithCancel(f.Context())
		var frozen sync.WaitGroup
		var won []<-chan time.Time
		for i := range 6 {
			u := f.User(redlock.Config{})
			f.WarmUp(u)
			if i < 1 || i == 5 {
				frozen.Go(func() { _, _ = u.Lock(ctx, "k") })
				time.Sleep(50 * time.Millisecond)
				u.Cut(0, 1, 2, 3, 4)
			} else {
				won = append(won, f.LockInBackground(u, "k"))
				time.Sleep(50 * time.Millisecond)
			}
		}
		time.Sleep(6 * time.Second)
		freed := time.Now()
		f.WantErr(l.Unlock(f.Context()))
		var times []time.Time
		for _, one := range won {
			times = append(times, <-one)
		}
		slices.SortFunc(times, time.Time.Compare)
		if took := times[len(times)-1].Sub(times[0]); took > 50*time.Millisecond {
			t.Errorf("the first waiter won after %v, and the last %v later, want much sooner",
				times[0].Sub(freed), took)
		}
		cancel()
		frozen.Wait()
	})
}

// A waiter is notified of several releases, but loses each race. The last holder's keys then vanish
// without a notification, as with another library. The waiter must retry soon, even though it has
// waited for a long time.
func TestWaiterThatLostARaceRetriesSoon(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
		f.WarmUp(b)
		for _, link := range b.Links {
			link.Faults().DelayReplies(fakenode.Fixed(time.Millisecond)) // so that a wins each race
		}
		l := f.MustLock(a, "k")
		won := f.LockInBackground(b, "k")
		for range 5 {
			time.Sleep(50 * time.Millisecond)
			f.WantErr(l.Unlock(f.Context()))
			l = f.MustLock(a, "k")
		}
		time.Sleep(50 * time.Millisecond)
		for _, n := range f.Nodes {
			n.Delete("k")
		}
		freed := time.Now()
		if took := (<-won).Sub(freed); took > 1100*time.Millisecond {
			t.Errorf("it took %v, want a second", took)
		}
	})
}

// The nodes keep a queue only for some minutes. A client that still waits must ask again before
// that.
func TestALongWaitKeepsItsPlace(t *testing.T) {
	t.Parallel()
	long.Test(t)
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
		f.WarmUp(b)
		l := f.MustLock(a, "k")
		won := f.LockInBackground(b, "k")
		time.Sleep(5 * time.Hour)
		freed := time.Now()
		f.WantErr(l.Unlock(f.Context()))
		if took := (<-won).Sub(freed); took > time.Millisecond {
			t.Errorf("won %v after the release, want at once", took)
		}
	})
}

// A client that calls TryLock and Unlock in a loop bypasses the queue. It must not starve the
// waiters.
func TestWaitersAreNotStarvedByATryLockLoop(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		fixture.DelayReplies(time.Millisecond, f.Nodes...)
		// Varying delays split the votes and make the nodes' queues differ.
		for _, n := range f.Nodes {
			n.Faults().DelayRequests(func() time.Duration {
				return time.Millisecond + rand.N(time.Millisecond)
			})
		}
		greedy := f.User(redlock.Config{})
		f.WarmUp(greedy)
		for i := range 20 { // the order differs each time
			name := fmt.Sprint("k", i)
			ctx, cancel := context.WithTimeout(f.Context(), 15*time.Second)
			var all, tries sync.WaitGroup
			done := make(chan struct{})
			l := f.MustLock(greedy, name)
			frozen := f.User(redlock.Config{}) // first in the queue, but unresponsive
			f.WarmUp(frozen)
			all.Go(func() { _, _ = frozen.Lock(ctx, name) })
			time.Sleep(20 * time.Millisecond)
			frozen.Cut(0, 1, 2, 3, 4)
			var others sync.WaitGroup
			tries.Go(func() {
				time.Sleep(time.Second) // until the others are waiting
				f.WantErr(l.Unlock(f.Context()))
				for {
					select {
					case <-done:
						return
					default:
						if l, err := greedy.TryLock(f.Context(), name); err == nil {
							time.Sleep(30 * time.Millisecond)
							f.WantErr(l.Unlock(f.Context()))
						}
					}
				}
			})
			for range 2 {
				u := f.User(redlock.Config{})
				f.WarmUp(u)
				others.Go(func() {
					l, err := u.Lock(ctx, name)
					if err != nil {
						t.Errorf("%s: %v", name, err)
						return
					}
					f.WantErr(l.Unlock(f.Context()))
				})
			}
			others.Wait()
			close(done)
			tries.Wait()
			cancel()
			all.Wait()
		}
	})
}

// All clients ahead of a waiter in the queue are gone. The waiter must get the lock once their
// turns have passed.
func TestWaiterWinsWhenThoseAheadAreGone(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		fixture.DelayReplies(time.Millisecond, f.Nodes...)
		first := f.User(redlock.Config{})
		f.WarmUp(first)
		l := f.MustLock(first, "k")
		ctx, cancel := context.WithCancel(f.Context())
		var gone sync.WaitGroup
		for range 5 { // they subscribe, and are then cut off
			u := f.User(redlock.Config{})
			f.WarmUp(u)
			gone.Go(func() { _, _ = u.Lock(ctx, "k") })
			time.Sleep(100 * time.Millisecond)
			u.Cut(0, 1, 2, 3, 4)
		}
		b := f.User(redlock.Config{})
		f.WarmUp(b)
		won := f.LockInBackground(b, "k")
		time.Sleep(100 * time.Millisecond)
		freed := time.Now()
		f.WantErr(l.Unlock(f.Context()))
		if took := (<-won).Sub(freed); took > 100*time.Millisecond {
			t.Errorf("it took %v, want about five turns", took)
		}
		cancel()
		gone.Wait()
	})
}

// Other clients keep passing the lock among themselves, and release it without a notification, as
// redsync does.
func TestWaiterIsNotStarvedByUnannouncedReleases(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		won := make(chan error, 1)
		for turn, began := 0, time.Now(); ; turn++ {
			for _, n := range f.Nodes {
				if _, held := n.Get("k"); !held {
					n.Set("k", fmt.Sprint("a value of redsync's ", turn), 8*time.Second)
				}
			}
			if turn == 0 {
				go func() {
					_, err := u.Lock(f.WithTimeout(time.Minute), "k")
					won <- err
				}()
			}
			time.Sleep(40 * time.Millisecond) // held
			for _, n := range f.Nodes {
				if holder, _ := n.Get("k"); strings.HasPrefix(holder, "a value") {
					n.Delete("k")
				}
			}
			time.Sleep(10 * time.Millisecond) // free
			select {
			case err := <-won:
				f.WantErr(err)
				f.WantTook(began, 0, 15*time.Second)
				return
			default:
			}
		}
	})
}
