package wrapper

import (
	"context"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// maxImmediateClaims is how many immediate jobs ask the nodes at a time. While Redis is down, each
// of them tries again every 50 ms.
const maxImmediateClaims = 100

// runTurns lines up this replica's runs of each name. A run has the turn from its claim to its end.
// Runs that wait for another one wait here, so that only the first of them asks the nodes. The run
// lock keeps runs apart, so a run that must not wait can do without the turn.
type runTurns struct {
	claims semaphore // held while a waiting job asks the nodes

	mu     sync.Mutex // guards queues and their lengths
	queues map[string]*turnQueue
}

// A turnQueue holds the jobs of one name.
type turnQueue struct {
	turn   semaphore
	length int // includes the job that has the turn
}

func newRunTurns() *runTurns {
	return &runTurns{claims: make(semaphore, maxImmediateClaims),
		queues: make(map[string]*turnQueue)}
}

// await blocks until all earlier callers with this name have ended their turns, or until ctx ends.
func (t *runTurns) await(ctx context.Context, name string) (end func(), err error) {
	q := t.join(name)
	if !q.turn.acquireUnless(ctx.Done()) {
		t.leave(name)
		return nil, ctx.Err()
	}
	return t.endOf(q, name), nil
}

// takeIfFree takes the turn if no caller has it. Otherwise end does nothing.
func (t *runTurns) takeIfFree(name string) (end func()) {
	q := t.join(name)
	select {
	case q.turn <- struct{}{}:
		return t.endOf(q, name)
	default:
		t.leave(name)
		return func() {}
	}
}

// takeWithin is like takeIfFree, but first waits for the given time, or until ctx ends.
func (t *runTurns) takeWithin(ctx context.Context, name string, wait time.Duration) (end func()) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	end, err := t.await(ctx, name)
	if err != nil {
		return t.takeIfFree(name)
	}
	return end
}

// endOf returns the function that ends the turn of a name.
func (t *runTurns) endOf(q *turnQueue, name string) func() {
	return func() {
		q.turn.release()
		t.leave(name)
	}
}

// endTurnAfter returns the result of a claim, and calls endTurn once the claim has failed or its
// run has ended.
func endTurnAfter(lock gocron.Lock, err error, endTurn func()) (gocron.Lock, error) {
	if err != nil {
		endTurn()
		return nil, err
	}
	return afterUnlock(lock, endTurn), nil
}

func (t *runTurns) join(name string) *turnQueue {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.queues[name]
	if q == nil {
		q = &turnQueue{turn: make(semaphore, 1)}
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

// A semaphore admits as many holders as its capacity, in the order of their arrival. Unlike a wait
// for a mutex, a wait for it lets the time of testing/synctest advance.
type semaphore chan struct{}

func (s semaphore) acquire() { s <- struct{}{} }
func (s semaphore) release() { <-s }

// acquireUnless is like acquire, but returns false once done is closed.
func (s semaphore) acquireUnless(done <-chan struct{}) bool {
	select {
	case <-done:
		return false
	default:
	}
	select {
	case s <- struct{}{}:
		return true
	case <-done:
		return false
	}
}
