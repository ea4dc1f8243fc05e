package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	goredislib "github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/embedded"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// Tests with redlock and redsync on the same nodes. During a migration, some replicas use one
// library and some the other, and their locks must exclude each other. The nodes are real servers
// over TCP, so the tests run in real time. They check only the order of events, never speed.

// A clientPair has a client of each library, with separate connections to the same nodes.
type clientPair struct {
	ours  *redlock.Client
	other *redsync.Redsync
}

// onEachKind runs the test on embedded nodes, and on redis-server if it is installed.
func onEachKind(t *testing.T, test func(*testing.T, clientPair)) {
	t.Run("nodes=embedded", func(t *testing.T) {
		t.Parallel()
		test(t, openBoth(t, embedded.ForTest(t, 5).Addrs()))
	})
	t.Run("nodes=redis-server", func(t *testing.T) {
		t.Parallel()
		test(t, openBoth(t, redisproc.ForTest(t, 5).Addrs()))
	})
}

func openBoth(t *testing.T, addrs []string) clientPair {
	t.Helper()
	ours, err := redlock.New(redlock.Config{
		Addrs: addrs, TTL: 2 * time.Minute,
		NodeTimeout:         15 * time.Second, // the machine may be busy
		DisableRestartGuard: true,             // the nodes have just started
		Logger:              slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := ours.Close(); err != nil {
			t.Error(err)
		}
	})
	var pools []redis.Pool
	for _, addr := range addrs {
		client := goredislib.NewClient(&goredislib.Options{Addr: addr, ReadTimeout: time.Minute})
		t.Cleanup(func() { client.Close() })
		pools = append(pools, goredis.NewPool(client))
	}
	return clientPair{ours: ours, other: redsync.New(pools...)}
}

// mutex returns a redsync mutex that tries only once. redsync's round timeout defaults to a
// twentieth of the expiry, and is raised here for busy machines.
func (b clientPair) mutex(name string, expiry time.Duration) *redsync.Mutex {
	return b.other.NewMutex(name, redsync.WithTries(1), redsync.WithExpiry(expiry),
		redsync.WithTimeoutFactor(0.4))
}

// mustLock takes a free lock. With a short expiry, redsync gives a round only a short time.
func mustLock(t *testing.T, m *redsync.Mutex) {
	t.Helper()
	waitUntil(t, "redsync locks "+m.Name(), func() bool { return m.Lock() == nil })
}

func mustUnlock(t *testing.T, m *redsync.Mutex) {
	t.Helper()
	if ok, err := m.Unlock(); !ok || err != nil {
		t.Fatalf("redsync: unlock %s: %v, %v", m.Name(), ok, err)
	}
}

