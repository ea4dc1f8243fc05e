package integration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/redlock"
)

// These tests run in real time. Timeouts are therefore long enough for a busy machine, and tests
// wait for events with a deadline instead of sleeping.

// ttl is the default TTL in these tests. A node may take a quarter of it to answer. A lock
// outlasts a stall of about half its TTL, and a busy machine stalls for up to 2 s.
const ttl = 6 * time.Second

// settleTimeout limits a wait for nodes that have no fault. A busy machine can make all their
// answers late for more than 20 s.
const settleTimeout = 2 * time.Minute

// A fixture has the nodes of one test, and creates clients for them.
type fixture struct {
	*testing.T
	*Cluster

	direct atomic.Bool // see loggingClient
}

func newFixture(t *testing.T, count int, opts ...Option) *fixture {
	t.Helper()
	c := ForTest(t, count, opts...)
	return &fixture{T: t, Cluster: c}
}

// newClient creates a client. By default it uses the fixture's nodes and ttl.
func (f *fixture) newClient(cfg redlock.Config) *redlock.Client {
	f.Helper()
	if cfg.Addrs == nil && cfg.Redis == nil {
		cfg.Addrs = f.Addrs()
	}
	if cfg.TTL == 0 {
		cfg.TTL = ttl
	}
	if cfg.NodeTimeout == 0 {
		cfg.NodeTimeout = min(cfg.TTL/4, 3*time.Second)
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	c, err := redlock.New(cfg)
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { c.Close() }) // nodes may be down by now, so ignore the error
	return c
}

// admittedClient creates a client and admits all nodes, so that they vote at once.
func (f *fixture) admittedClient(cfg redlock.Config) *redlock.Client {
	f.Helper()
	c := f.newClient(cfg)
	f.admit(c)
	return c
}

// admit lets all nodes vote. It retries, because nodes can answer late on a machine that has just
// started many containers.
func (f *fixture) admit(c *redlock.Client) {
	f.Helper()
	f.waitFor(settleTimeout, "all nodes are admitted",
		func() bool { return c.Admit(f.Context()) == nil })
}

// isolatedClient creates a client with its own proxies, so that it can be partitioned alone.
func (f *fixture) isolatedClient(cfg redlock.Config) (*redlock.Client, Proxies) {
	f.Helper()
	proxies, err := f.NewProxies()
	f.must(err)
	cfg.Addrs = proxies.Addrs()
	return f.newClient(cfg), proxies
}

func (f *fixture) must(errs ...error) {
	f.Helper()
	if err := errors.Join(errs...); err != nil {
		f.Fatal(err)
	}
}

// each calls do for the first count nodes or proxies, in order.
func each[T any](f *fixture, count int, items []T, do func(T) error) {
	f.Helper()
	for i, item := range items[:count] {
		if err := do(item); err != nil {
			f.Fatalf("node %d: %v", i, err)
		}
	}
}

// mustTryLock takes a lock that must be free. It tries again only if a node has answered late.
func (f *fixture) mustTryLock(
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

// lockWithin takes a lock. Within d it must become free, and enough nodes must vote.
func (f *fixture) lockWithin(d time.Duration, c *redlock.Client, name string) *redlock.Lock {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), d)
	defer cancel()
	l, err := c.Lock(ctx, name)
	f.must(err)
	return l
}

// wantRefused calls TryLock, which must fail with want.
func (f *fixture) wantRefused(c *redlock.Client, name string, want error) *redlock.RoundError {
	f.Helper()
	l, err := c.TryLock(f.Context(), name)
	if l != nil || !errors.Is(err, want) {
		f.Fatalf("%s: got %v, %v; want %v", name, l, err, want)
	}
	if want == redlock.ErrNoQuorum && errors.Is(err, redlock.ErrHeld) {
		f.Errorf("%s: %v matches both ErrHeld and ErrNoQuorum", name, err)
	}
	var round *redlock.RoundError
	if !errors.As(err, &round) {
		f.Fatalf("got a %T, want a RoundError", err)
	}
	return round
}

// wantNodeErrors calls TryLock, which must fail with ErrNoQuorum. The errors of at least minNodes
// nodes must contain text. It retries for a while, because a node whose state has just changed may
// answer late, or may be skipped until the next probe. Every attempt must fail.
func (f *fixture) wantNodeErrors(
	c *redlock.Client, name string, minNodes int, text string,
) *redlock.RoundError {
	f.Helper()
	var round *redlock.RoundError
	if !f.eventually(10*time.Second, func() bool {
		round = f.wantRefused(c, name, redlock.ErrNoQuorum)
		n := 0
		for _, e := range round.Errs {
			if strings.Contains(e.Error(), text) {
				n++
			}
		}
		return n >= minNodes
	}) {
		f.Fatalf("fewer than %d nodes report %q: %v", minNodes, text, round)
	}
	return round
}

func (f *fixture) unlock(l *redlock.Lock) {
	f.Helper()
	f.must(l.Unlock(f.Context()))
}

func (f *fixture) wantHeld(l *redlock.Lock) {
	f.Helper()
	if left := l.Remaining(); left <= 0 || l.Context().Err() != nil {
		f.Errorf("%v remaining, want some; cause: %v", left, context.Cause(l.Context()))
	}
}

// wantLostWithin waits until the lock's context ends with ErrLost. It fails the test after d.
func (f *fixture) wantLostWithin(d time.Duration, l *redlock.Lock) {
	f.Helper()
	if !f.eventually(d, func() bool { return l.Context().Err() != nil }) {
		f.Fatalf("not lost after %v, %v remaining", d, l.Remaining())
	}
	if cause := context.Cause(l.Context()); !errors.Is(cause, redlock.ErrLost) {
		f.Errorf("the context ended with %v, want ErrLost", cause)
	}
}

