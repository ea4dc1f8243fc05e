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
	"github.com/quorumlock/quorumlock/redlock"
)

// hotTrip is the round trip in the tests of a hot name.
const hotTrip = 100 * time.Millisecond

// onDistantNodes runs a test with a client whose three nodes are hotTrip away.
func onDistantNodes(t *testing.T, test func(f *fixture, p *process)) {
	t.Helper()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		p := f.process(redlock.Config{Identity: "web"})
		delayReplies(hotTrip, f.nodes...)
		f.warmUp(&p.user)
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
	for name, call := range map[string]func(*fixture, *process, *redlock.Lock) error{
		"TryLock": func(f *fixture, p *process, _ *redlock.Lock) error {
			if err := f.tryLock(&p.user, "k"); !errors.Is(err, redlock.ErrHeld) {
				return fmt.Errorf("got %v, want ErrHeld", err)
			}
			return nil
		},
		"Extend": func(f *fixture, _ *process, l *redlock.Lock) error { return l.Extend(f.Context()) },
		"Inspect": func(f *fixture, p *process, _ *redlock.Lock) error {
			_, err := p.Inspect(f.Context(), "k")
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			onDistantNodes(t, func(f *fixture, p *process) {
				l := f.mustLock(&p.user, "k")
				for i, err := range callEvery(hotTrip/3, 400, func(int) error { return call(f, p, l) }) {
					if err != nil {
						f.Fatalf("call %d: %v", i, err)
					}
				}
				f.wantHeld(l)
			})
		})
	}
}

func TestAWinAnswersTheWaitingTries(t *testing.T) {
	t.Parallel()
	onDistantNodes(t, func(f *fixture, p *process) {
		began, rounds := time.Now(), p.events.rounds()
		errs := callEvery(time.Millisecond, 10, func(int) error { return f.tryLock(&p.user, "k") })
		f.wantTook(began, hotTrip, hotTrip*3/2)
		f.wantErr(errs[0])
		for _, err := range errs[1:] {
			f.wantErr(err, redlock.ErrHeld)
			round := f.roundError(err)
			if round.Holder != "web" || round.Remaining <= 0 {
				f.Errorf("got %v, want the holder web and its remaining time", err)
			}
			round.Holder = "" // each call has its own error
		}
		if got := p.events.rounds() - rounds; got != len(errs) {
			f.Errorf("the Observer got %d rounds, want %d", got, len(errs))
		}
	})
}

func TestARefusalDoesNotAnswerALaterTry(t *testing.T) {
	t.Parallel()
	onDistantNodes(t, func(f *fixture, p *process) {
		f.setKey("k", "other", hotTrip/4)
		errs := callEvery(hotTrip/2, 2, func(int) error { return f.tryLock(&p.user, "k") })
		f.wantErr(errs[0], redlock.ErrHeld)
		f.wantErr(errs[1])
	})
}

// A call that cannot win neither answers nor starves the one that can.
func TestAPatientTryWinsAmongHopelessOnes(t *testing.T) {
	t.Parallel()
	for name, hopeless := range map[string]func(*fixture, *process) error{
		"short deadline": func(f *fixture, p *process) error {
			_, err := p.TryLock(f.withTimeout(hotTrip/2), "k")
			return err
		},
		"short TTL": func(f *fixture, p *process) error {
			return f.tryLock(&p.user, "k", redlock.WithTTL(hotTrip))
		},
	} {
		t.Run(name, func(t *testing.T) {
			onDistantNodes(t, func(f *fixture, p *process) {
				errs := callEvery(hotTrip/9, 600, func(i int) error {
					if i == 1 {
						return f.tryLock(&p.user, "k")
					}
					return hopeless(f, p)
				})
				f.wantErr(errs[1])
			})
		})
	}
}

func TestAWaitingTryKeepsItsOwnTimeLimit(t *testing.T) {
	t.Parallel()
	onDistantNodes(t, func(f *fixture, p *process) {
		freeze(2*time.Second, f.nodes...)
		errs := callEvery(time.Millisecond, 2, func(i int) error {
			if i == 0 {
				return f.tryLock(&p.user, "k")
			}
			defer f.wantTook(time.Now(), 0, time.Second/2)
			return f.tryLock(&p.user, "k", redlock.WithTTL(time.Second))
		})
		f.wantErr(errs[0])
		f.wantErr(errs[1], redlock.ErrNoQuorum)
	})
}

