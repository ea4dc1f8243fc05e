package redlock_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// startWork starts a Do whose function needs this long to stop. The channel receives its error.
func startWork(
	u *user, name string, stopsIn time.Duration, opts ...redlock.LockOption,
) <-chan error {
	result := make(chan error, 1)
	go func() {
		result <- u.Do(context.Background(), name, func(ctx context.Context, _ *redlock.Lock) error {
			<-ctx.Done()
			time.Sleep(stopsIn)
			return nil
		}, opts...)
	}()
	time.Sleep(100 * time.Millisecond)
	return result
}

// wantWonAfter fails the test unless a rival won its lock d after began.
func (f *fixture) wantWonAfter(won <-chan time.Time, began time.Time, d time.Duration) {
	f.Helper()
	if got := (<-won).Sub(began); got < d || got > d+100*time.Millisecond {
		f.Errorf("the rival won after %v, want %v", got, d)
	}
}

func TestCloseKeepsTheKeysUntilTheWorkReturns(t *testing.T) {
	t.Parallel()
	for _, ttl := range []time.Duration{500 * time.Millisecond, redlock.DefaultTTL} {
		for _, stopsIn := range []time.Duration{0, 300 * time.Millisecond, time.Minute} {
			inBubble(t, 3, func(f *fixture) {
				a, b := f.warmUser(), f.warmUser()
				result := startWork(a, "k", stopsIn, redlock.WithTTL(ttl))
				won := f.lockInBackground(b, "k")
				time.Sleep(time.Second) // until the rival waits for a notification
				began := time.Now()
				f.wantErr(a.Close())
				f.wantTook(began, min(stopsIn, time.Second), min(stopsIn, time.Second)+time.Millisecond)
				f.wantWonAfter(won, began, stopsIn)
				f.wantErr(<-result, redlock.ErrClosed)
			})
		}
	}
}

func TestWorkThatClosesItsClientKeepsItsLocks(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		p := f.process(redlock.Config{})
		f.mustLock(&p.user, "plain")
		closeClient := func(context.Context, []*redlock.Lock) error {
			f.wantErr(p.Close())
			f.wantKeys("plain", 0)
			time.Sleep(time.Minute)
			f.wantKeys("c", 3)
			return nil
		}
		err := p.Do(f.Context(), "a", func(ctx context.Context, _ *redlock.Lock) error {
			return p.DoAll(ctx, []string{"b", "c"}, closeClient)
		})
		f.wantErr(err, redlock.ErrClosed)
		for _, name := range []string{"a", "b", "c"} {
			f.wantKeys(name, 0)
			if got := strings.Count(p.events.String(), "freed "+name); got != 1 {
				f.Errorf("Observer.Freed got %q %d times, want once", name, got)
			}
		}
		if want := `locks=3 names="[a b c]"`; !strings.Contains(p.log.String(), want) {
			f.Errorf("got the log %q, want %q", p.log, want)
		}
	})
}

func TestAnExitDuringWorkBlocksTheNameOnlyBriefly(t *testing.T) {
	t.Parallel()
	for _, outage := range []time.Duration{0, 3 * time.Second} {
		inBubble(t, 3, func(f *fixture) {
			u := f.user(redlock.Config{TTL: time.Hour})
			result := startWork(u, "k", time.Minute)
			won := f.lockInBackground(f.user(redlock.Config{TTL: time.Hour}), "k")
			time.Sleep(time.Minute) // the rival now asks only rarely
			if outage > 0 {
				u.cut(0, 1)
				time.AfterFunc(outage, func() { u.heal(0, 1) })
			}
			f.wantErr(u.Close())
			synctest.Wait()
			u.cut(0, 1, 2)
			exit := time.Now()
			if blocked := (<-won).Sub(exit); blocked > 2100*time.Millisecond {
				f.Errorf("the name was blocked for %v after the exit, want at most 2 s", blocked)
			}
			<-result
		})
	}
}

