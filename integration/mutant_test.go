package integration

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/quorumlock/quorumlock/integration/internal/monotonic"
	"github.com/quorumlock/quorumlock/internal/testing/child"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
)

// These tests show that the history checker notices a bug in the product. Each removes one safety
// rule from the source, builds the tests with that change, and runs a scenario on real nodes. The
// history must be illegal with the change, and legal without it.

// A mutant is a change that removes one safety rule, as in integration/mutants, with a scenario
// that exposes it.
type mutant struct {
	file, old, new string
	nodes          int
	ttl, timeout   time.Duration // NodeTimeout
	scenario       func(r *recorder, cfg redlock.Config)
}

var mutants = map[string]mutant{
	"majority off by one": {
		file: "quorum/vote/majority.go", old: "return n/2 + 1", new: "return max(n/2, 1)",
		nodes: 5, ttl: 30 * time.Second, timeout: time.Second, scenario: disjointNodesScenario,
	},
	"release without owner check": {
		file: "internal/script/release.lua", old: "if holder ~= owner then",
		new:   "if holder == '' then",
		nodes: 5, ttl: 30 * time.Second, timeout: time.Second, scenario: foreignReleaseScenario,
	},
	"nodes without the key counted": {
		file: "quorum/vote/hold.go", old: "case t.Ours >= quorum:\n\t\treturn HoldKept",
		new:   "case t.Ours+t.Nobody >= quorum:\n\t\treturn HoldKept",
		nodes: 5, ttl: 6 * time.Second, timeout: time.Second, scenario: extendAfterFlushScenario,
	},
	"repaired keys counted": {
		file: "internal/script/extend.lua", old: "if not holder then\n    return '0', ''",
		new: "if not holder then\n    redis.call('SET', lock, owner, 'PX', ttl)\n" +
			"    return '+', ''",
		nodes: 3, ttl: 80 * time.Second, timeout: 20 * time.Second, scenario: repairRaceScenario,
	},
}

// A recorder builds a history from the steps of a test, all on the lock "k".
type recorder struct {
	*fixture
	history history
}

// tryLock makes one attempt, records it, and reports whether it succeeded.
func (r *recorder) tryLock(
	client int, c *redlock.Client, opts ...redlock.LockOption,
) (*redlock.Lock, bool) {
	e := entry{Client: client, Kind: kindAcquired, Name: "k", Call: monotonic.Now()}
	l, err := c.TryLock(r.Context(), "k", opts...)
	e.Return = monotonic.Now()
	if err != nil {
		e.Kind = kindFailed
	} else {
		e.Token = l.Token()
	}
	r.history.entries = append(r.history.entries, e)
	return l, err == nil
}

// observe records that the lock is still held, if it is.
func (r *recorder) observe(client int, l *redlock.Lock) {
	e := entry{Client: client, Kind: kindHeld, Name: "k", Token: l.Token(), Call: monotonic.Now()}
	if l.Remaining() > 0 {
		e.Return = monotonic.Now()
		r.history.entries = append(r.history.entries, e)
	}
}

// disjointNodesScenario lets two clients reach disjoint sets of nodes.
func disjointNodesScenario(r *recorder, cfg redlock.Config) {
	a, toA := r.isolatedClient(cfg)
	b, toB := r.isolatedClient(cfg)
	each(r.fixture, 3, toA, (*Proxy).Cut)
	each(r.fixture, 2, toB[3:], (*Proxy).Cut)
	first, ok := r.tryLock(0, a, redlock.WithoutRenewal())
	r.tryLock(1, b, redlock.WithoutRenewal())
	if ok {
		r.observe(0, first)
	}
}

// foreignReleaseScenario lets a contender try a held lock and lose the replies. The contender then
// releases the keys that it might have acquired.
func foreignReleaseScenario(r *recorder, cfg redlock.Config) {
	a := r.newClient(cfg)
	b, toB := r.isolatedClient(cfg)
	first, ok := r.tryLock(0, a, redlock.WithoutRenewal())
	if !ok {
		r.Fatal("the first client did not get the lock")
	}
	each(r.fixture, 3, toB, (*Proxy).LoseReplies)
	r.tryLock(1, b)
	each(r.fixture, 3, toB, (*Proxy).Heal)
	for end := time.Now().Add(10 * time.Second); time.Now().Before(end); {
		if _, ok := r.tryLock(2, a, redlock.WithoutRenewal()); ok {
			break
		}
	}
	r.observe(0, first)
}

// extendAfterFlushScenario flushes a majority while the lock is held. The holder extends the lock
// once, before those nodes vote again. A later extend could repair its key on some of them before
// the contender has all their votes.
func extendAfterFlushScenario(r *recorder, cfg redlock.Config) {
	a, b := r.newClient(cfg), r.newClient(cfg)
	first, ok := r.tryLock(0, a, redlock.WithoutRenewal())
	if !ok {
		r.Fatal("the first client did not get the lock")
	}
	r.sendToNodes(3, "FLUSHALL")
	flushedAt, extended := time.Now(), false
	r.waitFor(4*cfg.TTL, "the contender got the lock", func() bool {
		if !extended && time.Since(flushedAt) > cfg.TTL*2/3 {
			extended = true
			_ = first.Extend(r.Context())
		}
		_, ok := r.tryLock(1, b, redlock.WithoutRenewal())
		return ok
	})
	r.observe(0, first)
}