func TestCloseEndsTheWaitingTries(t *testing.T) {
	t.Parallel()
	onDistantNodes(t, func(f *fixture, p *process) {
		time.AfterFunc(hotTrip/2, func() { _ = p.Close() })
		try := func(int) error { return f.tryLock(&p.user, "k") }
		for _, err := range callEvery(time.Millisecond, 10, try) {
			f.wantErr(err, redlock.ErrClosed)
		}
	})
}

func TestAnInspectDoesNotOvertakeARelease(t *testing.T) {
	t.Parallel()
	onDistantNodes(t, func(f *fixture, p *process) {
		l := f.mustLock(&p.user, "k")
		holders := make([]string, 5)
		errs := callEvery(time.Millisecond, len(holders), func(i int) error {
			if i == 3 {
				return l.Unlock(f.Context())
			}
			s, err := p.Inspect(f.Context(), "k")
			holders[i] = s.Holder
			return err
		})
		f.wantErr(errors.Join(errs...))
		if want := []string{"web", "web", "web", "", ""}; !slices.Equal(holders, want) {
			f.Errorf("got the holders %q, want %q", holders, want)
		}
	})
}

func TestAnOverloadedNameStaysInUse(t *testing.T) {
	t.Parallel()
	onDistantNodes(t, func(f *fixture, p *process) {
		const calls = 1000
		var lateWins atomic.Int32
		requests := make([]func() context.Context, calls/2) // each makes two calls
		for i := range requests {
			requests[i] = sync.OnceValue(func() context.Context { return f.withTimeout(time.Second) })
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
				f.wantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
			}
		}
	})
}

func TestAWaitThatEndsBehindAWinDoesNotBlameTheNodes(t *testing.T) {
	t.Parallel()
	onDistantNodes(t, func(f *fixture, p *process) {
		errs := callEvery(time.Millisecond, 3, func(int) error {
			_, err := p.Lock(f.withTimeout(hotTrip*3/2), "k")
			return err
		})
		f.wantErr(errs[0])
		for _, err := range errs[1:] {
			f.wantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
		}
	})
}

func TestWaitsThatTimeOutTogetherAreNoOverload(t *testing.T) {
	t.Parallel()
	onDistantNodes(t, func(f *fixture, p *process) {
		f.setKey("k", "other", 5*time.Second)
		tokens := make([]uint64, 7)
		errs := callEvery(time.Millisecond, len(tokens), func(i int) error {
			ctx := f.Context()
			if i < 3 {
				ctx = f.withTimeout(time.Second)
			}
			return p.Do(ctx, "k", func(_ context.Context, l *redlock.Lock) error {
				tokens[i] = l.Token()
				return nil
			})
		})
		f.wantErr(errors.Join(errs[3:]...))
		if !slices.IsSorted(tokens) {
			f.Errorf("got the fencing tokens %v, want them in the order of the calls", tokens)
		}
	})
}

func TestAReleasedWinDoesNotHideSilentNodes(t *testing.T) {
	t.Parallel()
	onDistantNodes(t, func(f *fixture, p *process) {
		time.AfterFunc(hotTrip/2, func() { freeze(2200*time.Millisecond, f.nodes...) })
		errs := callEvery(time.Millisecond, 2, func(int) error {
			return p.Do(f.withTimeout(2*time.Second), "k", workFor(0))
		})
		f.wantErr(errs[1], redlock.ErrNoQuorum, context.DeadlineExceeded)
	})
}

// The first call gives up just before its dead connection is noticed and replaced.
func TestWaitingTriesOutlastADeadConnection(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		link := f.nodes[0].Link()
		cfg := redlock.Config{DisableRestartGuard: true, Logger: new(logBuffer).logger()}
		u := &user{Client: openOn(f.T, cfg, []redisnode.Node{connectingNode{link}}, &machine{})}
		f.warmUp(u)
		link.Faults().LoseRequests(fakenode.Next(1))
		errs := callEvery(time.Millisecond, 3, func(i int) error {
			if i > 0 {
				return f.tryLock(u, "k")
			}
			_, err := u.TryLock(f.withTimeout(defaultTimeout*9/10), "k")
			return err
		})
		f.wantErr(errs[1], redlock.ErrHeld)
		f.wantErr(errs[2])
	})
}
