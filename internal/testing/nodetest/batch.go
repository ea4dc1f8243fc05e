package nodetest

import (
	"context"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

var batchCases = []testCase{
	{"calls run in their order", func(f *fixture) {
		// A call whose script is not cached runs after the others, so load each script first.
		f.named("warm").runLifecycle()
		mine, other := f.request("ql1:me/1"), f.request("ql1:other/1")
		other.Proposed = mine.Proposed
		batch := f.exec(
			mine.Command(), other.Command(), Extend(f.keys, mine.Token, time.Minute, week),
			Release(f.keys, mine.Token, 0), other.Command(), Extend(f.keys, mine.Token, time.Minute,
				week))
		f.wantLetters(batch, "+-+++-")
		f.wantHolder(other.Token)
		f.wantCounter(digits(mine.Proposed + 1))
	}},
	{"an error reply affects only its own call", func(f *fixture) {
		other := f.named("other")
		f.Data.SetHash(f.keys.Lock, map[string]string{"field": "text"}, 0)
		batch := f.exec(other.request("ql1:me/1").Command(), f.request("ql1:me/1").Command(),
			Release(other.keys, "ql1:me/1", 0))
		if err := batch.Calls[1].Err; err == nil || !strings.Contains(err.Error(), "WRONGTYPE") {
			f.Errorf("second call: got %v, want WRONGTYPE", err)
		}
		batch.Calls = []redisnode.Call{batch.Calls[0], batch.Calls[2]}
		f.wantLetters(batch, "++")
	}},
	{"a large batch is answered call by call", func(f *fixture) {
		var commands []*script.Command
		for i := range 200 {
			commands = append(commands, f.named(digits(uint64(i))).request("ql1:me/1").Command())
		}
		f.wantLetters(f.exec(commands...), strings.Repeat("+", len(commands)))
	}},
	{"an empty batch is answered", func(f *fixture) { f.exec() }},
	{"a batch may be sent again", func(f *fixture) {
		batch := &redisnode.Batch{WantReplication: !f.NoReplication}
		batch.Calls = []redisnode.Call{{Command: f.request("ql1:me/1").Command()}}
		f.execBatch(batch)
		f.wantLetters(batch, "+")
		batch.Calls[0].Reply, batch.Replication = "", ""
		f.execBatch(batch)
		f.wantLetters(batch, "=")
		if !f.NoReplication {
			f.wantReplication(batch)
		}
	}},
	{"batches can share a command", testSharedCommand},
	{"INFO replication is sent with a batch", func(f *fixture) {
		batch := &redisnode.Batch{WantReplication: true}
		batch.Calls = []redisnode.Call{{Command: f.request("ql1:me/1").Command()}}
		f.execBatch(batch)
		f.wantLetters(batch, "+")
		f.wantReplication(batch)
	}},
	{"INFO replication can be sent alone", func(f *fixture) {
		batch := &redisnode.Batch{WantReplication: true}
		f.execBatch(batch)
		f.wantReplication(batch)
	}},
	{"INFO replication is sent only on request", func(f *fixture) {
		batch := f.exec(f.request("ql1:me/1").Command())
		if batch.Replication != "" || batch.ReplicationErr != nil {
			f.Errorf("got %q, %v; want nothing", batch.Replication, batch.ReplicationErr)
		}
	}},
	{"the replication ID is stable", func(f *fixture) {
		if f.NoReplication {
			return
		}
		var seen []string
		for range 2 {
			batch := &redisnode.Batch{WantReplication: true}
			f.execBatch(batch)
			seen = append(seen, replid.FindString(batch.Replication))
		}
		if seen[0] == "" || seen[0] != seen[1] {
			f.Errorf("got %q", seen)
		}
	}},
	{"a canceled context fails the call", func(f *fixture) {
		ctx, cancel := context.WithCancel(f.Context())
		cancel()
		batch := &redisnode.Batch{Calls: []redisnode.Call{{Command: f.request("ql1:me/1").Command()}}}
		if err := f.Node.Exec(ctx, batch); err == nil {
			f.Error("got no error")
		}
	}},
	{"a node has a name", func(f *fixture) {
		if f.Node.Name() == "" {
			f.Error("got none")
		}
	}},
}

var (
	replid = regexp.MustCompile(`(?m)^master_replid:[0-9a-f]{40}\r?$`)
	role   = regexp.MustCompile(`(?m)^role:master\r?$`)
)

// wantReplication fails the test unless INFO replication was answered, or refused by a node that
// always refuses it.
func (f *fixture) wantReplication(batch *redisnode.Batch) {
	f.Helper()
	if f.NoReplication {
		if batch.ReplicationErr == nil {
			f.Errorf("got %q, want an error", batch.Replication)
		}
		return
	}
	if batch.ReplicationErr != nil {
		f.Fatal(batch.ReplicationErr)
	}
	if !role.MatchString(batch.Replication) || !replid.MatchString(batch.Replication) {
		f.Errorf("got %q, want role:master and a replication ID", batch.Replication)
	}
}

// wantLetters fails the test unless the replies to the calls begin with these letters.
func (f *fixture) wantLetters(batch *redisnode.Batch, letters string) {
	f.Helper()
	var got strings.Builder
	for _, call := range batch.Calls {
		if call.Err != nil {
			f.Fatalf("%s: %v", call.Command.Script.Name, call.Err)
		}
		got.WriteString(call.Reply[:1])
	}
	if got.String() != letters {
		f.Errorf("replies: got %q, want %q", got.String(), letters)
	}
}

func testSharedCommand(f *fixture) {
	command := f.request("ql1:me/1").Command()
	var mu sync.Mutex
	count := make(map[byte]int)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			call := f.exec(command).Calls[0]
			if call.Err != nil {
				f.Error(call.Err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			count[call.Reply[0]]++
		})
	}
	wg.Wait()
	if count[script.Done] != 1 || count[script.Ours] != 7 {
		f.Errorf("got %v, want one grant and seven replies that the key is already the caller's",
			count)
	}
}
