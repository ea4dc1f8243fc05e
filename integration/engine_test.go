package integration

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/quorumlock/quorumlock/redlock"
)

// These tests show that the history checker notices a bug in the product. Each removes one safety
// rule from the source, builds the tests with that change, and runs a scenario on real nodes. The
// history must be illegal with the change, and legal without it.

// A mutant is a change that removes one safety rule, as in internal/tools/mutants, with a scenario
// that exposes it.
type brokenEngine struct {
	file, old, new string
	nodes          int
	ttl, timeout   time.Duration // NodeTimeout
	play           func(w *witness, cfg redlock.Config)
}

var brokenEngines = map[string]brokenEngine{
	"majority off by one": {
		file: "quorum/vote/majority.go", old: "return n/2 + 1", new: "return max(n/2, 1)",
		nodes: 5, ttl: 30 * time.Second, timeout: time.Second, play: playMajority,
	},
	"release without owner check": {
		file: "internal/script/release.lua", old: "if holder ~= owner then", new: "if holder == '' then",
		nodes: 5, ttl: 30 * time.Second, timeout: time.Second, play: playRelease,
	},
	"nodes without the key counted": {
		file: "quorum/vote/hold.go", old: "case t.Ours >= quorum:\n\t\treturn HoldKept",
		new:   "case t.Ours+t.Nobody >= quorum:\n\t\treturn HoldKept",
		nodes: 5, ttl: 6 * time.Second, timeout: time.Second, play: playExtend,
	},
	"planted keys counted": {
		file: "internal/script/extend.lua", old: "if not holder then\n    return '0', ''",
		new:   "if not holder then\n    redis.call('SET', lock, owner, 'PX', ttl)\n    return '+', ''",
		nodes: 3, ttl: 80 * time.Second, timeout: 20 * time.Second, play: playPlant,
	},
}

// disjointNodesScenario lets two clients reach disjoint sets of nodes.
func playMajority(w *witness, cfg redlock.Config) {
	a, toA := w.apart(cfg)
	b, toB := w.apart(cfg)
	each(w.rig, 3, toA, (*Way).Cut)
	each(w.rig, 2, toB[3:], (*Way).Cut)
	first, ok := w.gains(0, a, redlock.WithoutRenewal())
	w.gains(1, b, redlock.WithoutRenewal())
	if ok {
		w.looks(0, first)
	}
}

// foreignReleaseScenario lets a contender try a held lock and lose the replies. The contender then
// releases the keys that it might have acquired.
func playRelease(w *witness, cfg redlock.Config) {
	a := w.open(cfg)
	b, toB := w.apart(cfg)
	first, ok := w.gains(0, a, redlock.WithoutRenewal())
	if !ok {
		w.Fatal("the first has no lock")
	}
	each(w.rig, 3, toB, (*Way).LoseReplies)
	w.gains(1, b)
	each(w.rig, 3, toB, (*Way).Heal)
	for end := time.Now().Add(10 * time.Second); time.Now().Before(end); {
		if _, ok := w.gains(2, a, redlock.WithoutRenewal()); ok {
			break
		}
	}
	w.looks(0, first)
}

// extendAfterFlushScenario flushes a majority while the lock is held. The holder extends the lock
// once, before those nodes vote again. A later extend could repair its key on some of them before
// the contender has all their votes.
func playExtend(w *witness, cfg redlock.Config) {
	a, b := w.open(cfg), w.open(cfg)
	first, ok := w.gains(0, a, redlock.WithoutRenewal())
	if !ok {
		w.Fatal("the first has no lock")
	}
	w.do(3, "FLUSHALL")
	forgot, extended := time.Now(), false
	w.within(4*cfg.TTL, "the rival has it", func() bool {
		if !extended && time.Since(forgot) > cfg.TTL*2/3 {
			extended = true
			_ = first.Extend(w.Context())
		}
		_, ok := w.gains(1, b, redlock.WithoutRenewal())
		return ok
	})
	w.looks(0, first)
}

