package redlock_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// startWork starts a Do whose function needs this long to stop. The channel receives its error.
func startWork(
	u *fixture.User, name string, stopsIn time.Duration, opts ...redlock.LockOption,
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
func wantWonAfter(f *fixture.Fake, won <-chan time.Time, began time.Time, d time.Duration) {
	f.Helper()
	if got := (<-won).Sub(began); got < d || got > d+100*time.Millisecond {
		f.Errorf("the rival won after %v, want %v", got, d)
	}
}

func TestCloseKeepsTheKeysUntilTheWorkReturns(t *testing.T) {
	t.Parallel()
	for _, ttl := range []time.Duration{500 * time.Millisecond, redlock.DefaultTTL} {
		for _, stopsIn := range []time.Duration{0, 300 * time.Millisecond, time.Minute} {
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				a, b := warmUser(f), warmUser(f)
				result := startWork(a, "k", stopsIn, redlock.WithTTL(ttl))
				won := f.LockInBackground(b, "k")
				time.Sleep(time.Second) // until the rival waits for a notification
				began := time.Now()
				f.WantErr(a.Close())
				f.WantTook(began, min(stopsIn, time.Second), min(stopsIn, time.Second)+time.Millisecond)
				wantWonAfter(f, won, began, stopsIn)
				f.WantErr(<-result, redlock.ErrClosed)
			})
		}
	}
}

func TestWorkThatClosesItsClientKeepsItsLocks(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		p := f.Process(redlock.Config{})
		f.MustLock(&p.User, "plain")
		closeClient := func(context.Context, []*redlock.Lock) error {
			f.WantErr(p.Close())
			f.WantKeys("plain", 0)
			time.Sleep(time.Minute)
			f.WantKeys("c", 3)
			return nil
		}
		err := p.Do(f.Context(), "a", func(ctx context.Context, _ *redlock.Lock) error {
			return p.DoAll(ctx, []string{"b", "c"}, closeClient)
		})
		f.WantErr(err, redlock.ErrClosed)
		for _, name := range []string{"a", "b", "c"} {
			f.WantKeys(name, 0)
			if got := strings.Count(p.Events.String(), "freed "+name); got != 1 {
				f.Errorf("Observer.Freed got %q %d times, want once", name, got)
			}
		}
		if want := `locks=3 names="[a b c]"`; !strings.Contains(p.Log.String(), want) {
			f.Errorf("got the log %q, want %q", p.Log, want)
		}
	})
}

func TestAnExitDuringWorkBlocksTheNameOnlyBriefly(t *testing.T) {
	t.Parallel()
	for _, outage := range []time.Duration{0, 3 * time.Second} {
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			u := f.User(redlock.Config{TTL: time.Hour})
			result := startWork(u, "k", time.Minute)
			won := f.LockInBackground(f.User(redlock.Config{TTL: time.Hour}), "k")
			time.Sleep(time.Minute) // the rival now asks only rarely
			if outage > 0 {
				u.Cut(0, 1)
				time.AfterFunc(outage, func() { u.Heal(0, 1) })
			}
			f.WantErr(u.Close())
			synctest.Wait()
			u.Cut(0, 1, 2)
			exit := time.Now()
			if blocked := (<-won).Sub(exit); blocked > 2100*time.Millisecond {
				f.Errorf("the name was blocked for %v after the exit, want at most 2 s", blocked)
			}
			<-result
		})
	}
}

// closeDuringWork closes a client under n calls of Do, which go on until the test ends.
func closeDuringWork(f *fixture.Fake, u *fixture.User, n int, opts ...redlock.LockOption) {
	end := make(chan struct{})
	var calls sync.WaitGroup
	f.Cleanup(func() { close(end); calls.Wait() })
	for i := range n {
		calls.Go(func() {
			_ = u.Do(context.Background(), fmt.Sprint(i), func(context.Context, *redlock.Lock) error {
				<-end
				return nil
			}, opts...)
		})
	}
	time.Sleep(100 * time.Millisecond)
	f.WantErr(u.Close())
}

