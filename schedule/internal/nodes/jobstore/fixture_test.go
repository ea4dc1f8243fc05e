package jobstore_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/nodes/nodelist"
	"github.com/quorumlock/quorumlock/internal/nodes/timing"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// NodeTimeout and TTL in these tests.
const (
	timeout = 100 * time.Millisecond
	ttl     = 10 * time.Second
)

// A fixture is an engine with in-memory nodes, in a synctest bubble.
type fixture struct {
	*quorum.Engine
	group *member.Group
	store *jobstore.Store
	t     *testing.T
	nodes []*fakenode.Node

	before []map[string]int // each node's command counts when the test began

	mu      sync.Mutex
	reports []string // what the engine's callbacks have reported
}

// open creates the engine.
func (f *fixture) open(nodes []redisnode.Node, settings guard.Settings) {
	f.group = member.NewGroup(nodes, settings)
	f.Engine = quorum.New(f.group, new(nodelist.Watch))
	f.store = jobstore.New(f.group, f.Engine)
}

// withList returns a fixture whose engine has only the given nodes of f. joining refers to their
// positions in that list. The caller must stop the fixture.
func (f *fixture) withList(joining vote.Set, indexes ...int) *fixture {
	other := &fixture{t: f.t}
	var links []redisnode.Node
	for _, i := range indexes {
		other.nodes, links = append(other.nodes, f.nodes[i]), append(links, f.nodes[i].Link())
	}
	other.open(links, guard.Settings{Limits: timing.Fixed(timeout), MaxTTL: ttl,
		DriftFactor: 0.01, Clock: clock.System{}, Joining: joining})
	return other
}

// count returns how often node i has run a script since the test began.
func (f *fixture) count(i int, script string) int {
	return f.nodes[i].Count(script) - f.before[i][script]
}

func (f *fixture) stop() {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 4*timeout)
	defer cancel()
	if err := f.Close(ctx); err != nil {
		f.t.Errorf("Close: %v", err)
	}
}

// acquire makes one bid.
func (f *fixture) acquire(name string) quorum.Outcome {
	return f.acquireAs(context.Background(), name, vote.NewToken("test"))
}

func (f *fixture) acquireAs(ctx context.Context, name, token string) quorum.Outcome {
	return f.Acquire(ctx, quorum.Claim{
		Name: name, Token: token, TTL: ttl, Deadline: time.Now().Add(2 * timeout)})
}

// mustAcquire makes one bid, which must win. Voters includes all nodes that answered at the
// same virtual time.
func (f *fixture) mustAcquire(name string) quorum.Outcome {
	f.t.Helper()
	out := f.acquire(name)
	if out.Verdict != vote.Won {
		f.t.Fatalf("acquire %q: %v %v, want won", name, out.Verdict, out.Errs)
	}
	synctest.Wait()
	out.Voters = out.Hold.Voters()
	return out
}

// release releases a lock, and waits until the outcome is decided.
func (f *fixture) release(h *quorum.Hold) quorum.ReleaseResult {
	freed := make(chan quorum.ReleaseResult, 1)
	h.Release(0, func(result quorum.ReleaseResult) { freed <- result })
	return <-freed
}

// all returns the set of n nodes.
func all(n int) vote.Set { return 1<<n - 1 }

// withEngine runs a test with an engine of n nodes. It closes the engine afterwards, and the bubble
// fails the test if a goroutine is left.
func withEngine(t *testing.T, n int, test func(*fixture)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t}
		var nodes []redisnode.Node
		for i := range n {
			node := fakenode.New(fmt.Sprintf("n%d", i+1))
			f.nodes = append(f.nodes, node)
			nodes = append(nodes, node)
		}
		f.start(nodes)
		test(f)
		f.stop()
	})
}

// withGuardedEngine runs a test with an engine that has the restart guard on, and n new nodes.
func withGuardedEngine(t *testing.T, n int, test func(*fixture)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t}
		var nodes []redisnode.Node
		for i := range n {
			f.nodes = append(f.nodes, fakenode.New(string(rune('a'+i))+":1"))
			nodes = append(nodes, f.nodes[i])
		}
		report := func(text string) {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.reports = append(f.reports, text)
		}
		f.open(nodes, guard.Settings{
			Limits: timing.Fixed(timeout), MaxTTL: ttl, DriftFactor: 0.01, Clock: clock.System{},
			Guard:            true,
			OnLocalClockStep: func(d time.Duration) { report("local step " + d.String()) },
			Warn:             func(_ int, text string) { report(text) },
			OnHealthChange: func(_ int, err error) {
				if err != nil {
					report(err.Error())
				}
			},
		})
		test(f)
		f.stop()
	})
}

// start creates the engine, and takes one lock to complete the handshakes.
func (f *fixture) start(nodes []redisnode.Node) {
	began := time.Now()
	f.open(nodes, guard.Settings{
		Limits: timing.Fixed(timeout), MaxTTL: ttl, DriftFactor: 0.01, Clock: clock.System{},
		OnHealthChange: func(node int, err error) {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.reports = append(f.reports,
				fmt.Sprintf("%v: node %d: %v", time.Since(began), node, err))
		},
	})
	f.release(f.mustAcquire("warm").Hold)
	synctest.Wait()
	f.before = nil
	for _, n := range f.nodes {
		f.before = append(f.before, n.Counts())
	}
}

// reported returns what the engine's callbacks have reported so far.
func (f *fixture) reported() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]string(nil), f.reports...)
}

// A spyNode is a node whose batches the test can inspect.
type spyNode struct {
	*fakenode.Node
	exec func(ctx context.Context, batch *redisnode.Batch) error // replaces Exec if not nil

	mu    sync.Mutex
	sizes []int
}

func (n *spyNode) Exec(ctx context.Context, batch *redisnode.Batch) error {
	n.mu.Lock()
	n.sizes = append(n.sizes, len(batch.Calls))
	n.mu.Unlock()
	if n.exec != nil {
		return n.exec(ctx, batch)
	}
	return n.Node.Exec(ctx, batch)
}

func (n *spyNode) batches() []int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.sizes)
}

// useSpyNodes restarts the engine with new spy nodes.
func (f *fixture) useSpyNodes() []*spyNode {
	f.stop()
	var spies []*spyNode
	var nodes []redisnode.Node
	for i, n := range f.nodes {
		f.nodes[i] = fakenode.New(n.Name())
		spies = append(spies, &spyNode{Node: f.nodes[i]})
		nodes = append(nodes, spies[i])
	}
	f.start(nodes)
	return spies
}

// useDistantNode makes the first node a spy node with the given round-trip time. It runs until the
// sender's estimate reflects only that time. It also returns the number of batches so far.
func (f *fixture) useDistantNode(rtt time.Duration) (node *spyNode, before int) {
	node = f.useSpyNodes()[0]
	node.Faults().DelayReplies(fakenode.Fixed(rtt))
	for began := time.Now(); time.Since(began) < 11*time.Second; {
		f.mustAcquire(fmt.Sprint("far ", time.Since(began)))
	}
	time.Sleep(rtt)
	return node, len(node.batches())
}
