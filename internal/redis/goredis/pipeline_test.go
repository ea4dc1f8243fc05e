package goredis_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/goredis"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/embedded"
	"github.com/quorumlock/quorumlock/internal/testing/nodetest"
)

// commandLog counts the scripts that a client sends, by command.
type commandLog map[string]int

func (l commandLog) DialHook(next redis.DialHook) redis.DialHook          { return next }
func (l commandLog) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }
func (l commandLog) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error {
		for _, c := range commands {
			if strings.HasPrefix(c.Name(), "eval") {
				l[c.Name()]++
			}
		}
		return next(ctx, commands)
	}
}

// A batch for many locks needs few commands, and later batches send no script text. A failure of
// one lock does not affect the others.
func TestManyLocksInOneCall(t *testing.T) {
	client := redis.NewClient(&redis.Options{Addr: embedded.ForTest(t, 1)[0].Addr(),
		ReadTimeout: patience})
	defer client.Close()
	log := commandLog{}
	client.AddHook(log)
	node := goredis.Wrap(client, "node", time.Minute)
	const locks = 150
	send := func(command func(keys nodetest.Keys) *script.Command) string {
		t.Helper()
		clear(log)
		batch := &redisnode.Batch{}
		for i := range locks {
			keys := nodetest.KeysOf("", fmt.Sprint(i))
			batch.Calls = append(batch.Calls, redisnode.Call{Command: command(keys)})
		}
		if err := node.Exec(t.Context(), batch); err != nil {
			t.Fatal(err)
		}
		var letters strings.Builder
		for i := range batch.Calls {
			switch c := &batch.Calls[i]; {
			case c.Err != nil && strings.Contains(c.Err.Error(), "WRONGTYPE"):
				letters.WriteByte('E')
			case c.Err != nil || c.Reply == "":
				t.Errorf("call %d: %q, %v", i, c.Reply, c.Err)
			default:
				letters.WriteByte(c.Reply[0])
			}
		}
		return letters.String()
	}
	acquire := func(keys nodetest.Keys) *script.Command {
		return nodetest.Acquire{Keys: keys, Token: "ql1:me/1", TTL: time.Minute, Proposed: 1,
			Allowance: time.Second, FloorAge: time.Hour, CounterTTL: time.Hour, MaxTTL: time.Minute}.Command()
	}
	release := func(keys nodetest.Keys) *script.Command {
		return nodetest.Release(keys, "ql1:me/1", 0)
	}
	want := func(what, got, want string, commands map[string]int) {
		t.Helper()
		if got != want {
			t.Errorf("%s: got %s, want %s", what, got, want)
		}
		if fmt.Sprint(map[string]int(log)) != fmt.Sprint(commands) {
			t.Errorf("%s: %v were sent, want %v", what, log, commands)
		}
	}

	all := strings.Repeat("+", locks)
	want("acquires", send(acquire), all, map[string]int{"evalsha": 3 + 2, "eval": 1})
	want("releases", send(release), all, map[string]int{"evalsha": 3 + 2, "eval": 1})
	want("again", send(acquire), all, map[string]int{"evalsha": 3})

	if err := client.Del(t.Context(), "70").Err(); err != nil {
		t.Fatal(err)
	}
	if err := client.HSet(t.Context(), "70", "field", "text").Err(); err != nil {
		t.Fatal(err)
	}
	oneFailed := all[:70] + "E" + all[71:]
	want("one key of the wrong type", send(release), oneFailed, map[string]int{"evalsha": 3, "eval": 1})
}

