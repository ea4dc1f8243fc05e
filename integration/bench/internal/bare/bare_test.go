package bare

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// startNodes returns nodes that vote at once.
func startNodes(t *testing.T, n int) redisproc.Nodes {
	t.Helper()
	redisproc.Require(t)
	nodes, err := redisproc.Start(t.Context(), n)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nodes.Close() })
	if err := peers.Admit(t.Context(), nodes.Addrs()); err != nil {
		t.Fatal(err)
	}
	return nodes
}

func TestTheBaselinesTakeAndReleaseLocks(t *testing.T) {
	t.Parallel()
	ctx, nodes := t.Context(), startNodes(t, 3)
	for _, lib := range []peers.Library{Scripts(), SameCommands()} {
		c, err := lib.Open(ctx, nodes.Addrs(), nil)
		if err != nil {
			t.Fatal(err)
		}
		var callers sync.WaitGroup
		for caller := range 2 * script.MaxMany {
			callers.Go(func() {
				for range 10 {
					if err := peers.LockUnlock(ctx, c, fmt.Sprint("free/", caller)); err != nil {
						t.Errorf("%s: %v", lib.Name, err)
					}
				}
			})
		}
		callers.Wait()
		// A refused lock must fail, or the benchmark would measure something else.
		if _, err := c.TryLock(ctx, lib.Key("held")); err != nil {
			t.Errorf("%s: %v", lib.Name, err)
		}
		if _, err := c.TryLock(ctx, lib.Key("held")); err == nil {
			t.Errorf("%s: got no error although the lock is held", lib.Name)
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		for _, n := range nodes {
			if left, err := n.Do(ctx, "KEYS", "free/*"); err != nil || fmt.Sprint(left) != "[]" {
				t.Errorf("%s: left at the end: %v, %v", lib.Name, left, err)
			}
		}
	}
}

// A recorder is a go-redis hook that keeps the last pipeline with each script. It leaves out the
// owner token and the proposed fencing token, which differ for each lock.
type recorder struct {
	mu        sync.Mutex
	pipelines map[string]string // by the SHA of the first script
}

func (r *recorder) DialHook(next redis.DialHook) redis.DialHook { return next }

func (r *recorder) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		r.record([]redis.Cmder{cmd})
		return next(ctx, cmd)
	}
}

func (r *recorder) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		r.record(cmds)
		return next(ctx, cmds)
	}
}

func (r *recorder) record(cmds []redis.Cmder) {
	var lines []string
	var sha string
	for _, cmd := range cmds {
		var words []string
		for _, arg := range cmd.Args() {
			words = append(words, fmt.Sprint(script.Deref(arg)))
		}
		switch {
		case slices.Contains(words, script.Acquire.SHA):
			sha, words = words[1], slices.Delete(words, 6, 8)
		case slices.Contains(words, script.Release.SHA):
			sha, words = words[1], slices.Delete(words, 5, 6)
		}
		lines = append(lines, strings.Join(words, " "))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pipelines[sha] = strings.Join(lines, "\n")
}

// record returns the commands that a client sends through node, for one lock and its unlock.
func record(t *testing.T, c peers.Client, node *redis.Client) string {
	t.Helper()
	r := &recorder{pipelines: map[string]string{}}
	node.AddHook(r)
	for range 2 { // the first lock can load the scripts
		if err := peers.WarmUp(t.Context(), c, "name"); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	return r.pipelines[script.Acquire.SHA] + "\n" + r.pipelines[script.Release.SHA]
}

func TestSameCommandsSendsWhatTheLibrarySends(t *testing.T) {
	t.Parallel()
	addrs := startNodes(t, 1).Addrs()
	library, err := peers.OwnClient().Open(t.Context(), addrs, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := record(t, library, library.(*peers.Quorumlock).Redis[0])
	baseline, err := SameCommands().Open(t.Context(), addrs, nil)
	if err != nil {
		t.Fatal(err)
	}
	got := record(t, baseline, baseline.(*client).nodes[0].client)
	if got != want || strings.Count(got, "evalsha") != 2 {
		t.Errorf("got\n%s\nwant an acquire and a release, as the library sends them:\n%s", got, want)
	}
}