func TestManyStoppingLocksGetALongerTTLAndFewerRenewals(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		u := warmUser(f)
		for i := range 50 { // Close releases these, so they do not count
			f.MustLock(u, fmt.Sprint("idle ", i))
		}
		closeDuringWork(f, u, 375)
		longest, shortest := time.Duration(0), time.Hour
		for range 40 {
			synctest.Sleep(50 * time.Millisecond)
			left := f.Nodes[0].TTL("0")
			longest, shortest = max(longest, left), min(shortest, left)
		}
		if longest.Round(time.Second/5) != 3*time.Second ||
			shortest.Round(time.Second/5) != 2*time.Second {
			f.Errorf("the key had %v to %v left, want 2 s to 3 s", shortest, longest)
		}
	})
}

// sleepUntilRenewalIsDue returns just before a renewal of the first lock of closeDuringWork.
func sleepUntilRenewalIsDue(f *fixture.Fake) {
	node, least := f.Nodes[0], time.Hour
	for range 100 {
		synctest.Sleep(10 * time.Millisecond)
		least = min(least, node.TTL("0"))
	}
	for range 100 {
		if node.TTL("0") > least+10*time.Millisecond {
			synctest.Sleep(10 * time.Millisecond)
		}
	}
}

// Each outage begins just before a renewal. Up to 250 locks survive it too.
func TestMoreStoppingLocksSurviveTheSameOutage(t *testing.T) {
	t.Parallel()
	for _, locks := range []int{260, 330, 375} {
		fixture.InBubble(t, 1, func(f *fixture.Fake) {
			node := f.Nodes[0]
			closeDuringWork(f, warmUser(f), locks)
			ttl := time.Duration(locks) * 8 * time.Millisecond
			sleepUntilRenewalIsDue(f)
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

// A renewal that is lost is repeated only after its timeout, unlike one that is refused.
func TestMoreStoppingLocksSurviveTheSameSilence(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		locks int
		opts  []redlock.LockOption
	}{
		"default TTL": {300, nil},
		// The closing TTL of 375 locks is long, but these locks have a shorter one of their own.
		"short TTL": {375, []redlock.LockOption{redlock.WithTTL(2 * time.Second)}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 1, func(f *fixture.Fake) {
				node := f.Nodes[0]
				closeDuringWork(f, warmUser(f), tc.locks, tc.opts...)
				sleepUntilRenewalIsDue(f)
				node.Faults().LoseRequests(func() bool { return true })
				time.Sleep(1400 * time.Millisecond)
				node.Faults().Clear()
				synctest.Sleep(time.Second)
				if left := node.TTL("0"); left < time.Second {
					f.Errorf("a key has %v left after the outage, want a renewal", left)
				}
			})
		})
	}
}

func TestAnOutageDuringCloseLeavesTheKeysToTheWork(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		a, b := warmUser(f), warmUser(f)
		result := startWork(a, "k", time.Minute)
		won, began := f.LockInBackground(b, "k"), time.Now()
		a.Cut(0)
		time.AfterFunc(4*time.Second, func() { a.Heal(0) })
		f.WantErr(a.Close())
		wantWonAfter(f, won, began, time.Minute)
		<-result
	})
}

func TestStoppingWorkKeepsItsKeysIfARenewalIsLost(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		a, b := warmUser(f), warmUser(f)
		startWork(a, "k", 15*time.Second)
		began := time.Now()
		f.WantErr(a.Close())
		time.Sleep(100 * time.Millisecond)
		a.Cut(0)
		time.Sleep(300 * time.Millisecond)
		a.Heal(0)
		wantWonAfter(f, f.LockInBackground(b, "k"), began, 15*time.Second)
	})
}

func TestCloseRepeatsAReleaseThatTheWorkHasGivenUp(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a := warmUser(f)
		startWork(a, "k", 0)
		a.Cut(0, 1, 2)
		time.AfterFunc(6*time.Second, func() { a.Heal(0, 1, 2) })
		f.WantErr(a.Close())
		f.WantErr(f.TryLock(warmUser(f), "k"))
	})
}

func TestStoppingWorkKeepsTheLimitsOfItsLock(t *testing.T) {
	t.Parallel()
	const limit = 5 * time.Second
	for _, opts := range [][]redlock.LockOption{
		{redlock.WithMaxHold(limit)},
		{redlock.WithTTL(limit), redlock.WithoutRenewal()},
	} {
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			a, b, began := warmUser(f), warmUser(f), time.Now()
			result := startWork(a, "k", time.Minute, opts...)
			won := f.LockInBackground(b, "k")
			f.WantErr(a.Close())
			wantWonAfter(f, won, began, limit)
			<-result
		})
	}
}

