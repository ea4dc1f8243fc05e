package bare

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// A node sends the queued requests for one server in batches.
type node struct {
	client   *redis.Client
	identity string // of the dataset; "" without the restart guard
	callers  *atomic.Int32
	flushes  sync.WaitGroup

	mu       sync.Mutex // guards the fields below
	queue    []*request
	flushing bool
}

func (n *node) enqueue(r *request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.queue = append(n.queue, r)
	if !n.flushing {
		n.flushing = true
		n.flushes.Go(n.flush)
	}
}

// flush sends batches until the queue is empty.
func (n *node) flush() {
	keys := make(map[string]bool)
	for {
		// Let the callers that just got a reply enqueue again. Yielding twice fills the batch
		// completely; without yielding it is half full.
		if n.callers.Load() > 1 {
			runtime.Gosched()
			runtime.Gosched()
		}
		batch := n.nextBatch(keys)
		if len(batch) == 0 {
			return
		}
		n.send(batch)
	}
}

// nextBatch takes the first request for each key. A node that lags behind the majority can have
// several, and must run them in order.
func (n *node) nextBatch(keys map[string]bool) (batch []*request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(keys)
	n.queue = slices.DeleteFunc(n.queue, func(r *request) bool {
		if keys[r.command.Key] {
			return false
		}
		keys[r.command.Key] = true
		batch = append(batch, r)
		return true
	})
	n.flushing = len(batch) > 0
	return batch
}

// send runs the requests in one pipeline, with as many locks per script call as allowed.
func (n *node) send(batch []*request) {
	ctx, pipe := context.Background(), n.client.Pipeline()
	var acquires, releases []*request
	for _, r := range batch {
		if r.command.Script == script.Acquire {
			acquires = append(acquires, r)
		} else {
			releases = append(releases, r)
		}
	}
	calls := slices.Collect(slices.Chunk(acquires, script.MaxMany))
	calls = slices.AppendSeq(calls, slices.Chunk(releases, script.MaxMany))
	for _, call := range calls {
		pipe.Do(ctx, n.arguments(call)...)
	}
	if n.identity != "" && len(acquires) > 0 {
		pipe.HGet(ctx, keyspace.Node, "servers")
		pipe.Info(ctx, "replication")
	}
	results, _ := pipe.Exec(ctx) // each command has its own error
	for i, call := range calls {
		answerAll(call, results[i].(*redis.Cmd))
	}
}

// identityArg is the index of the dataset's identity among the arguments of acquire.lua.
const identityArg = 6

// arguments returns one script call for the requests; see script.Many.
func (n *node) arguments(call []*request) []any {
	s, first := call[0].command.Script, call[0].command.Parts()
	sha, ownKeys := s.Arg, len(first.OwnKeys)
	if len(call) > 1 {
		sha = s.Many.Arg
	}
	keys := s.Keys + ownKeys*(len(call)-1)
	args := make([]any, 0, 16+4*len(call))
	args = append(args, "evalsha", sha, keys)
	args = append(append(args, first.OwnKeys...), first.CommonKeys...)
	for _, r := range call[1:] {
		args = append(args, r.command.Own[:ownKeys]...)
	}
	firstArg := len(args)
	args = append(append(args, first.OwnArgs...), first.CommonArgs...)
	for _, r := range call[1:] {
		args = append(args, r.command.Own[ownKeys:]...)
	}
	if s == script.Acquire {
		args[firstArg+identityArg] = n.identity
	}
	return args
}

// answerAll gives each request of a script call its reply.
func answerAll(call []*request, result *redis.Cmd) {
	if len(call) == 1 {
		call[0].answer(result.Text())
		return
	}
	replies, err := result.StringSlice()
	for i, r := range call {
		if err != nil {
			r.answer("", err)
		} else {
			r.answer(replies[1+i], nil)
		}
	}
}
