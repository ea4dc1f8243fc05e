package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// hotTrip is the round trip in the tests of a hot name.
const hotTrip = 100 * time.Millisecond

// onDistantNodes runs a test with a client whose three nodes are hotTrip away.
func onDistantNodes(t *testing.T, test func(f *fixture.Fake, p *fixture.Process)) {
	t.Helper()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		p := f.Process(redlock.Config{Identity: "web"})
		fixture.DelayReplies(hotTrip, f.Nodes...)
		f.WarmUp(&p.User)
		time.Sleep(time.Second)
		test(f, p)
	})
}

// callEvery starts n calls that do not wait for each other, and returns their errors.
func callEvery(interval time.Duration, n int, call func(i int) error) []error {
	errs := make([]error, n)
	var calls sync.WaitGroup
	for i := range n {
		calls.Go(func() { errs[i] = call(i) })
		time.Sleep(interval)
	}
	calls.Wait()
	return errs
}

func TestFrequentCallsDoNotEndAHeldLock(t *testing.T) {
	t.Parallel()
	for name, call := range map[string]func(*fixture.Fake, *fixture.Process, *redlock.Lock) error{
		"TryLock": func(f *fixture.Fake, p *fixture.Process, _ *redlock.Lock) error {
			if err := f.TryLock(&p.User, "k"); !errors.Is(err, redlock.ErrHeld) {
				return fmt.Errorf("got %v, want ErrHeld", err)
			}
			return nil
		},
		"Extend": func(f *fixture.Fake, _ *fixture.Process, l *redlock.Lock) error {
			return l.Extend(f.Context())
		},
		"Inspect": func(f *fixture.Fake, p *fixture.Process, _ *redlock.Lock) error {
			_, err := p.Inspect(f.Context(), "k")
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			onDistantNodes(t, func(f *fixture.Fake, p *fixture.Process) {
				l := f.MustLock(&p.User, "k")
				for i, err := range callEvery(hotTrip/3, 400, func(int) error { return call(f, p, l) }) {
					if err != nil {
						f.Fatalf("call %d: %v", i, err)
					}
				}
				f.WantHeld(l)
			})
		})
	}
}

func TestAWinAnswersTheWaitingTries(t *testing.T) {
	t.Parallel()
	onDistantNodes(t, func(f *fixture.Fake, p *fixture.Process) {
		began, rounds := time.Now(), p.Events.Rounds()
		errs := callEvery(time.Millisecond, 10, func(int) error { return f.TryLock(&p.User, "k") })
		f.WantTook(began, hotTrip, hotTrip*3/2)
		f.WantErr(errs[0])
		for _, err := range errs[1:] {
			f.WantErr(err, redlock.ErrHeld)
			round := f.RoundError(err)
			if round.Holder != "web" || round.Remaining <= 0 {
				f.Errorf("got %v, want the holder web and its remaining time", err)
			}
			round.Holder = "" // each call has its own error
		}
		if got := p.Events.Rounds() - rounds; got != len(errs) {
			f.Errorf("the Observer got %d rounds, want %d", got, len(errs))
		}
	})
}

func TestARefusalDoesNotAnswerALaterTry(t *testing.T) {
	t.Parallel()
	onDistantNodes(t, func(f *fixture.Fake, p *fixture.Process) {
		f.SetKey("k", "other", hotTrip/4)
		errs := callEvery(hotTrip/2, 2, func(int) error { return f.TryLock(&p.User, "k") })
		f.WantErr(errs[0], redlock.ErrHeld)
		f.WantErr(errs[1])
	})
}

// A call that cannot win neither answers nor starves the one that can.
func TestAPatientTryWinsAmongHopelessOnes(t *testing.T) {
	t.Parallel()
	for name, hopeless := range map[string]func(*fixture.Fake, *fixture.Process) error{
		"short deadline": func(f *fixture.Fake, p *fixture.Process) error {
			_, err := p.TryLock(f.WithTimeout(hotTrip/2), "k")
			return err
		},
		"short TTL": func(f *fixture.Fake, p *fixture.Process) error {
			return f.TryLock(&p.User, "k", redlock.WithTTL(hotTrip))
		},
	} {
		t.Run(name, func(t *testing.T) {
			onDistantNodes(t, func(f *fixture.Fake, p *fixture.Process) {
				errs := callEvery(hotTrip/9, 600, func(i int) error {
					if i == 1 {
						return f.TryLock(&p.User, "k")
					}
					return hopeless(f, p)
				})
				f.WantErr(errs[1])
			})
		})
	}
}

func TestAWaitingTryKeepsItsOwnTimeLimit(t *testing.T) {
	t.Parallel()
	onDistantNodes(t, func(f *fixture.Fake, p *fixture.Process) {
		fixture.Freeze(2*time.Second, f.Nodes...)
		errs := callEvery(time.Millisecond, 2, func(i int) error {
			if i == 0 {
				return f.TryLock(&p.User, "k")
			}
			defer f.WantTook(time.Now(), 0, time.Second/2)
			return f.TryLock(&p.User, "k", redlock.WithTTL(time.Second))
		})
		f.WantErr(errs[0])
		f.WantErr(errs[1], redlock.ErrNoQuorum)
	})
}

func TestCloseEndsTheWaitingTries(t *testing.T) {
	t.Parallel()
	onDistantNodes(t, func(f *fixture.Fake, p *fixture.Process) {
		time.AfterFunc(hotTrip/2, func() { _ = p.Close() })
		try := func(int) error { return f.TryLock(&p.User, "k") }
		for _, err := range callEvery(time.Millisecond, 10, try) {
			f.WantErr(err, redlock.ErrClosed)
		}
	})
}

