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
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// These tests run in real time. Timeouts are therefore long enough for a busy machine, and tests
// wait for events with a deadline instead of sleeping.

// ttl is the default TTL in these tests. A node may take a quarter of it to answer.
const ttl = 3 * time.Second

// A fixture has the nodes of one test, and creates clients for them.
type rig struct {
	*testing.T
	*Cluster
}

func on(t *testing.T, count int, opts ...Option) *rig {
	t.Helper()
	c := ForTest(t, count, opts...)
	exercise(t, c.Nodes)
	return &rig{T: t, Cluster: c}
}

// newClient creates a client. By default it uses the fixture's nodes and ttl.
func (r *rig) open(cfg redlock.Config) *redlock.Client {
	r.Helper()
	if cfg.Addrs == nil && cfg.Clients == nil {
		cfg.Addrs = r.Addrs()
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
		r.Fatal(err)
	}
	r.Cleanup(func() { c.Close() }) // nodes may be down by now, so ignore the error
	return c
}

// admittedClient creates a client and admits all nodes, so that they vote at once.
func (r *rig) admitted(cfg redlock.Config) *redlock.Client {
	r.Helper()
	c := r.open(cfg)
	r.admit(c)
	return c
}

// admit lets all nodes vote. It retries, because nodes can answer late on a machine that has just
// started many containers.
func (r *rig) admit(c *redlock.Client) {
	r.Helper()
	r.within(20*time.Second, "all nodes are admitted",
		func() bool { return c.Admit(r.Context()) == nil })
}

// isolatedClient creates a client with its own proxies, so that it can be partitioned alone.
func (r *rig) apart(cfg redlock.Config) (*redlock.Client, Ways) {
	r.Helper()
	ways, err := r.Ways()
	r.must(err)
	cfg.Addrs = ways.Addrs()
	return r.open(cfg), ways
}

func (r *rig) must(errs ...error) {
	r.Helper()
	if err := errors.Join(errs...); err != nil {
		r.Fatal(err)
	}
}

// each calls do for the first count nodes or proxies, in order.
func each[T any](r *rig, count int, of []T, do func(T) error) {
	r.Helper()
	for i, one := range of[:count] {
		if err := do(one); err != nil {
			r.Fatalf("node %d: %v", i, err)
		}
	}
}

// mustTryLock takes a lock that must be free.
func (r *rig) take(c *redlock.Client, name string, opts ...redlock.LockOption) *redlock.Lock {
	r.Helper()
	l, err := c.TryLock(r.Context(), name, opts...)
	r.must(err)
	return l
}

// lockWithin takes a lock. Within d it must become free, and enough nodes must vote.
func (r *rig) takeWithin(d time.Duration, c *redlock.Client, name string) *redlock.Lock {
	r.Helper()
	ctx, cancel := context.WithTimeout(r.Context(), d)
	defer cancel()
	l, err := c.Lock(ctx, name)
	r.must(err)
	return l
}

// wantRefused calls TryLock, which must fail with want.
func (r *rig) refused(c *redlock.Client, name string, want error) *redlock.RoundError {
	r.Helper()
	l, err := c.TryLock(r.Context(), name)
	if l != nil || !errors.Is(err, want) {
		r.Fatalf("%s: got %v, %v; want %v", name, l, err, want)
	}
	if want == redlock.ErrNoQuorum && errors.Is(err, redlock.ErrHeld) {
		r.Errorf("%s: %v is both busy and broken", name, err)
	}
	var round *redlock.RoundError
	if !errors.As(err, &round) {
		r.Fatalf("got a %T, want a RoundError", err)
	}
	return round
}

// wantNodeErrors calls TryLock, which must fail with ErrNoQuorum. The errors of at least minNodes
// nodes must contain text. It retries for a while, because a node whose state has just changed may
// answer late, or may be skipped until the next probe. Every attempt must fail.
func (r *rig) says(c *redlock.Client, name string, least int, words string) *redlock.RoundError {
	r.Helper()
	var round *redlock.RoundError
	if !r.becomes(10*time.Second, func() bool {
		round = r.refused(c, name, redlock.ErrNoQuorum)
		n := 0
		for _, e := range round.Errs {
			if strings.Contains(e.Error(), words) {
				n++
			}
		}
		return n >= least
	}) {
		r.Fatalf("fewer than %d nodes say %q: %v", least, words, round)
	}
	return round
}

// wantFastLocks takes and releases count locks. It fails the test if the client seems to have
// waited for unresponsive nodes, which takes NodeTimeout each time.
func (r *rig) quick(c *redlock.Client, count int) {
	r.Helper()
	began := time.Now()
	for i := range count {
		r.free(r.take(c, fmt.Sprint("beside it ", i)))
	}
	took := time.Since(began)
	r.Logf("%d locks meanwhile: %v", count, took.Round(time.Millisecond))
	// Allow one NodeTimeout, until the client knows that the nodes are unresponsive. The rest is a
	// margin for a busy machine.
	if took > ttl/4+time.Duration(count)*ttl/8 {
		r.Errorf("%d locks took %v: nodes that do not answer are waited for", count, took)
	}
}

func (r *rig) free(l *redlock.Lock) {
	r.Helper()
	r.must(l.Unlock(r.Context()))
}