// The order holds even if the first call must be resent because its script was not cached.
func TestCallsAboutOneLockKeepTheirOrder(t *testing.T) {
	client := redis.NewClient(&redis.Options{Addr: embedded.ForTest(t, 1)[0].Addr(),
		ReadTimeout: patience})
	defer client.Close()
	node := goredis.Wrap(client, "node", time.Minute)
	keys := nodetest.KeysOf("", "a")
	if err := node.Exec(t.Context(), &redisnode.Batch{Calls: []redisnode.Call{
		{Command: nodetest.Release(keys, "ql1:me/1", 0)}}}); err != nil {
		t.Fatal(err)
	}
	batch := &redisnode.Batch{Calls: []redisnode.Call{
		{Command: nodetest.Extend(nodetest.KeysOf("", "b"), "ql1:me/1", time.Minute, 0)},
		{Command: nodetest.Acquire{Keys: keys, Token: "ql1:me/1", TTL: time.Minute, Proposed: 1,
			Allowance: time.Second, FloorAge: time.Hour, CounterTTL: time.Hour, MaxTTL: time.Minute}.Command()},
		{Command: nodetest.Release(keys, "ql1:me/1", 0)},
	}}
	if err := node.Exec(t.Context(), batch); err != nil {
		t.Fatal(err)
	}
	if got := batch.Calls[2].Reply; got != "+" {
		t.Errorf("the release was answered %q, want + because it runs after the acquire", got)
	}
	if n := client.Exists(t.Context(), "a").Val(); n != 0 {
		t.Error("the key is still there")
	}
}

// pipelineCounter counts the round trips of a client.
type pipelineCounter struct {
	redis.Hook
	pipelines int
}

func (c *pipelineCounter) ProcessPipelineHook(
	next redis.ProcessPipelineHook,
) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error {
		c.pipelines++
		return next(ctx, commands)
	}
}

func TestUnorderedCallsShareARoundTrip(t *testing.T) {
	t.Parallel()
	client := redis.NewClient(&redis.Options{Addr: embedded.ForTest(t, 1)[0].Addr(),
		ReadTimeout: patience})
	defer client.Close()
	counter := &pipelineCounter{Hook: commandLog{}}
	client.AddHook(counter)
	node := goredis.Wrap(client, "node", time.Minute)
	command := nodetest.Command(script.ConfirmLease, "lease", "marks", "ql1:me/1", 1, 1, 1, 1)
	for range 2 { // the first batch connects, and loads the script
		counter.pipelines = 0
		batch := &redisnode.Batch{Calls: []redisnode.Call{{Command: command}, {Command: command}}}
		if err := node.Exec(t.Context(), batch); err != nil {
			t.Fatal(err)
		}
	}
	if counter.pipelines != 1 {
		t.Errorf("%d round trips, want 1", counter.pipelines)
	}
}

// retainingHook retains the commands that it sees, like a hook that logs them later.
type retainingHook struct {
	commands []redis.Cmder
	args     []string // the arguments at the time of the call
}

func (k *retainingHook) DialHook(next redis.DialHook) redis.DialHook          { return next }
func (k *retainingHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }
func (k *retainingHook) ProcessPipelineHook(
	next redis.ProcessPipelineHook,
) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error {
		for _, c := range commands {
			k.commands, k.args = append(k.commands, c), append(k.args, fmt.Sprint(c.Args()))
		}
		return next(ctx, commands)
	}
}

// The buffers of commands that were passed to a user's client are not reused.
func TestHooksMayKeepCommands(t *testing.T) {
	t.Parallel()
	client := redis.NewClient(&redis.Options{Addr: embedded.ForTest(t, 1)[0].Addr(),
		ReadTimeout: patience})
	defer client.Close()
	var kept retainingHook
	client.AddHook(&kept)
	node := goredis.Wrap(client, "node", time.Minute)
	for round := range 3 {
		batch := &redisnode.Batch{}
		for i := range 3 {
			keys := nodetest.KeysOf("", fmt.Sprint("name", round, i))
			batch.Calls = append(batch.Calls, redisnode.Call{Command: nodetest.Release(keys, "ql1:me/1",
				0)})
		}
		if err := node.Exec(t.Context(), batch); err != nil {
			t.Fatal(err)
		}
	}
	for i, was := range kept.args {
		if got := fmt.Sprint(kept.commands[i].Args()); got != was {
			t.Errorf("command %d became %.200q, was %.200q", i, got, was)
		}
	}
}

// scriptedReplies is a hook that answers each pipeline with preset replies.
type scriptedReplies struct {
	pipelines [][]string
}