func TestAPlainLockStaysWhileCloseWaitsForOtherWork(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a, b := warmUser(f), warmUser(f)
		f.MustLock(a, "plain")
		result := startWork(a, "k", time.Minute)
		won, began := f.LockInBackground(b, "plain"), time.Now()
		f.WantErr(a.Shutdown(f.Context()))
		f.WantTook(began, 10*time.Second, 10*time.Second)
		wantWonAfter(f, won, began, time.Second)
		<-result
	})
}

func TestShutdownWaitsForWorkForHalfOfItsTime(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := warmUser(f)
		result, began := startWork(u, "k", time.Minute), time.Now()
		f.WantErr(u.Shutdown(f.WithTimeout(6 * time.Second)))
		f.WantTook(began, 3*time.Second, 3*time.Second)
		<-result
	})
}

func TestAShutdownThatIsCanceledLeavesTheKeysToTheWork(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := warmUser(f)
		result := startWork(u, "k", time.Minute)
		ctx, cancel := context.WithCancel(f.Context())
		time.AfterFunc(2*time.Second, cancel)
		f.WantErr(u.Shutdown(ctx), redlock.ErrClosed, context.Canceled)
		time.Sleep(30 * time.Second)
		f.WantKeys("k", 3)
		<-result
		f.WantKeys("k", 0)
	})
}

// The bubble panics if a goroutine outlasts the Close at the end of the test.
func TestNoDoWaitsForCutNodesAfterTheLastClose(t *testing.T) {
	t.Parallel()
	for _, timeout := range []time.Duration{0, fixture.ShortTimeout} {
		for stopsIn := time.Duration(0); stopsIn < 13*time.Second; stopsIn += 700 * time.Millisecond {
			t.Run(fmt.Sprint(timeout, " ", stopsIn), func(t *testing.T) {
				fixture.InBubble(t, 3, func(f *fixture.Fake) {
					u := f.User(redlock.Config{NodeTimeout: timeout})
					startWork(u, "k", stopsIn)
					u.Cut(0, 1, 2)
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
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		u := warmUser(f)
		var names []string
		for i := range 300 {
			names = append(names, fmt.Sprint(i))
		}
		var returned time.Time
		err := u.DoAll(f.Context(), names,
			func(ctx context.Context, _ []*redlock.Lock) error {
				u.Cut(0)
				go u.Close()
				<-ctx.Done()
				time.Sleep(time.Millisecond)
				returned = time.Now()
				return nil
			})
		f.WantErr(err, redlock.ErrClosed)
		f.WantTook(returned, 0, 2*fixture.DefaultTimeout)
	})
}

func TestCloseKeepsANameForItsMinHold(t *testing.T) {
	t.Parallel()
	const hold = 5 * time.Second
	minHold := redlock.WithMinHold(hold)
	for name, take := range map[string]func(*fixture.Fake, *fixture.User){
		"a plain lock": func(f *fixture.Fake, u *fixture.User) { f.MustLock(u, "k", minHold) },
		"in Do":        func(_ *fixture.Fake, u *fixture.User) { startWork(u, "k", 0, minHold) },
		"in a slow Do": func(_ *fixture.Fake, u *fixture.User) {
			startWork(u, "k", 3*time.Second, minHold)
		},
		"beside a Do": func(f *fixture.Fake, u *fixture.User) {
			f.MustLock(u, "k", minHold)
			startWork(u, "other", 3*time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				a, b, began := warmUser(f), warmUser(f), time.Now()
				take(f, a)
				won := f.LockInBackground(b, "k")
				f.WantErr(a.Close())
				wantWonAfter(f, won, began, hold)
			})
		})
	}
}

func TestCloseIgnoresTheMinHoldOfADoAllThatIsStillWaiting(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a, b := warmUser(f), warmUser(f)
		f.MustLock(b, "second")
		nothing := func(context.Context, []*redlock.Lock) error { return nil }
		go a.DoAll(f.Context(), []string{"first", "second"}, nothing, redlock.WithMinHold(time.Second))
		synctest.Wait()
		f.WantErr(a.Close())
		f.WantKeys("first", 0)
	})
}