func TestAnInspectDoesNotOvertakeARelease(t *testing.T) {
	t.Parallel()
	onDistantNodes(t, func(f *fixture.Fake, p *fixture.Process) {
		l := f.MustLock(&p.User, "k")
		holders := make([]string, 5)
		errs := callEvery(time.Millisecond, len(holders), func(i int) error {
			if i == 3 {
				return l.Unlock(f.Context())
			}
			s, err := p.Inspect(f.Context(), "k")
			holders[i] = s.Holder
			return err
		})
		f.WantErr(errors.Join(errs...))
		if want := []string{"web", "web", "web", "", ""}; !slices.Equal(holders, want) {
			f.Errorf("got the holders %q, want %q", holders, want)
		}
	})
}

func TestAnOverloadedNameStaysInUse(t *testing.T) {
	t.Parallel()
	wantNameInUse(t, context.DeadlineExceeded, (*fixture.Fake).WithTimeout)
}

// The context of an HTTP request has no deadline, and is canceled when its client gives up.
func TestAnOverloadedNameStaysInUseWhileCallersDisconnect(t *testing.T) {
	t.Parallel()
	wantNameInUse(t, context.Canceled, func(f *fixture.Fake, d time.Duration) context.Context {
		ctx, cancel := context.WithCancel(f.Context())
		time.AfterFunc(d, cancel)
		return ctx
	})
}

// wantNameInUse overloads a name with calls whose contexts end with the error ended.
func wantNameInUse(
	t *testing.T, ended error, endAfter func(*fixture.Fake, time.Duration) context.Context,
) {
	onDistantNodes(t, func(f *fixture.Fake, p *fixture.Process) {
		const calls = 1000
		var lateWins atomic.Int32
		requests := make([]func() context.Context, calls/2) // each makes two calls
		for i := range requests {
			requests[i] = sync.OnceValue(func() context.Context { return endAfter(f, time.Second) })
		}
		errs := callEvery(hotTrip/7, calls, func(i int) error {
			l, err := p.Lock(requests[i/2](), "k")
			if err != nil {
				return err
			}
			if i >= calls/2 {
				lateWins.Add(1)
			}
			return l.Unlock(f.Context())
		})
		if got := lateWins.Load(); got < 8 {
			f.Errorf("%d calls of the second half got the lock, want at least 8", got)
		}
		for _, err := range errs {
			if err != nil {
				f.WantErr(err, redlock.ErrHeld, ended)
			}
		}
	})
}

func TestAWaitThatEndsBehindAWinDoesNotBlameTheNodes(t *testing.T) {
	t.Parallel()
	onDistantNodes(t, func(f *fixture.Fake, p *fixture.Process) {
		errs := callEvery(time.Millisecond, 3, func(int) error {
			_, err := p.Lock(f.WithTimeout(hotTrip*3/2), "k")
			return err
		})
		f.WantErr(errs[0])
		for _, err := range errs[1:] {
			f.WantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
		}
	})
}

func TestWaitsThatTimeOutTogetherAreNoOverload(t *testing.T) {
	t.Parallel()
	onDistantNodes(t, func(f *fixture.Fake, p *fixture.Process) {
		f.SetKey("k", "other", 5*time.Second)
		tokens := make([]uint64, 7)
		errs := callEvery(time.Millisecond, len(tokens), func(i int) error {
			ctx := f.Context()
			if i < 3 {
				ctx = f.WithTimeout(time.Second)
			}
			return p.Do(ctx, "k", func(_ context.Context, l *redlock.Lock) error {
				tokens[i] = l.Token()
				return nil
			})
		})
		f.WantErr(errors.Join(errs[3:]...))
		if !slices.IsSorted(tokens) {
			f.Errorf("got the fencing tokens %v, want them in the order of the calls", tokens)
		}
	})
}

func TestAReleasedWinDoesNotHideSilentNodes(t *testing.T) {
	t.Parallel()
	onDistantNodes(t, func(f *fixture.Fake, p *fixture.Process) {
		time.AfterFunc(hotTrip/2, func() { fixture.Freeze(2200*time.Millisecond, f.Nodes...) })
		errs := callEvery(time.Millisecond, 2, func(int) error {
			return p.Do(f.WithTimeout(2*time.Second), "k", fixture.WorkFor(0))
		})
		f.WantErr(errs[1], redlock.ErrNoQuorum, context.DeadlineExceeded)
	})
}

// The first call gives up just before its dead connection is noticed and replaced.
func TestWaitingTriesOutlastADeadConnection(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		link := f.Nodes[0].Link()
		cfg := redlock.Config{DisableRestartGuard: true, Logger: new(fixture.LogBuffer).Logger()}
		u := &fixture.User{
			Client: fixture.OpenOn(f.T, cfg, []redisnode.Node{connectingNode{link}}, &fixture.Machine{})}
		f.WarmUp(u)
		link.Faults().LoseRequests(fakenode.Next(1))
		errs := callEvery(time.Millisecond, 3, func(i int) error {
			if i > 0 {
				return f.TryLock(u, "k")
			}
			_, err := u.TryLock(f.WithTimeout(fixture.DefaultTimeout*9/10), "k")
			return err
		})
		f.WantErr(errs[1], redlock.ErrHeld)
		f.WantErr(errs[2])
	})
}
