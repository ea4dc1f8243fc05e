package servertest

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/diagnosis"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// A prefixHook adds a prefix to the keys of plain commands, and another to those of scripts.
type prefixHook struct{ plain, scripts string }

func (prefixHook) DialHook(next redis.DialHook) redis.DialHook { return next }

func (h prefixHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if args := cmd.Args(); cmd.Name() == "set" {
			args[1] = fmt.Sprint(h.plain, args[1])
		}
		return next(ctx, cmd)
	}
}

func (h prefixHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		for _, cmd := range cmds {
			switch args := cmd.Args(); cmd.Name() {
			case "hget":
				args[1] = fmt.Sprint(h.plain, args[1])
			case "eval", "evalsha":
				keys, _ := strconv.Atoi(fmt.Sprint(args[2]))
				for i := range keys {
					args[3+i] = fmt.Sprint(h.scripts, args[3+i])
				}
			}
		}
		return next(ctx, cmds)
	}
}

// A singleHook is a prefixHook that misses pipelines, and does nothing while it is off.
type singleHook struct {
	prefixHook
	off atomic.Bool
}

func (h *singleHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	renaming := h.prefixHook.ProcessHook(next)
	return func(ctx context.Context, cmd redis.Cmder) error {
		if h.off.Load() {
			return next(ctx, cmd)
		}
		return renaming(ctx, cmd)
	}
}

func (*singleHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

// withHooks returns a go-redis client of the first server.
func (f *realFixture) withHooks(hooks ...redis.Hook) *redis.Client {
	node := redis.NewClient(&redis.Options{Addr: f.servers[0].Addr()})
	f.Cleanup(func() { node.Close() })
	for _, hook := range hooks {
		node.AddHook(hook)
	}
	return node
}

// wantHookRefused expects the same cause and remedy from a call, the node's status and the log.
func (f *realFixture) wantHookRefused(c *redlock.Client, log *fixture.LogBuffer) {
	f.Helper()
	const cause, remedy = "a hook of its go-redis client renames keys", "apart with Prefix"
	err := f.wantRefusal(c, "k", redlock.ErrNoQuorum)
	status := c.Nodes(f.Context())[0].Err
	if status == nil {
		f.Fatal("the node's status has no error")
	}
	waitUntil(f.T, "the log names the hook", func() bool {
		return strings.Contains(log.String(), cause)
	})
	for _, text := range []string{err.Error(), fmt.Sprint(diagnosis.Of(status)), log.String()} {
		if !strings.Contains(text, cause) || !strings.Contains(text, remedy) {
			f.Errorf("got %q, want %q and %q", text, cause, remedy)
		}
	}
}

func TestRealAHookThatMissesTheKeysOfScriptsIsRefused(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	f.admitted(redlock.Config{})
	for _, hook := range []redis.Hook{
		prefixHook{plain: "shop:"}, &singleHook{plain: "shop:"},
	} {
		for _, unguarded := range []bool{false, true} {
			var log fixture.LogBuffer
			f.wantHookRefused(f.open(redlock.Config{Redis: []redis.UniversalClient{f.withHooks(hook)},
				DisableRestartGuard: unguarded, Logger: log.Logger()}), &log)
		}
	}
}

// A fullPipe is a log that nobody reads until ctx ends.
type fullPipe struct{ ctx context.Context }

func (p fullPipe) Write(text []byte) (int, error) {
	<-p.ctx.Done()
	return len(text), nil
}

func TestRealABlockedLogDoesNotHideTheRefusalOfAHook(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	f.admitted(redlock.Config{})
	log := slog.NewTextHandler(fullPipe{t.Context()}, &slog.HandlerOptions{Level: slog.LevelWarn})
	c := f.open(redlock.Config{Redis: []redis.UniversalClient{f.withHooks(prefixHook{plain: "a:"})},
		Logger: slog.New(log)})
	if _, err := c.TryLock(t.Context(), "k"); !strings.Contains(fmt.Sprint(err), "a hook") {
		t.Errorf("got %v, want an error that names the hook", err)
	}
}

func TestRealAHookShowsBeforeTheFirstLock(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	f.admitted(redlock.Config{})
	c := f.open(redlock.Config{Redis: []redis.UniversalClient{f.withHooks(prefixHook{plain: "a:"})}})
	if err := c.Nodes(t.Context())[0].Err; !strings.Contains(fmt.Sprint(err), "hook") {
		t.Errorf("got the status %v, want one that names the hook", err)
	}
}

func TestRealAHookThatIsAddedLaterIsRefused(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	var log fixture.LogBuffer
	node := f.withHooks()
	c := f.admitted(redlock.Config{Redis: []redis.UniversalClient{node}, Logger: log.Logger()})
	f.mustUnlock(f.mustLock(c, "k"))
	node.AddHook(prefixHook{plain: "shop:"})
	f.wantHookRefused(c, &log)
}

func TestAHookOfAClusterClientIsRefused(t *testing.T) {
	t.Parallel()
	renamesAll := prefixHook{plain: "shop:", scripts: "shop:"}
	for name, c := range map[string]struct {
		ofCluster, ofPrimary prefixHook
		refused              bool
	}{
		"no prefix":                   {},
		"on the ClusterClient":        {ofCluster: renamesAll, refused: true},
		"plain keys of a primary":     {ofPrimary: prefixHook{plain: "shop:"}, refused: true},
		"all keys of a primary alike": {ofPrimary: renamesAll},
	} {
		rdb := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{miniredis.RunT(t).Addr()}})
		t.Cleanup(func() { rdb.Close() })
		rdb.AddHook(c.ofCluster)
		rdb.OnNewNode(func(primary *redis.Client) { primary.AddHook(c.ofPrimary) })
		f := &realFixture{T: t}
		client := f.open(redlock.Config{Redis: []redis.UniversalClient{rdb}, Prefix: "{shop}:"})
		_, err := client.TryLock(t.Context(), "k")
		if c.refused != (err != nil) || c.refused != strings.Contains(fmt.Sprint(err), "hook") {
			t.Errorf("%s: got %v, want a refusal: %v", name, err, c.refused)
		}
	}
}

