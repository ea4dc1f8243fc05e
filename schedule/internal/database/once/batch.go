package once

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

const (
	// maxBatch is how many questions one call has at most. SQL drivers limit the parameters.
	maxBatch = 500
	// gatherTime lets the jobs that wake at the same time share a call.
	gatherTime = time.Millisecond
)

// A batcher combines concurrent calls of ask into batches. Each ask passes a question of type Q,
// and gets an answer of type A. The batcher sends one batch at a time to the function in the field
// call, and has a goroutine only while questions wait.
type batcher[Q, A any] struct {
	ctx  context.Context
	call func([]Q) ([]A, error) // returns one answer for each question; must end with ctx

	mu      sync.Mutex // guards the fields below
	waiting []*question[Q, A]
	serving bool
}

type question[Q, A any] struct {
	asked  Q
	answer A
	done   chan error // capacity 1
}

// ask returns the answer of a call that starts after now. It blocks until then, or until ctx ends.
func (b *batcher[Q, A]) ask(ctx context.Context, asked Q) (none A, _ error) {
	q := &question[Q, A]{asked: asked, done: make(chan error, 1)}
	b.mu.Lock()
	b.waiting = append(b.waiting, q)
	if !b.serving {
		b.serving = true
		go b.serve()
	}
	b.mu.Unlock()
	select {
	case err := <-q.done:
		return q.answer, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// serve answers questions until none waits.
func (b *batcher[Q, A]) serve() {
	for serving := true; serving; {
		clock.Sleep(b.ctx, gatherTime)
		b.mu.Lock()
		all := b.waiting
		b.waiting = nil
		b.mu.Unlock()
		err := b.ctx.Err()
		for batch := range slices.Chunk(all, maxBatch) {
			if err == nil { // after a failure, the others need not wait for their own
				err = b.answer(batch)
			}
			for _, q := range batch {
				q.done <- err
			}
		}
		b.mu.Lock()
		serving = len(b.waiting) > 0
		b.serving = serving
		b.mu.Unlock()
	}
}

func (b *batcher[Q, A]) answer(batch []*question[Q, A]) error {
	asked := make([]Q, len(batch))
	for i, q := range batch {
		asked[i] = q.asked
	}
	answers, err := b.call(asked)
	for i, answer := range answers {
		batch[i].answer = answer
	}
	return err
}
