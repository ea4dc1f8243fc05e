package servertest

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// Tests with real redis-server processes, in real time. Their timeouts are long enough for a busy
// machine, and they wait for events with a deadline instead of sleeping. This file has the fixture
// that they share.

// A realFixture has real nodes, and creates clients for them.
type realFixture struct {
	*testing.T
	servers redisproc.Nodes
}

func onRealNodes(t *testing.T, count int, opts ...redisproc.Option) *realFixture {
	t.Helper()
	return &realFixture{T: t, servers: redisproc.ForTest(t, count, opts...)}
}

// overlapping holds subtests that mostly wait. They run at once, whereas t.Parallel would let each
// occupy one of the few slots of -parallel. The parent test must call Wait.
type overlapping struct{ sync.WaitGroup }

func (o *overlapping) run(t *testing.T, name string, test func(*testing.T)) {
	o.Go(func() { t.Run(name, test) })
}

const (
	// realTTL is the default TTL of these tests. A lock outlasts any stall of a busy machine, and a
	// node may take a quarter of the TTL to answer.
	realTTL = time.Minute
	// expiringTTL is for tests that wait for the end of a lock or a quarantine. A busy machine may
	// lose such a lock at any time, so a test must not rely on keeping it.
	expiringTTL = 3 * time.Second
)

// open returns a new client. The nodes default to the fixture's, and the TTL to realTTL.
func (f *realFixture) open(cfg redlock.Config) *redlock.Client {
	f.Helper()
	if cfg.Addrs == nil && cfg.Redis == nil {
		cfg.Addrs = f.servers.Addrs()
	}
	if cfg.TTL == 0 {
		cfg.TTL = realTTL
	}
	if cfg.NodeTimeout == 0 {
		cfg.NodeTimeout = cfg.TTL / 4
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	c, err := redlock.New(cfg)
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { c.Shutdown(f.Context()) }) // the context has ended: waits for no node
	return c
}

// admitted returns a new client, and lets all nodes vote immediately.
func (f *realFixture) admitted(cfg redlock.Config) *redlock.Client {
	f.Helper()
	c := f.open(cfg)
	f.admit(c)
	return c
}

// admit lets all nodes vote. It retries if a node answers late.
func (f *realFixture) admit(c *redlock.Client) {
	f.Helper()
	waitUntil(f.T, "the nodes are admitted", func() bool { return c.Admit(f.Context()) == nil })
}

func (f *realFixture) must(errs ...error) {
	f.Helper()
	if err := errors.Join(errs...); err != nil {
		f.Fatal(err)
	}
}

// mustLock takes a lock that must be free.
func (f *realFixture) mustLock(
	c *redlock.Client, name string, opts ...redlock.LockOption,
) *redlock.Lock {
	f.Helper()
	var l *redlock.Lock
	f.must(realclient.RetryLate(func() (err error) {
		l, err = c.TryLock(f.Context(), name, opts...)
		return err
	}))
	return l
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

// lockWithin takes a lock that must become available within d. It allows another 30 s for a busy
// machine.
func (f *realFixture) lockWithin(d time.Duration, c *redlock.Client, name string) *redlock.Lock {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), d+30*time.Second)
	defer cancel()
	l, err := c.Lock(ctx, name)
	f.must(err)
	return l
}

// wantRefusal tries for a lock, and expects exactly these kinds of error.
func (f *realFixture) wantRefusal(
	c *redlock.Client, name string, want ...error,
) *redlock.RoundError {
	f.Helper()
	try := func() error {
		_, err := c.TryLock(f.Context(), name)
		return err
	}
	var err error
	if slices.Contains(want, redlock.ErrNoQuorum) {
		err = try()
	} else {
		err = realclient.RetryLate(try)
	}
	fixture.WantErr(f.T, err, want...)
	var round *redlock.RoundError
	if !errors.As(err, &round) {
		f.Fatalf("got error %v, want a RoundError", err)
	}
	return round
}

// awaitHeld retries until the client gets ErrHeld. The client has then also sampled the nodes'
// clocks.
func (f *realFixture) awaitHeld(c *redlock.Client, name string) {
	f.Helper()
	waitUntil(f.T, "the name is seen as held", func() bool {
		_, err := c.TryLock(f.Context(), name)
		return errors.Is(err, redlock.ErrHeld)
	})
}

// awaitNoKeys waits until no node has the key. Unlock returns earlier, after a majority.
func (f *realFixture) awaitNoKeys(name string) {
	f.Helper()
	waitUntil(f.T, "no node has the key", func() bool { return strings.Join(f.keys(name), "") == "" })
}

func (f *realFixture) mustUnlock(l *redlock.Lock) {
	f.Helper()
	f.must(realclient.RetryLate(func() error { return l.Unlock(f.Context()) }))
}

func (f *realFixture) wantHeld(l *redlock.Lock) {
	f.Helper()
	if left := l.Remaining(); left <= 0 {
		f.Errorf("%v remaining, want some; cause: %v", left, context.Cause(l.Context()))
	}
}

// do sends one command to each of these nodes, as a user with all permissions.
func (f *realFixture) do(nodes []int, command ...any) (answer any) {
	f.Helper()
	for _, i := range nodes {
		got, err := f.servers[i].Do(f.Context(), command...)
		if err != nil {
			f.Fatalf("node %d: %v: %v", i, command, err)
		}
		answer = got
	}
	return answer
}

// keys returns the owner token that each node has under a name; "": none.
func (f *realFixture) keys(name string) []string {
	f.Helper()
	keys := make([]string, len(f.servers))
	for i := range f.servers {
		if owner, ok := f.do([]int{i}, "GET", name).(string); ok {
			keys[i] = owner
		}
	}
	return keys
}

// upTo returns the numbers of the first n nodes.
func upTo(n int) (nodes []int) {
	for i := range n {
		nodes = append(nodes, i)
	}
	return nodes
}

// A contest is one client that holds a lock, and another that keeps trying for it.
type contest struct {
	first  *redlock.Lock
	second *redlock.Lock // won by the other client; nil: not yet
	double bool          // both were valid at one moment
}

// contend lets b try for the lock for d, or until it wins.
func (s *contest) contend(f *realFixture, b *redlock.Client, d time.Duration) {
	f.Helper()
	for began := time.Now(); time.Since(began) < d; time.Sleep(10 * time.Millisecond) {
		l, err := b.TryLock(f.Context(), s.first.Name())
		if err != nil {
			continue
		}
		s.second = l
		// A validity has no gaps. If both checks pass, the two locks were valid at the same moment.
		s.double = s.first.Remaining() > 0 && l.Remaining() > 0
		return
	}
}
