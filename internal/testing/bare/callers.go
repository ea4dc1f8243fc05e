package bare

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum"
)

// RunCallers is like Run, but with callers that block as they would with a library. Each caller
// locks and unlocks its own name, and waits each time for the replies of all nodes. Requests that
// arrive while a node is busy are sent together in the next batch. A distant node is busy only when
// remoteInFlight batches are in flight. There are no votes, timers or new owner tokens, so the
// result is the cost of batching alone.
func (b *Scripts) RunCallers(
	ctx context.Context, callers int, span time.Duration,
) (pairs float64, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	buses := make([]*bus, len(b.nodes))
	for i, client := range b.nodes {
		buses[i] = &bus{client: client, most: b.buses, fail: cancel}
	}
	var done atomic.Int64
	began := time.Now()
	var wg sync.WaitGroup
	for i := range callers {
		r := newRider(fmt.Sprintf("bare callers/%d/%d", callers, i))
		wg.Go(func() {
			for time.Since(began) < span && r.ride(ctx, buses, true) && r.ride(ctx, buses, false) {
				done.Add(1)
			}
		})
	}
	wg.Wait()
	return float64(done.Load()), context.Cause(ctx)
}

// A caller is one goroutine with its current request.
type rider struct {
	key, token, queue, register any
	fencing                     uint64
	locks                       bool
	out                         atomic.Int32 // nodes that have not replied
	answered                    chan struct{}
}

func newRider(name string) *rider {
	return &rider{key: name, token: quorum.NewToken("bare"), queue: "ql:free:" + name,
		register: "ql:h:" + name, fencing: uint64(time.Now().UnixMicro()),
		answered: make(chan struct{}, 1)}
}

// request sends a lock or unlock to all nodes, and reports whether all replied before ctx ended.
func (r *rider) ride(ctx context.Context, buses []*bus, locks bool) bool {
	r.locks = locks
	r.fencing++
	r.out.Store(int32(len(buses)))
	for _, b := range buses {
		b.board(ctx, r)
	}
	select {
	case <-r.answered:
		return true
	case <-ctx.Done():
		return false
	}
}

// A batcher sends the queued requests for one node in batches.
type bus struct {
	client *redis.Client
	most   int
	fail   context.CancelCauseFunc

	mu    sync.Mutex // guards the fields below
	queue []*rider
	away  int // running flush goroutines
}

func (b *bus) board(ctx context.Context, r *rider) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue = append(b.queue, r)
	if b.away < b.most {
		b.away++
		go b.ride(ctx)
	}
}

// flush sends batches until the queue is empty.
func (b *bus) ride(ctx context.Context) {
	var riders []*rider
	for {
		// Let the callers that just got a reply enqueue again. Yielding twice fills the batch
		// completely; without yielding it is half full.
		runtime.Gosched()
		runtime.Gosched()
		b.mu.Lock()
		riders, b.queue = b.queue, riders[:0]
		if len(riders) == 0 {
			b.away--
		}
		b.mu.Unlock()
		if len(riders) == 0 {
			return
		}
		if err := ask(ctx, b.client, riders); err != nil {
			b.fail(err)
			return
		}
		for _, r := range riders {
			if r.out.Add(-1) == 0 {
				r.answered <- struct{}{}
			}
		}
	}
}

// sendBatch sends the requests in one pipeline, with as many locks per script call as allowed.
func ask(ctx context.Context, client *redis.Client, riders []*rider) error {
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
	for len(riders) > 0 {
		some := riders[:min(len(riders), script.MaxMany)]
		riders = riders[len(some):]
		lock, unlock := newCall(script.Acquire), newCall(script.Release)
		for _, r := range some {
			if r.locks {
				lock.add([]any{r.key, r.register}, []any{r.token, &r.fencing})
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
