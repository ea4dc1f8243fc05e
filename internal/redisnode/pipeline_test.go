package redisnode_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redisnode"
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

// TestManyLocksInOneCall: a batch about many locks needs few commands, and the second one sends no
// texts. If one lock fails, the others are not affected.
func TestManyLocksInOneCall(t *testing.T) {
	client := redis.NewClient(&redis.Options{Addr: embedded.ForTest(t, 1)[0].Addr()})
	defer client.Close()
	log := commandLog{}
	client.AddHook(log)
	node := redisnode.Wrap(client, "node", time.Minute)
	const locks = 150
	send := func(command func(keys nodetest.Keys) *redisnode.Command) string {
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
	acquire := func(keys nodetest.Keys) *redisnode.Command {
		return nodetest.Acquire{Keys: keys, Token: "ql1:me/1", TTL: time.Minute, Proposed: 1,
			Allowance: time.Second, FloorAge: time.Hour, Life: time.Hour, MaxTTL: time.Minute}.Command()
	}
	release := func(keys nodetest.Keys) *redisnode.Command { return nodetest.Release(keys, "ql1:me/1", 0) }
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
	spoiled := all[:70] + "E" + all[71:]
	want("one of another type", send(release), spoiled, map[string]int{"evalsha": 3, "eval": 1})
}

// TestCallsAboutOneLockKeepTheirOrder: also if the first has to be sent again, because the node
// does not have its script.
func TestCallsAboutOneLockKeepTheirOrder(t *testing.T) {
	client := redis.NewClient(&redis.Options{Addr: embedded.ForTest(t, 1)[0].Addr()})
	defer client.Close()
	node := redisnode.Wrap(client, "node", time.Minute)
	keys := nodetest.KeysOf("", "a")
	if err := node.Exec(t.Context(), &redisnode.Batch{Calls: []redisnode.Call{
		{Command: nodetest.Release(keys, "ql1:me/1", 0)}}}); err != nil {
		t.Fatal(err)
	}
	batch := &redisnode.Batch{Calls: []redisnode.Call{
		{Command: nodetest.Extend(nodetest.KeysOf("", "b"), "ql1:me/1", time.Minute, 0)},
		{Command: nodetest.Acquire{Keys: keys, Token: "ql1:me/1", TTL: time.Minute, Proposed: 1,
			Allowance: time.Second, FloorAge: time.Hour, Life: time.Hour, MaxTTL: time.Minute}.Command()},
		{Command: nodetest.Release(keys, "ql1:me/1", 0)},
	}}
	if err := node.Exec(t.Context(), batch); err != nil {
		t.Fatal(err)
	}
	if got := batch.Calls[2].Reply; got != "+" {
		t.Errorf("the release was answered %q, want what follows the acquire", got)
	}
	if n := client.Exists(t.Context(), "a").Val(); n != 0 {
		t.Error("the key is still there")
	}
}

// keeper keeps the commands that it is shown, as a hook may do that writes a log later.
type keeper struct {
	commands []redis.Cmder
	args     []string // as they were
}

func (k *keeper) DialHook(next redis.DialHook) redis.DialHook          { return next }
func (k *keeper) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }
func (k *keeper) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error {
		for _, c := range commands {
			k.commands, k.args = append(k.commands, c), append(k.args, fmt.Sprint(c.Args()))
		}
		return next(ctx, commands)
	}
}

// TestHooksMayKeepCommands: the memory of commands that a user's client has got is not used again.
func TestHooksMayKeepCommands(t *testing.T) {
	t.Parallel()
	client := redis.NewClient(&redis.Options{Addr: embedded.ForTest(t, 1)[0].Addr()})
	defer client.Close()
	var kept keeper
	client.AddHook(&kept)
	node := redisnode.Wrap(client, "node", time.Minute)
	for round := range 3 {
		batch := &redisnode.Batch{}
		for i := range 3 {
			keys := nodetest.KeysOf("", fmt.Sprint("name", round, i))
			batch.Calls = append(batch.Calls, redisnode.Call{Command: nodetest.Release(keys, "ql1:me/1", 0)})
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

// answers sets the node's replies: for each pipeline, the replies to its commands.
type answers struct {
	pipelines [][]string
}

func (a *answers) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(_ context.Context, commands []redis.Cmder) error {
		texts := a.pipelines[0]
		a.pipelines = a.pipelines[1:]
		if len(texts) != len(commands) {
			return fmt.Errorf("got %d commands, want %d: %v", len(commands), len(texts), commands)
		}
		for i, c := range commands {
			if text := texts[i]; strings.HasPrefix(text, "NO") {
				c.SetErr(proto{text})
			} else {
				c.(*redis.StringCmd).SetVal(text)
			}
		}
		return nil
	}
}

func (a *answers) DialHook(next redis.DialHook) redis.DialHook          { return next }
func (a *answers) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

// proto is an error reply of the node.
type proto struct{ text string }

func (e proto) Error() string { return e.text }
func (proto) RedisError()     {}

// TestEachPipelineProvesItsOwnVotes: a message that has to be sent again may go over another
// connection, which may lead to another server. So the INFO of one pipeline proves nothing about
// the votes in another (protocol review, rule 3).
func TestEachPipelineProvesItsOwnVotes(t *testing.T) {
	t.Parallel()
	info := func(identity string) string { return "role:master\r\nmaster_replid:" + identity + "\r\n" }
	acquire := func(name string, tick bool) redisnode.Call {
		a := nodetest.Acquire{Keys: nodetest.KeysOf("", name), Token: "ql1:me/1", TTL: time.Minute,
			Proposed: 1, Allowance: time.Second, FloorAge: time.Hour, Life: time.Hour, MaxTTL: time.Minute}
		if tick { // another allowance, so that it is a message of its own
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
			client.AddHook(&answers{pipelines: c.pipelines})
			batch := &redisnode.Batch{Identity: "new", WantReplication: true}
			for i, name := range c.names {
				batch.Calls = append(batch.Calls, acquire(name, i > 0))
			}
			err := redisnode.Wrap(client, "node", time.Minute).Exec(t.Context(), batch)
			if err == nil && batch.ReplicationErr == nil && batch.Replication == info("new") {
				t.Errorf("all votes count for %q, want that the first pipeline's do not", batch.Replication)
			}
			if err != nil {
				t.Errorf("Exec: %v, want an answer", err)
			}
		})
	}
}