// closeDuringWork closes a client under n calls of Do, which go on until the test ends.
func (f *fixture) closeDuringWork(u *user, n int) {
	end := make(chan struct{})
	var calls sync.WaitGroup
	f.Cleanup(func() { close(end); calls.Wait() })
	for i := range n {
		calls.Go(func() {
			_ = u.Do(context.Background(), fmt.Sprint(i), func(context.Context, *redlock.Lock) error {
				<-end
				return nil
			})
		})
	}
	time.Sleep(100 * time.Millisecond)
	f.wantErr(u.Close())
}

func TestManyStoppingLocksGetALongerTTLAndFewerRenewals(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		u := f.warmUser()
		for i := range 50 { // Close releases these, so they do not count
			f.mustLock(u, fmt.Sprint("idle ", i))
		}
		f.closeDuringWork(u, 375)
		longest, shortest := time.Duration(0), time.Hour
		for range 40 {
			synctest.Sleep(50 * time.Millisecond)
			left := f.nodes[0].TTL("0")
			longest, shortest = max(longest, left), min(shortest, left)
		}
		if longest.Round(time.Second/5) != 3*time.Second ||
			shortest.Round(time.Second/5) != 2*time.Second {
			f.Errorf("the key had %v to %v left, want 2 s to 3 s", shortest, longest)
		}
	})
}

// Each outage begins just before a renewal. Up to 250 locks survive it too.
func TestMoreStoppingLocksSurviveTheSameOutage(t *testing.T) {
	t.Parallel()
	for _, locks := range []int{260, 330} {
		inBubble(t, 1, func(f *fixture) {
			node := f.nodes[0]
			f.closeDuringWork(f.warmUser(), locks)
			least, ttl := time.Hour, time.Duration(locks)*8*time.Millisecond
			for range 100 {
				synctest.Sleep(10 * time.Millisecond)
				least = min(least, node.TTL("0"))
			}
			for range 100 {
				if node.TTL("0") > least+10*time.Millisecond {
					synctest.Sleep(10 * time.Millisecond)
				}
			}
			node.Refuse("BUSY script", "extend")
			time.Sleep(1400 * time.Millisecond)
			node.Refuse("", "extend")
			synctest.Sleep(ttl / 8)
			if left := node.TTL("0"); left < time.Second {
				f.Errorf("%d locks: a key has %v left after the outage, want a renewal", locks, left)
			}
		})
	}
}

func TestAnOutageDuringCloseLeavesTheKeysToTheWork(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		a, b := f.warmUser(), f.warmUser()
		result := startWork(a, "k", time.Minute)
		won, began := f.lockInBackground(b, "k"), time.Now()
		a.cut(0)
		time.AfterFunc(4*time.Second, func() { a.heal(0) })
		f.wantErr(a.Close())
		f.wantWonAfter(won, began, time.Minute)
		<-result
	})
}

func TestStoppingWorkKeepsItsKeysIfARenewalIsLost(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		a, b := f.warmUser(), f.warmUser()
		startWork(a, "k", 15*time.Second)
		began := time.Now()
		f.wantErr(a.Close())
		time.Sleep(100 * time.Millisecond)
		a.cut(0)
		time.Sleep(300 * time.Millisecond)
		a.heal(0)
		f.wantWonAfter(f.lockInBackground(b, "k"), began, 15*time.Second)
	})
}

func TestCloseRepeatsAReleaseThatTheWorkHasGivenUp(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		a := f.warmUser()
		startWork(a, "k", 0)
		a.cut(0, 1, 2)
		time.AfterFunc(6*time.Second, func() { a.heal(0, 1, 2) })
		f.wantErr(a.Close())
		f.wantErr(f.tryLock(f.warmUser(), "k"))
	})
}

func TestStoppingWorkKeepsTheLimitsOfItsLock(t *testing.T) {
	t.Parallel()
	const limit = 5 * time.Second
	for _, opts := range [][]redlock.LockOption{
		{redlock.WithMaxHold(limit)},
		{redlock.WithTTL(limit), redlock.WithoutRenewal()},
	} {
		inBubble(t, 3, func(f *fixture) {
			a, b, began := f.warmUser(), f.warmUser(), time.Now()
			result := startWork(a, "k", time.Minute, opts...)
			won := f.lockInBackground(b, "k")
			f.wantErr(a.Close())
			f.wantWonAfter(won, began, limit)
			<-result
		})
	}
}

