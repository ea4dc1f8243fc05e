package wrapper

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/tick/runs"
)

// maxImmediateClaims is how many immediate jobs ask the nodes at a time. While Redis is down, each
// of them tries again every 50 ms.
const maxImmediateClaims = 100

// runTurns lines up this replica's runs of each name. A run has the turn from its claim to its end.
// Runs that wait for another one wait here, so that only the first of them asks the nodes. The run
// lock keeps runs apart, so a run that must not wait can do without the turn.
type runTurns struct {
	claims runs.Semaphore // held while a waiting job asks the nodes

	mu     sync.Mutex // guards queues and their lengths
	queues map[string]*turnQueue
}

// A turnQueue holds the jobs of one name.
type turnQueue struct {
	turn   runs.Semaphore
	length int // includes the job that has the turn
}

func newRunTurns() *runTurns {
	return &runTurns{claims: make(runs.Semaphore, maxImmediateClaims),
		queues: make(map[string]*turnQueue)}
}

// A turn belongs to one call of Lock, which must end it whether or not it was taken.
type turn struct {
	turns *runTurns
	name  string
	queue *turnQueue
	taken bool
}

func (t *runTurns) newTurn(name string) *turn {
	return &turn{turns: t, name: name, queue: t.join(name)}
}

// take blocks until all earlier callers with this name have ended their turns, or until ctx ends.
func (t *turn) take(ctx context.Context) {
	t.taken = t.taken || t.queue.turn.AcquireUnless(ctx.Done())
}

// takeWithin is like take, but waits for the given time at most.
func (t *turn) takeWithin(ctx context.Context, wait time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	t.take(ctx)
}

// takeIfFree takes the turn if no other caller has it, and reports whether this one has it now.
func (t *turn) takeIfFree() bool {
	select {
	case t.queue.turn <- struct{}{}:
		t.taken = true
	default:
	}
	return t.taken
}

func (t *turn) end() {
	if t.taken {
		t.queue.turn.Release()
	}
	t.turns.leave(t.name)
}

func (t *runTurns) join(name string) *turnQueue {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.queues[name]
	if q == nil {
		q = &turnQueue{turn: make(runs.Semaphore, 1)}
		t.queues[name] = q
	}
	q.length++
	return q
}

func (t *runTurns) leave(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.queues[name]
	q.length--
	if q.length == 0 {
		delete(t.queues, name)
	}
}