// repairRaceScenario lets a node vote for the contender and then lose its data, before the
// contender has its other votes. An extend from the first holder then reaches that node. All of
// this must happen within NodeTimeout, because the contender waits no longer than that for its
// votes.
func playPlant(w *witness, cfg redlock.Config) {
	a, toA := w.apart(cfg)
	b := w.open(cfg)
	for _, c := range []*redlock.Client{a, b} { // so that both clients know the nodes
		l := w.takeWithin(cfg.NodeTimeout, c, "k")
		w.free(l)
		w.gone(cfg.NodeTimeout, "k")
	}
	// Set the fencing counter to the same value on all nodes. The counters start slightly apart, at
	// the times when the nodes were admitted. If they differed, the contender would need to raise
	// the counter on the node that lost its key, and would fail.
	ahead := time.Now().Add(2 * cfg.TTL).UnixMicro()
	w.do(3, "HSET", "ql:h:k", "token", ahead)
	first, ok := w.gains(0, a, redlock.WithoutRenewal(),
		redlock.WithTTL(cfg.NodeTimeout+2*time.Second))
	if !ok {
		w.Fatal("the first has no lock")
	}
	w.everywhere(b, "k")
	w.must(toA[2].Cut())
	w.do(1, "DEL", "k") // a minority may lose the key

	// Freeze the last node while it still has the first holder's key, so that it answers the
	// contender only after that key has expired.
	left, err := w.Nodes[2].Do(w.Context(), "PTTL", "k")
	w.must(err)
	ends := time.Now().Add(time.Duration(left.(int64)) * time.Millisecond)
	w.within(cfg.TTL, "it is time for the rival", func() bool {
		return time.Until(ends) < cfg.NodeTimeout-time.Second
	})
	w.must(w.Nodes[2].Pause())
	rival := make(chan struct{})
	go func() { // nothing else is recorded until this returns
		defer close(rival)
		w.gains(1, b, redlock.WithoutRenewal())
	}()
	w.within(cfg.NodeTimeout, "the rival has a vote", func() bool {
		owner, err := w.Nodes[0].Do(w.Context(), "GET", "k")
		return err == nil && owner != nil
	})
	w.take(b, "behind it") // once this is answered, the contender has received the vote
	each(w.rig, 1, w.Nodes, (*Node).Kill)
	each(w.rig, 1, w.Nodes, (*Node).StartEmpty)
	for first.Remaining() > 0 {
		ctx, cancel := context.WithTimeout(w.Context(), 200*time.Millisecond)
		err := first.Extend(ctx)
		cancel()
		if err == nil {
			break
		}
	}
	w.within(cfg.NodeTimeout, "the first's key has ended", func() bool { return time.Until(ends) < 0 })
	w.must(w.Nodes[2].Unpause())
	<-rival
	w.looks(0, first)
}

// scenarioVariable names the scenario that TestMutantScenario runs in a mutated binary.
const playVariable = "QUORUMLOCK_PLAY"

// resultPrefix starts the line in which TestMutantScenario prints porcupine's result.
const played = "porcupine says of the play: "

func TestPlay(t *testing.T) {
	name := os.Getenv(playVariable)
	engine, ok := brokenEngines[name]
	if !ok {
		return // not started by TestTheCheckerCatchesMutants
	}
	t.Log(played + string(engine.verdict(t, name)))
}

// checkScenario runs the scenario on its own nodes and checks the history. Other processes do the
// same concurrently, so the visualization file is named after the mutant.
func (e brokenEngine) verdict(t *testing.T, name string) porcupine.CheckResult {
	t.Helper()
	w := &witness{rig: on(t, e.nodes)}
	w.admitted(redlock.Config{TTL: e.ttl})
	e.play(w, redlock.Config{TTL: e.ttl, NodeTimeout: e.timeout})
	result, picture, err := w.history.check("engine-" + strings.ReplaceAll(name, " ", "-"))
	w.must(err)
	if picture != "" {
		w.must(os.Remove(picture))
	}
	return result
}

func TestTheCheckerCatchesBrokenEngines(t *testing.T) {
	t.Parallel()
	for name, engine := range brokenEngines {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := engine.verdict(t, name); got != porcupine.Ok {
				t.Errorf("of the whole product porcupine says %v, want Ok", got)
			}
			cmd := exec.CommandContext(t.Context(), engine.build(t), "-test.run=^TestPlay$", "-test.v")
			cmd.Env = append(os.Environ(), playVariable+"="+name, rowsVariable+"=")
			cmd.SysProcAttr = childAttr()
			runtime.LockOSThread() // see childAttr
			defer runtime.UnlockOSThread()
			out, err := cmd.CombinedOutput()
			if err != nil || !strings.Contains(string(out), played+string(porcupine.Illegal)) {
				t.Errorf("broken: %v, want %q in:\n%s", err, played+porcupine.Illegal, out)
			}
		})
	}
}

// build compiles the test binary with the mutation. It changes no file in the tree.
func (e brokenEngine) build(t *testing.T) string {
	t.Helper()
	source, err := filepath.Abs(filepath.Join("..", e.file))
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(source)
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(string(text), e.old); n != 1 {
		t.Fatalf("%s has %q %d times, want once", e.file, e.old, n)
	}
	dir := t.TempDir()
	changed, overlay := filepath.Join(dir, "changed"), filepath.Join(dir, "overlay.json")
	replace, err := json.Marshal(map[string]any{"Replace": map[string]string{source: changed}})
	if err != nil {
		t.Fatal(err)
	}
	for path, text := range map[string]string{
		changed: strings.Replace(string(text), e.old, e.new, 1), overlay: string(replace),
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	binary := filepath.Join(dir, "broken.test")
	cmd := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-overlay", overlay,
		"-o", binary, ".")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	return binary
}