func TestRealAClientResumesWhenItsHookStopsRenaming(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	f.admitted(redlock.Config{})
	var log fixture.LogBuffer
	hook := &singleHook{plain: "shop:"}
	c := f.open(redlock.Config{Redis: []redis.UniversalClient{f.withHooks(hook)},
		Logger: log.Logger()})
	f.wantHookRefused(c, &log)
	hook.off.Store(true)
	f.lockWithin(time.Second, c, "k")
	if err := c.Nodes(t.Context())[0].Err; err != nil {
		t.Errorf("got the status %v, want none", err)
	}
}

func TestRealAHookThatRenamesAllKeysOrNoneIsAccepted(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	for _, hook := range []prefixHook{{}, {plain: "shop:", scripts: "shop:"}} {
		f.mustLock(f.admitted(redlock.Config{Redis: []redis.UniversalClient{f.withHooks(hook)}}), "k")
	}
}

// The program's workers wait in BLPOP on all connections of its pool. Pipelines have their own.
func TestRealTheProbeForAHookDoesNotWaitForABusyPool(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	f.admitted(redlock.Config{})
	node := redis.NewClient(&redis.Options{Addr: f.servers[0].Addr(), PoolSize: 1})
	t.Cleanup(func() { node.Close() })
	go node.BLPop(t.Context(), 0, "queue")
	waitUntil(t, "the worker waits", func() bool {
		return strings.Contains(fmt.Sprint(f.do([]int{0}, "INFO", "clients")), "blocked_clients:1")
	})
	f.mustUnlock(f.mustLock(f.open(redlock.Config{Redis: []redis.UniversalClient{node}}), "k"))

	hooked := node.WithTimeout(time.Minute) // shares the pool
	hooked.AddHook(&singleHook{plain: "shop:"})
	var log fixture.LogBuffer
	c := f.open(redlock.Config{Redis: []redis.UniversalClient{hooked}, Logger: log.Logger()})
	f.wantHookRefused(c, &log)
}