func TestAPlainLockStaysWhileCloseWaitsForOtherWork(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		a, b := f.warmUser(), f.warmUser()
		f.mustLock(a, "plain")
		result := startWork(a, "k", time.Minute)
		won, began := f.lockInBackground(b, "plain"), time.Now()
		f.wantErr(a.Shutdown(f.Context()))
		f.wantTook(began, 10*time.Second, 10*time.Second)
		f.wantWonAfter(won, began, time.Second)
		<-result
	})
}

func TestShutdownWaitsForWorkForHalfOfItsTime(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u := f.warmUser()
		result, began := startWork(u, "k", time.Minute), time.Now()
		f.wantErr(u.Shutdown(f.withTimeout(6 * time.Second)))
		f.wantTook(began, 3*time.Second, 3*time.Second)
		<-result
	})
}

func TestAShutdownThatIsCanceledLeavesTheKeysToTheWork(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u := f.warmUser()
		result := startWork(u, "k", time.Minute)
		ctx, cancel := context.WithCancel(f.Context())
		time.AfterFunc(2*time.Second, cancel)
		f.wantErr(u.Shutdown(ctx), redlock.ErrClosed, context.Canceled)
		time.Sleep(30 * time.Second)
		f.wantKeys("k", 3)
		<-result
		f.wantKeys("k", 0)
	})
}

// The bubble panics if a goroutine outlasts the Close at the end of the test.
func TestNoDoWaitsForCutNodesAfterTheLastClose(t *testing.T) {
	t.Parallel()
	for _, timeout := range []time.Duration{0, shortTimeout} {
		for stopsIn := time.Duration(0); stopsIn < 13*time.Second; stopsIn += 700 * time.Millisecond {
			t.Run(fmt.Sprint(timeout, " ", stopsIn), func(t *testing.T) {
				inBubble(t, 3, func(f *fixture) {
					u := f.user(redlock.Config{NodeTimeout: timeout})
					startWork(u, "k", stopsIn)
					u.cut(0, 1, 2)
					stopped := time.After(stopsIn + time.Millisecond)
					_ = u.Close()
					<-stopped
				})
			})
		}
	}
}

func TestALongDoAllWaitsForCutNodesOnlyOnceAfterClose(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		u := f.warmUser()
		var names []string
		for i := range 300 {
			names = append(names, fmt.Sprint(i))
		}
		var returned time.Time
		err := u.DoAll(f.Context(), names,
			func(ctx context.Context, _ []*redlock.Lock) error {
				u.cut(0)
				go u.Close()
				<-ctx.Done()
				time.Sleep(time.Millisecond)
				returned = time.Now()
				return nil
			})
		f.wantErr(err, redlock.ErrClosed)
		f.wantTook(returned, 0, 2*defaultTimeout)
	})
}

func TestCloseKeepsANameForItsMinHold(t *testing.T) {
	t.Parallel()
	const hold = 5 * time.Second
	minHold := redlock.WithMinHold(hold)
	for name, take := range map[string]func(*fixture, *user){
		"a plain lock": func(f *fixture, u *user) { f.mustLock(u, "k", minHold) },
		"in Do":        func(_ *fixture, u *user) { startWork(u, "k", 0, minHold) },
		"in a slow Do": func(_ *fixture, u *user) { startWork(u, "k", 3*time.Second, minHold) },
		"beside a Do": func(f *fixture, u *user) {
			f.mustLock(u, "k", minHold)
			startWork(u, "other", 3*time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, 3, func(f *fixture) {
				a, b, began := f.warmUser(), f.warmUser(), time.Now()
				take(f, a)
				won := f.lockInBackground(b, "k")
				f.wantErr(a.Close())
				f.wantWonAfter(won, began, hold)
			})
		})
	}
}

func TestCloseIgnoresTheMinHoldOfADoAllThatIsStillWaiting(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		a, b := f.warmUser(), f.warmUser()
		f.mustLock(b, "second")
		nothing := func(context.Context, []*redlock.Lock) error { return nil }
		go a.DoAll(f.Context(), []string{"first", "second"}, nothing, redlock.WithMinHold(time.Second))
		synctest.Wait()
		f.wantErr(a.Close())
		f.wantKeys("first", 0)
	})
}
