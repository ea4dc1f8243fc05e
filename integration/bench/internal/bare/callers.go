package bare

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// Run locks and unlocks for about d, and returns the number of such pairs and the first error. Each
// caller has its own name, and waits for the replies of all nodes, as it would with a library.
// Requests that arrive while a node is busy are sent together in the next batch.
func (b *Scripts) Run(ctx context.Context, callers int, d time.Duration) (pairs int64, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	batchers := make([]*batcher, len(b.nodes))
	for i, client := range b.nodes {
		batchers[i] = &batcher{client: client, fail: cancel}
	}
	var done atomic.Int64
	start := time.Now()
	var wg sync.WaitGroup
	for i := range callers {
		r := newCaller(fmt.Sprintf("bare/%d/%d", callers, i))
		wg.Go(func() {
			for time.Since(start) < d && r.request(ctx, batchers, true) &&
				r.request(ctx, batchers, false) {
				done.Add(1)
			}
		})
	}
	wg.Wait()
	return done.Load(), context.Cause(ctx)
}

// A caller is one goroutine with its current request.
type caller struct {
	key, token, queue, counter any
	fencing                    uint64
	locks                      bool
	pending                    atomic.Int32 // nodes that have not replied
	answered                   chan struct{}
}

func newCaller(name string) *caller {
	return &caller{key: name, token: vote.NewToken("bare"), queue: "ql:free:" + name,
		counter: "ql:h:" + name, fencing: uint64(time.Now().UnixMicro()),
		answered: make(chan struct{}, 1)}
}

// request sends a lock or unlock to all nodes, and reports whether all replied before ctx ended.
func (r *caller) request(ctx context.Context, batchers []*batcher, locks bool) bool {
	r.locks = locks
	r.fencing++
	r.pending.Store(int32(len(batchers)))
	for _, b := range batchers {
		b.enqueue(ctx, r)
	}
	select {
	case <-r.answered:
		return true
	case <-ctx.Done():
		return false
	}
}

// A batcher sends the queued requests for one node in batches.
type batcher struct {
	client *redis.Client
	fail   context.CancelCauseFunc

	mu       sync.Mutex // guards the fields below
	queue    []*caller
	flushing bool
}

func (b *batcher) enqueue(ctx context.Context, r *caller) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue = append(b.queue, r)
	if !b.flushing {
		b.flushing = true
		go b.flush(ctx)
	}
}

// flush sends batches until the queue is empty.
func (b *batcher) flush(ctx context.Context) {
	var batch []*caller
	for {
		// Let the callers that just got a reply enqueue again. Yielding twice fills the batch
		// completely; without yielding it is half full.
		runtime.Gosched()
		runtime.Gosched()
		b.mu.Lock()
		batch, b.queue = b.queue, batch[:0]
		b.flushing = len(batch) > 0
		b.mu.Unlock()
		if len(batch) == 0 {
			return
		}
		if err := sendBatch(ctx, b.client, batch); err != nil {
			b.fail(err)
			return
		}
		for _, r := range batch {
			if r.pending.Add(-1) == 0 {
				r.answered <- struct{}{}
			}
		}
	}
}

// sendBatch sends the requests in one pipeline, with as many locks per script call as allowed.
func sendBatch(ctx context.Context, client *redis.Client, batch []*caller) error {
	pipe := client.Pipeline()
	var answers []*redis.StringSliceCmd
	send := func(c *call, sharedKeys, sharedArgs []any) error {
		if c.keys == nil {
			return nil
		}
		cmd := redis.NewStringSliceCmd(ctx, c.args(sharedKeys, sharedArgs)...)
		answers = append(answers, cmd)
		return pipe.Process(ctx, cmd)
	}
	for len(batch) > 0 {
		chunk := batch[:min(len(batch), script.MaxMany)]
		batch = batch[len(chunk):]
		lock, unlock := newCall(script.Acquire), newCall(script.Release)
		for _, r := range chunk {
			if r.locks {
				lock.add([]any{r.key, r.counter}, []any{r.token, &r.fencing})
			} else {
				unlock.add([]any{r.key, r.queue}, []any{r.token})
			}
		}
		if err := send(lock, acquireKeys, acquireArgs); err != nil {
			return err
		}
		if err := send(unlock, nil, releaseArgs); err != nil {
			return err
		}
	}
	if _, err := pipe.Exec(ctx); err != nil {
		return err
	}
	return allDone(answers)
}
