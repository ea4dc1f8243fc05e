package integration

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/go-redsync/redsync/v4"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redsyncpool"
)

// Tests with redlock and redsync on the same nodes, as during a migration
// (docs/migrating.md).

// bothLibraries returns a client of each library, with separate connections.
func (f *fixture) bothLibraries(cfg redlock.Config) (*redlock.Client, *redsync.Redsync) {
	f.Helper()
	pools, err := redsyncpool.New(f.defaultRedisClients()...)
	f.must(err)
	return f.admittedClient(cfg), redsync.New(pools...)
}

// Both libraries try the same name, in 500 rounds. A round counts only if both attempts really
// started within a millisecond.
func TestRedlockAndRedsyncNeverBothWin(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	ours, other := f.bothLibraries(redlock.Config{TTL: time.Minute, NodeTimeout: 3 * time.Second})
	const rounds, minWins = 500, 50
	won := map[string]int{}
	closeRounds, all := 0, 0
	for ; closeRounds < rounds && all < 10*rounds; all++ {
		winner, apart := f.election(ours, other, all)
		if apart <= time.Millisecond { // on a busy machine they can be further apart
			closeRounds++
			won[winner]++
		}
		// Wait, because a release returns before all nodes are free.
		f.waitKeyGone(10*time.Second, "job")
	}
	t.Logf("of %d, %d within 1 ms, by winner: %v", all, closeRounds, won)
	if closeRounds < rounds || won["redlock"] < minWins || won["redsync"] < minWins {
		t.Errorf("%d within 1 ms, by winner: %v; want %d, and %d of each", closeRounds, won, rounds,
			minWins)
	}
}

// election starts one library at once, and the other up to a millisecond later. It returns the
// winner, and how far apart the two really started.
func (f *fixture) election(
	ours *redlock.Client, other *redsync.Redsync, round int,
) (winner string, apart time.Duration) {
	f.Helper()
	m := other.NewMutex("job", redsync.WithTries(1), redsync.WithExpiry(time.Minute))
	var l *redlock.Lock
	var ourErr, otherErr error
	var oursAt, otherAt time.Time
	late := time.Duration(rand.IntN(1000)) * time.Microsecond
	start := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		<-start
		spin(round%2 == 0, late)
		oursAt = time.Now()
		l, ourErr = ours.TryLock(f.Context(), "job")
	})
	wg.Go(func() {
		<-start
		spin(round%2 == 1, late)
		otherAt = time.Now()
		otherErr = m.Lock()
	})
	close(start)
	wg.Wait()
	apart = oursAt.Sub(otherAt).Abs()
	switch {
	case ourErr == nil && otherErr == nil:
		f.Fatalf("round %d: both won, started %v apart: redlock for %v, redsync until %v",
			round, apart, l.Remaining(), m.Until())
	case ourErr == nil:
		f.unlock(l)
		return "redlock", apart
	case !errors.Is(ourErr, redlock.ErrHeld) && !errors.Is(ourErr, redlock.ErrNoQuorum):
		f.Fatalf("round %d: redlock returned %v", round, ourErr)
	case otherErr == nil:
		if ok, err := m.Unlock(); !ok {
			f.Fatalf("round %d: redsync: %v", round, err)
		}
		return "redsync", apart
	}
	return "neither", apart
}

// spin busy-waits, because a sleep can overshoot by more than the millisecond that matters here.
func spin(isLate bool, d time.Duration) {
	for end := time.Now().Add(d); isLate && time.Now().Before(end); {
	}
}

// These faults lose no data. redlock must never get a lock that redsync holds on a majority.
func TestRedlockAndRedsyncUnderFaults(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]struct{ begin, end func(*Node) error }{
		"dead nodes":   {(*Node).Kill, nil},
		"frozen nodes": {(*Node).Pause, (*Node).Unpause},
		"lost replies": {func(n *Node) error { return n.LoseReplies() },
			func(n *Node) error { return n.Heal() }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, 5)
			ours, other := f.bothLibraries(redlock.Config{TTL: 20 * time.Second})
			f.unlock(f.mustTryLock(ours, "warm"))
			each(f, 2, f.Nodes, fault.begin)
			for i := range 10 {
				m := f.lockWithRedsync(other, "job", 20*time.Second)
				f.wantRefused(ours, "job", redlock.ErrHeld)
				unlocked := make(chan error, 1)
				go func() { // slow: redsync waits for all nodes, until its clients time out
					ok, err := m.Unlock()
					if ok {
						err = nil
					}
					unlocked <- err
				}()
				l := f.lockWithin(25*time.Second, ours, "job")
				second := other.NewMutex("job", redsync.WithExpiry(20*time.Second),
					redsync.WithTries(1))
				if err := second.Lock(); err == nil {
					t.Fatalf("round %d: redsync got the lock while redlock holds it for another %v",
						i, l.Remaining())
				}
				f.wantHeld(l)
				f.unlock(l)
				if i == 2 && fault.end != nil {
					each(f, 2, f.Nodes, fault.end)
					f.waitAllVoting(ours)
				}
				if i >= 2 {
					f.must(<-unlocked)
				}
			}
		})
	}
}

// lockWithRedsync locks a redsync mutex within a minute. Each attempt uses a new mutex with a new
// value. redsync's own retries share one value, so the late release of a failed attempt could
// delete the key of the next attempt.
func (f *fixture) lockWithRedsync(
	other *redsync.Redsync, name string, expiry time.Duration,
) *redsync.Mutex {
	f.Helper()
	var m *redsync.Mutex
	f.waitFor(time.Minute, "redsync has "+name, func() bool {
		m = other.NewMutex(name, redsync.WithExpiry(expiry), redsync.WithTries(1))
		return m.Lock() == nil
	})
	return m
}

// The libraries alternate on one lock, and each waits in its own way.
func TestRedlockWaitsForRedsync(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 3)
	ours, other := f.bothLibraries(redlock.Config{TTL: time.Minute, NodeTimeout: 3 * time.Second})
	// By default redsync gives a node 5 % of the expiry to answer, which is too little on a busy
	// machine.
	m := other.NewMutex("job", redsync.WithExpiry(ttl), redsync.WithTries(1),
		redsync.WithTimeoutFactor(0.5))
	f.must(m.Lock())
	until := m.Until()
	l := f.lockWithin(ttl+20*time.Second, ours, "job")
	if time.Now().Before(until) {
		t.Errorf("redlock got the lock %v before redsync's validity ended", time.Until(until))
	}
	var taken *redsync.ErrTaken
	if err := m.Lock(); !errors.As(err, &taken) {
		t.Errorf("redsync returned %v, want ErrTaken", err)
	}
	if ok, _ := m.Unlock(); ok {
		t.Error("redsync released redlock's lock")
	}
	f.must(l.Extend(t.Context()))
	f.unlock(l)
	for i := range 50 {
		m := other.NewMutex(fmt.Sprint("turn ", i), redsync.WithExpiry(time.Minute))
		f.must(m.Lock())
		got := make(chan error, 1)
		go func() {
			l, err := ours.Lock(t.Context(), fmt.Sprint("turn ", i))
			if err == nil {
				err = l.Unlock(t.Context())
			}
			got <- err
		}()
		if ok, err := m.Unlock(); !ok {
			t.Fatal(err)
		}
		f.must(<-got)
	}
}