// repairRaceScenario lets a node vote for the contender and then lose its data, before the
// contender has its other votes. An extend from the first holder then reaches that node. All of
// this must happen within NodeTimeout, because the contender waits no longer than that for its
// votes.
func repairRaceScenario(r *recorder, cfg redlock.Config) {
	a, toA := r.isolatedClient(cfg)
	b := r.newClient(cfg)
	for _, c := range []*redlock.Client{a, b} { // so that both clients know the nodes
		l := r.lockWithin(cfg.NodeTimeout, c, "k")
		r.unlock(l)
		r.waitKeyGone(cfg.NodeTimeout, "k")
	}
	// Set the fencing counter to the same value on all nodes. The counters start slightly apart, at
	// the times when the nodes were admitted. If they differed, the contender would need to raise
	// the counter on the node that lost its key, and would fail.
	ahead := time.Now().Add(2 * cfg.TTL).UnixMicro()
	r.sendToNodes(3, "HSET", "ql:h:k", "token", ahead)
	first, ok := r.tryLock(0, a, redlock.WithoutRenewal(),
		redlock.WithTTL(cfg.NodeTimeout+2*time.Second))
	if !ok {
		r.Fatal("the first client did not get the lock")
	}
	r.waitOnAllNodes(b, "k")
	r.must(toA[2].Cut())
	r.sendToNodes(1, "DEL", "k") // a minority may lose the key

	// Freeze the last node while it still has the first holder's key, so that it answers the
	// contender only after that key has expired.
	left, err := r.Nodes[2].Do(r.Context(), "PTTL", "k")
	r.must(err)
	ends := time.Now().Add(time.Duration(left.(int64)) * time.Millisecond)
	r.waitFor(cfg.TTL, "the key is about to expire", func() bool {
		return time.Until(ends) < cfg.NodeTimeout-time.Second
	})
	r.must(r.Nodes[2].Pause())
	contenderDone := make(chan struct{})
	go func() { // nothing else is recorded until this returns
		defer close(contenderDone)
		r.tryLock(1, b, redlock.WithoutRenewal())
	}()
	r.waitFor(cfg.NodeTimeout, "the contender has a vote", func() bool {
		owner, err := r.Nodes[0].Do(r.Context(), "GET", "k")
		return err == nil && owner != nil
	})
	r.mustTryLock(b, "barrier") // once this is answered, the contender has received the vote
	each(r.fixture, 1, r.Nodes, (*Node).Kill)
	each(r.fixture, 1, r.Nodes, (*Node).StartEmpty)
	for first.Remaining() > 0 {
		ctx, cancel := context.WithTimeout(r.Context(), 200*time.Millisecond)
		err := first.Extend(ctx)
		cancel()
		if err == nil {
			break
		}
	}
	r.waitFor(cfg.NodeTimeout, "the first holder's key has expired",
		func() bool { return time.Until(ends) < 0 })
	r.must(r.Nodes[2].Unpause())
	<-contenderDone
	r.observe(0, first)
}

// scenarioVariable names the scenario that TestMutantScenario runs in a mutated binary.
const scenarioVariable = "QUORUMLOCK_SCENARIO"

// resultPrefix starts the line in which TestMutantScenario prints porcupine's result.
const resultPrefix = "porcupine result: "

func TestMutantScenario(t *testing.T) {
	name := os.Getenv(scenarioVariable)
	m, ok := mutants[name]
	if !ok {
		return // not started by TestTheCheckerCatchesMutants
	}
	t.Log(resultPrefix + string(m.checkScenario(t, name)))
}

// checkScenario runs the scenario on its own nodes and checks the history. Other processes do the
// same concurrently, so the visualization file is named after the mutant.
func (m mutant) checkScenario(t *testing.T, name string) porcupine.CheckResult {
	t.Helper()
	r := &recorder{fixture: newFixture(t, m.nodes)}
	r.admittedClient(redlock.Config{TTL: m.ttl})
	m.scenario(r, redlock.Config{TTL: m.ttl, NodeTimeout: m.timeout})
	result, htmlPath, err := r.history.check("mutant-" + strings.ReplaceAll(name, " ", "-"))
	r.must(err)
	if htmlPath != "" {
		r.must(os.Remove(htmlPath))
	}
	return result
}

func TestTheCheckerCatchesMutants(t *testing.T) {
	t.Parallel()
	long.Test(t)
	for name, m := range mutants {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := m.checkScenario(t, name); got != porcupine.Ok {
				t.Errorf("without the mutation, porcupine says %v, want Ok", got)
			}
			cmd := exec.CommandContext(t.Context(), m.build(t), "-test.run=^TestMutantScenario$",
				"-test.v")
			cmd.Env = append(os.Environ(), scenarioVariable+"="+name)
			var out strings.Builder
			cmd.Stdout, cmd.Stderr = &out, &out
			p, err := child.Start(cmd)
			if err != nil {
				t.Fatal(err)
			}
			<-p.Done()
			want := resultPrefix + string(porcupine.Illegal)
			if !p.State().Success() || !strings.Contains(out.String(), want) {
				t.Errorf("with the mutation: %v, want %q in:\n%s", p.State(), want, &out)
			}
		})
	}
}

// build compiles the test binary with the mutation. It changes no file in the tree.
func (m mutant) build(t *testing.T) string {
	t.Helper()
	source, err := filepath.Abs(filepath.Join("..", m.file))
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(source)
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(string(text), m.old); n != 1 {
		t.Fatalf("%s has %q %d times, want once", m.file, m.old, n)
	}
	dir := t.TempDir()
	changed, overlay := filepath.Join(dir, "changed"), filepath.Join(dir, "overlay.json")
	replace, err := json.Marshal(map[string]any{"Replace": map[string]string{source: changed}})
	if err != nil {
		t.Fatal(err)
	}
	for path, text := range map[string]string{
		changed: strings.Replace(string(text), m.old, m.new, 1), overlay: string(replace),
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	binary := filepath.Join(dir, "mutant.test")
	cmd := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay", overlay,
		"-o", binary, ".")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	return binary
}