// waitFor waits until cond returns true. It fails the test after d.
func (f *fixture) waitFor(d time.Duration, name string, cond func() bool) {
	f.Helper()
	if !f.eventually(d, cond) {
		f.Fatalf("timed out after %v waiting until %s", d, name)
	}
}

// eventually reports whether cond returns true within d.
func (f *fixture) eventually(d time.Duration, cond func() bool) bool {
	ctx, cancel := context.WithTimeout(f.Context(), d)
	defer cancel()
	return poll(ctx, cond) == nil
}

// owners returns the owner token that each node stores under name, or "" if it has none.
func (f *fixture) owners(name string) []string {
	f.Helper()
	keys := make([]string, len(f.Nodes))
	for i, n := range f.Nodes {
		owner, err := n.Do(f.Context(), "GET", name)
		f.must(err)
		keys[i], _ = owner.(string)
	}
	return keys
}

// waitOnAllNodes waits until c sees the lock's key on all nodes, with no key about to expire. Only
// then can the lock survive the loss of any two of five nodes. A node that answered too late gets
// the key with the next renewal, and a node that was frozen may have an old key.
func (f *fixture) waitOnAllNodes(c *redlock.Client, name string) {
	f.Helper()
	f.waitFor(settleTimeout, fmt.Sprintf("all nodes have %q", name), func() bool {
		status, err := c.Inspect(f.Context(), name)
		if err != nil || status.Votes < status.Nodes {
			return false
		}
		byLeft := func(a, b redlock.NodeLock) int { return cmp.Compare(a.Remaining, b.Remaining) }
		shortest := slices.MinFunc(status.PerNode, byLeft)
		longest := slices.MaxFunc(status.PerNode, byLeft)
		return shortest.Remaining >= longest.Remaining/2
	})
}

// waitAllVoting waits until all nodes answer c and vote.
func (f *fixture) waitAllVoting(c *redlock.Client) {
	f.Helper()
	f.waitFor(settleTimeout, "all nodes answer, and vote", func() bool {
		return !slices.ContainsFunc(c.Nodes(f.Context()),
			func(n redlock.NodeStatus) bool { return n.Err != nil })
	})
}

// waitKeyGone waits until no node has the key. Unlock returns earlier, as soon as a majority has
// confirmed.
func (f *fixture) waitKeyGone(d time.Duration, name string) {
	f.Helper()
	f.waitFor(d, fmt.Sprintf("no node has %q", name),
		func() bool { return strings.Join(f.owners(name), "") == "" })
}

// A criticalSection is protected by a lock. It detects two clients with valid locks inside it.
type criticalSection struct {
	mu     sync.Mutex
	holder *redlock.Lock
}

// use stays in the critical section for a moment, so that an overlap would be detected.
func (cs *criticalSection) use(ctx context.Context, t *testing.T, l *redlock.Lock) {
	cs.mu.Lock()
	other := cs.holder
	cs.holder = l
	cs.mu.Unlock()
	if other != nil && other.Remaining() > 0 && l.Remaining() > 0 {
		t.Errorf("%s: two holders, with tokens %d and %d", l.Name(), other.Token(), l.Token())
	}
	select {
	case <-time.After(time.Millisecond):
	case <-ctx.Done():
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.holder == l {
		cs.holder = nil
	}
}

// A contest is a held lock that a second client keeps trying to take.
type contest struct {
	first  *redlock.Lock
	second *redlock.Lock // nil until the contender wins
}

// startContest takes a free lock, and waits until all nodes have its key. After that, any minority
// may fail. It tries again if a busy machine delays the first connections.
func (f *fixture) startContest(c *redlock.Client, name string) *contest {
	f.Helper()
	contested := &contest{first: f.lockWithin(settleTimeout, c, name)}
	f.waitOnAllNodes(c, name)
	return contested
}

// contenderWins lets b retry the lock for up to d, and reports whether b got it. If so, the first
// lock must have ended.
func (contested *contest) contenderWins(f *fixture, b *redlock.Client, d time.Duration) bool {
	f.Helper()
	for start := time.Now(); time.Since(start) < d; time.Sleep(10 * time.Millisecond) {
		l, err := b.TryLock(f.Context(), contested.first.Name())
		if err != nil {
			if !errors.Is(err, redlock.ErrHeld) && !errors.Is(err, redlock.ErrNoQuorum) {
				f.Fatalf("the contender got an unexpected error: %v", err)
			}
			continue
		}
		contested.second = l
		f.Logf("the contender has won; the first lock ended with: %v",
			context.Cause(contested.first.Context()))
		if left := contested.first.Remaining(); left > 0 && l.Remaining() > 0 {
			f.Errorf("two holders: the first lock is valid for another %v", left)
		}
		if contested.first.Context().Err() == nil {
			f.Error("the contender got the lock, but the first holder's context has not ended")
		}
		if l.Token() <= contested.first.Token() {
			f.Errorf("token %d is not above the previous token %d", l.Token(), contested.first.Token())
		}
		return true
	}
	return false
}

// sendToNodes sends a command to each of the first count nodes, as the admin user.
func (f *fixture) sendToNodes(count int, command ...any) {
	f.Helper()
	each(f, count, f.Nodes, func(n *Node) error {
		_, err := n.Do(f.Context(), command...)
		return err
	})
}