func (a *scriptedReplies) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(_ context.Context, commands []redis.Cmder) error {
		texts := a.pipelines[0]
		a.pipelines = a.pipelines[1:]
		if len(texts) != len(commands) {
			return fmt.Errorf("got %d commands, want %d: %v", len(commands), len(texts), commands)
		}
		for i, c := range commands {
			if text := texts[i]; strings.HasPrefix(text, "NO") {
				c.SetErr(errorReply{text})
			} else {
				c.(*redis.StringCmd).SetVal(text)
			}
		}
		return nil
	}
}

func (a *scriptedReplies) DialHook(next redis.DialHook) redis.DialHook          { return next }
func (a *scriptedReplies) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

// errorReply is an error reply from the node.
type errorReply struct{ text string }

func (e errorReply) Error() string { return e.text }
func (errorReply) RedisError()     {}

// A resent message may use another connection, which may lead to another server. The INFO of one
// pipeline therefore proves nothing about the votes in another (docs/design.md#one-holder).
func TestEachPipelineProvesItsOwnVotes(t *testing.T) {
	t.Parallel()
	info := func(identity string) string { return "role:master\r\nmaster_replid:" + identity + "\r\n" }
	acquire := func(name string, separate bool) redisnode.Call {
		a := nodetest.Acquire{Keys: nodetest.KeysOf("", name), Token: "ql1:me/1", TTL: time.Minute,
			Proposed: 1, Allowance: time.Second, FloorAge: time.Hour, CounterTTL: time.Hour, MaxTTL: time.Minute}
		if separate { // a different allowance forces a separate message
			a.Allowance = time.Minute
		}
		return redisnode.Call{Command: a.Command(), Guarded: true}
	}
	const granted = "+ 1764403200 123457 1 2 3"
	for name, c := range map[string]struct {
		names     []string
		pipelines [][]string
	}{
		"NOSCRIPT": {[]string{"a", "b"}, [][]string{
			{granted, "NOSCRIPT No matching script.", info("old")}, {granted, info("new")}}},
		"the same lock twice": {[]string{"a", "a"}, [][]string{
			{granted, info("old")}, {granted, info("new")}}},
		"an error": {[]string{"a", "a"}, [][]string{
			{granted, "NOPERM no INFO for you"}, {granted, info("new")}}},
	} {
		t.Run(name, func(t *testing.T) {
			client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"})
			defer client.Close()
			client.AddHook(&scriptedReplies{pipelines: c.pipelines})
			batch := &redisnode.Batch{Identity: "new", WantReplication: true}
			for i, name := range c.names {
				batch.Calls = append(batch.Calls, acquire(name, i > 0))
			}
			err := goredis.Wrap(client, "node", time.Minute).Exec(t.Context(), batch)
			if err == nil && batch.ReplicationErr == nil && batch.Replication == info("new") {
				t.Errorf("all votes count for %q, want the first pipeline's votes discarded",
					batch.Replication)
			}
			if err != nil {
				t.Errorf("Exec: %v, want an answer", err)
			}
		})
	}
}

// The batch keeps its first unexpected INFO, which must not vouch for the server of later replies.
func TestABatchNotesThatItSpansDatasets(t *testing.T) {
	t.Parallel()
	const first, extended = "role:master\r\nmaster_replid:a", "+ 1764403200 123457"
	extend := redisnode.Call{
		Command: nodetest.Extend(nodetest.KeysOf("", "k"), "ql1:me/1", time.Minute, 0)}
	for _, second := range []string{first, "role:master\r\nmaster_replid:b", "NOPERM no INFO"} {
		client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"})
		defer client.Close()
		client.AddHook(&scriptedReplies{pipelines: [][]string{
			{"NOSCRIPT No matching script.", first}, {extended, second}}})
		batch := &redisnode.Batch{Identity: "earlier", WantReplication: true,
			Calls: []redisnode.Call{extend}}
		err := goredis.Wrap(client, "node", time.Minute).Exec(t.Context(), batch)
		if got, want := batch.SpansDatasets, second != first; got != want || err != nil {
			t.Errorf("after %q: got %v, %v; want %v", second, got, err, want)
		}
	}
}