func (b clientPair) mustTry(t *testing.T, name string, opts ...redlock.LockOption) *redlock.Lock {
	t.Helper()
	l, err := b.ours.TryLock(t.Context(), name, opts...)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestRedsyncLockBlocksRedlock(t *testing.T) {
	t.Parallel()
	onEachKind(t, func(t *testing.T, b clientPair) {
		const expiry = 30 * time.Second
		began := time.Now()
		m := b.mutex("job", expiry)
		mustLock(t, m)
		l, err := b.ours.TryLock(t.Context(), "job")
		if !errors.Is(err, redlock.ErrHeld) || l != nil {
			t.Fatalf("got %v, %v; want ErrHeld", l, err)
		}
		var round *redlock.RoundError
		if !errors.As(err, &round) {
			t.Fatalf("got a %T, want a RoundError", err)
		}
		if round.Holder != m.Value() {
			t.Errorf("holder %q, want redsync's value %q", round.Holder, m.Value())
		}
		minLeft := expiry - time.Since(began) - time.Millisecond // nodes count in ms
		if round.Remaining > expiry || round.Remaining < minLeft {
			t.Errorf("remaining %v, want from %v to %v", round.Remaining, minLeft, expiry)
		}
		mustUnlock(t, m)
		if err := b.mustTry(t, "job").Unlock(t.Context()); err != nil {
			t.Errorf("unlock of what redsync had freed: %v", err)
		}
	})
}

func TestRedlockLockBlocksRedsync(t *testing.T) {
	t.Parallel()
	onEachKind(t, func(t *testing.T, b clientPair) {
		l := b.mustTry(t, "job")
		for _, failFast := range []bool{false, true} {
			m := b.other.NewMutex("job", redsync.WithTries(1), redsync.WithFailFast(failFast),
				redsync.WithExpiry(10*time.Minute))
			var taken *redsync.ErrTaken
			if err := m.Lock(); !errors.As(err, &taken) {
				t.Errorf("fail-fast %v: redsync says %v, want ErrTaken", failFast, err)
			}
		}
		if left := l.Remaining(); left <= 0 {
			t.Errorf("remaining %v after redsync has tried and cleaned up, want more than 0", left)
		}
		if err := l.Extend(t.Context()); err != nil {
			t.Errorf("extend after redsync has tried: %v", err)
		}
		if err := l.Unlock(t.Context()); err != nil {
			t.Fatal(err)
		}
		m := b.mutex("job", 8*time.Second)
		// Unlock returns at a majority; the rest follows at once.
		waitUntil(t, "redsync gets what we freed", func() bool { return m.Lock() == nil })
		mustUnlock(t, m)
	})
}

func TestUnlockNeverReleasesTheOtherLibrarysLock(t *testing.T) {
	t.Parallel()
	onEachKind(t, func(t *testing.T, b clientPair) {
		// Our lock has expired, and redsync holds the name. Our Unlock must fail and leave
		// redsync's key alone.
		const short = 1500 * time.Millisecond
		var late *redlock.Lock
		waitUntil(t, "we get the lock", func() bool { // the short TTL can fail on a busy machine
			late, _ = b.ours.TryLock(t.Context(), "job", redlock.WithTTL(short), redlock.WithoutRenewal())
			return late != nil
		})
		m := b.mutex("job", 30*time.Second)
		waitUntil(t, "redsync gets our expired lock", func() bool { return m.Lock() == nil })
		err := late.Unlock(t.Context())
		if !errors.Is(err, redlock.ErrNotHeld) || !errors.Is(err, redlock.ErrHeld) {
			t.Errorf("unlock of an expired lock that redsync has: %v, want ErrNotHeld and ErrHeld", err)
		}
		if ok, err := m.Extend(); !ok {
			t.Errorf("redsync lost its lock to our unlock: %v", err)
		}
		mustUnlock(t, m)

		// redsync's lock has expired, and we hold the name. Its unlock compares values as ours
		// does.
		gone := b.mutex("job", short)
		mustLock(t, gone)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		l, err := b.ours.Lock(ctx, "job")
		if err != nil {
			t.Fatal(err)
		}
		if ok, _ := gone.Unlock(); ok {
			t.Error("redsync says it unlocked what is ours")
		}
		if err := l.Extend(t.Context()); err != nil {
			t.Errorf("we lost our lock to redsync's unlock: %v", err)
		}
		if err := l.Unlock(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestAnExpiredLockOfRedsyncIsTaken(t *testing.T) {
	t.Parallel()
	onEachKind(t, func(t *testing.T, b clientPair) {
		m := b.mutex("job", 1500*time.Millisecond)
		mustLock(t, m)
		var l *redlock.Lock
		waitUntil(t, "redsync's lock has expired", func() bool {
			var err error
			l, err = b.ours.TryLock(t.Context(), "job")
			if err != nil && !errors.Is(err, redlock.ErrHeld) && !errors.Is(err, redlock.ErrNoQuorum) {
				t.Fatal(err)
			}
			return err == nil
		})
		if time.Now().Before(m.Until()) {
			t.Errorf("taken while redsync's validity still ran until %v", m.Until())
		}
		if l.Token() == 0 {
			t.Error("no fencing token after a holder without one")
		}
		if err := l.Unlock(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// One contender of each library tries for the same name at once. With redsync there may be no
// winner, but there must never be two.
func TestRaceWithRedsyncHasAtMostOneWinner(t *testing.T) {
	t.Parallel()
	onEachKind(t, func(t *testing.T, b clientPair) {
		const rounds = 200
		var oursWon, otherWon, neither int
		for i := range rounds {
			name := fmt.Sprint("job ", i)
			m := b.other.NewMutex(name, redsync.WithTries(1), redsync.WithFailFast(i%2 == 1))
			var l *redlock.Lock
			var ourErr, otherErr error
			start := make(chan struct{})
			var wg sync.WaitGroup
			wg.Go(func() {
				<-start
				l, ourErr = b.ours.TryLock(t.Context(), name)
			})
			wg.Go(func() {
				<-start
				otherErr = m.Lock()
			})
			close(start)
			wg.Wait()
			switch {
			case ourErr == nil && otherErr == nil:
				t.Fatalf("%s: both have it: ours for %v, redsync until %v", name, l.Remaining(), m.Until())
			case ourErr == nil:
				oursWon++
				if err := l.Unlock(t.Context()); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			case otherErr == nil:
				otherWon++
				if !errors.Is(ourErr, redlock.ErrHeld) && !errors.Is(ourErr, redlock.ErrNoQuorum) {
					t.Errorf("%s: redsync has the lock, and we got %v", name, ourErr)
				}
				mustUnlock(t, m)
			default:
				neither++
			}
		}
		t.Logf("of %d: redlock won %d, redsync %d, neither %d", rounds, oursWon, otherWon, neither)
		if oursWon == 0 && otherWon == 0 {
			t.Error("bad setup: neither library ever won")
		}
	})
}

// redsync does not announce its releases. Lock must therefore poll, and must know when the keys
// expire.
func TestLockWaitsForRedsync(t *testing.T) {
	t.Parallel()
	onEachKind(t, func(t *testing.T, b clientPair) {
		for what, tc := range map[string]struct {
			expiry time.Duration
			unlock bool
		}{
			"until its unlock": {time.Minute, true},
			"until its expiry": {1500 * time.Millisecond, false},
		} {
			t.Run(what, func(t *testing.T) {
				t.Parallel()
				name := "job " + strings.ReplaceAll(what, " ", "-")
				m := b.mutex(name, tc.expiry)
				mustLock(t, m)
				until := m.Until()
				type result struct {
					l   *redlock.Lock
					err error
					at  time.Time
				}
				got := make(chan result, 1)
				ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
				defer cancel()
				go func() {
					l, err := b.ours.Lock(ctx, name)
					got <- result{l, err, time.Now()}
				}()
				if tc.unlock {
					select {
					case r := <-got:
						t.Fatalf("got %v, %v while redsync has it", r.l, r.err)
					case <-time.After(100 * time.Millisecond): // Lock has been refused and is waiting
					}
					mustUnlock(t, m)
					until = time.Now()
				}
				r := <-got
				if r.err != nil {
					t.Fatal(r.err)
				}
				if !tc.unlock && r.at.Before(until) {
					t.Errorf("got it %v before redsync's validity was over", until.Sub(r.at))
				}
				t.Logf("%v after it was free", r.at.Sub(until).Round(time.Millisecond))
				if err := r.l.Unlock(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
	})
}

// waitUntil waits until the condition holds.
func waitUntil(t *testing.T, what string, cond func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !cond(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("not within a minute: %s", what)
		}
	}
}