func (r *rig) held(l *redlock.Lock) {
	r.Helper()
	if left := l.Remaining(); left <= 0 || l.Context().Err() != nil {
		r.Errorf("%v remaining, want some; cause: %v", left, context.Cause(l.Context()))
	}
}

// wantLostWithin waits until the lock's context ends with ErrLost. It fails the test after d.
func (r *rig) lostWithin(d time.Duration, l *redlock.Lock) {
	r.Helper()
	if !r.becomes(d, func() bool { return l.Context().Err() != nil }) {
		r.Fatalf("not lost after %v, %v remaining", d, l.Remaining())
	}
	if cause := context.Cause(l.Context()); !errors.Is(cause, redlock.ErrLost) {
		r.Errorf("the context ended for %v, want ErrLost", cause)
	}
}

// waitFor waits until cond returns true. It fails the test after d.
func (r *rig) within(d time.Duration, what string, so func() bool) {
	r.Helper()
	if !r.becomes(d, so) {
		r.Fatalf("not within %v: %s", d, what)
	}
}

// eventually reports whether cond returns true within d.
func (r *rig) becomes(d time.Duration, so func() bool) bool {
	ctx, cancel := context.WithTimeout(r.Context(), d)
	defer cancel()
	return poll(ctx, so) == nil
}

// owners returns the owner token that each node stores under name, or "" if it has none.
func (r *rig) keys(name string) []string {
	r.Helper()
	keys := make([]string, len(r.Nodes))
	for i, n := range r.Nodes {
		owner, err := n.Do(r.Context(), "GET", name)
		r.must(err)
		keys[i], _ = owner.(string)
	}
	return keys
}

// waitOnAllNodes waits until c sees the lock's key on all nodes, with no key about to expire. Only
// then can the lock survive the loss of any two of five nodes. A node that answered too late gets
// the key with the next renewal, and a node that was frozen may have an old key.
func (r *rig) everywhere(c *redlock.Client, name string) {
	r.Helper()
	r.within(20*time.Second, fmt.Sprintf("all nodes have %q", name), func() bool {
		status, err := c.Inspect(r.Context(), name)
		if err != nil || status.Votes < status.Nodes {
			return false
		}
		byLeft := func(a, b redlock.NodeLock) int { return cmp.Compare(a.Remaining, b.Remaining) }
		least, most := slices.MinFunc(status.PerNode, byLeft), slices.MaxFunc(status.PerNode, byLeft)
		return least.Remaining >= most.Remaining/2
	})
}

// waitAllVoting waits until all nodes answer c and vote.
func (r *rig) answering(c *redlock.Client) {
	r.Helper()
	r.within(20*time.Second, "all nodes answer, and vote", func() bool {
		return !slices.ContainsFunc(c.Nodes(r.Context()),
			func(n redlock.NodeStatus) bool { return n.Err != nil })
	})
}

// waitKeyGone waits until no node has the key. Unlock returns earlier, as soon as a majority has
// confirmed.
func (r *rig) gone(d time.Duration, name string) {
	r.Helper()
	r.within(d, fmt.Sprintf("no node has %q", name),
		func() bool { return strings.Join(r.keys(name), "") == "" })
}

// A criticalSection is protected by a lock. It detects two clients with valid locks inside it.
type room struct {
	mu sync.Mutex
	in *redlock.Lock
}

// use stays in the critical section for a moment, so that an overlap would be detected.
func (m *room) use(ctx context.Context, t *testing.T, l *redlock.Lock) {
	m.mu.Lock()
	other := m.in
	m.in = l
	m.mu.Unlock()
	if other != nil && other.Remaining() > 0 && l.Remaining() > 0 {
		t.Errorf("%s: two are in it, with tokens %d and %d", l.Name(), other.Token(), l.Token())
	}
	select {
	case <-time.After(time.Millisecond):
	case <-ctx.Done():
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.in == l {
		m.in = nil
	}
}

// A contest is a held lock that a second client keeps trying to take.
type struggle struct {
	first  *redlock.Lock
	second *redlock.Lock // nil until the contender wins
}

// startContest takes a free lock, and waits until all nodes have its key. After that, any minority
// may fail.
func (r *rig) contest(c *redlock.Client, name string) *struggle {
	r.Helper()
	s := &struggle{first: r.take(c, name)}
	r.everywhere(c, name)
	return s
}

// contenderWins lets b retry the lock for up to d, and reports whether b got it. If so, the first
// lock must have ended.
func (s *struggle) rival(r *rig, b *redlock.Client, d time.Duration) bool {
	r.Helper()
	for began := time.Now(); time.Since(began) < d; time.Sleep(10 * time.Millisecond) {
		l, err := b.TryLock(r.Context(), s.first.Name())
		if err != nil {
			if !errors.Is(err, redlock.ErrHeld) && !errors.Is(err, redlock.ErrNoQuorum) {
				r.Fatalf("the rival is told %v", err)
			}
			continue
		}
		s.second = l
		if left := s.first.Remaining(); left > 0 && l.Remaining() > 0 {
			r.Errorf("two holders: the first for %v more", left)
		}
		if s.first.Context().Err() == nil {
			r.Error("the rival has it, and the first's context is not done")
		}
		if l.Token() <= s.first.Token() {
			r.Errorf("token %d after %d", l.Token(), s.first.Token())
		}
		return true
	}
	return false
}
