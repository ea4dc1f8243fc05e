package redlock

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/window"
)

// Lock takes the lock, and waits for it until ctx ends. It also waits while too few nodes are up or
// voting, and logs the reason. A release wakes the longest-waiting client in any process, although
// a client that asks at that very moment may get the lock first. If the holder has crashed, Lock
// wakes when the holder's keys expire.
//
// On failure nothing is held. If ctx ends during the wait, the error matches the error of ctx, and
// also ErrHeld or ErrNoQuorum, depending on the nodes' last answer. If ctx had ended before the
// call, the error matches only the error of ctx. The other errors are ErrInvalid and ErrClosed.
func (c *Client) Lock(ctx context.Context, name string, opts ...LockOption) (*Lock, error) {
	o, err := c.options(opts)
	if err != nil {
		return nil, withOp("lock", name, err)
	}
	if err := c.checkAndRegisterCall(ctx, "lock", name); err != nil {
		return nil, err
	}
	defer c.calls.Done()
	return c.waitFor(ctx, name, o)
}

// waitFor is Lock without the argument checks.
func (c *Client) waitFor(ctx context.Context, name string, o lockOptions) (*Lock, error) {
	calledAt := time.Now()
	entry := c.queues.join(name)
	defer c.queues.leave(name, entry)
	if entry.turn != nil {
		select {
		case <-entry.turn:
		case <-ctx.Done():
			return nil, c.waitError(ctx, name, c.queues.last(name))
		case <-c.closing:
			return nil, c.waitError(ctx, name, nil)
		}
	}
	w := waiter{client: c, name: name, calledAt: calledAt, sub: c.engine.Resubscribe(name, calledAt)}
	won := false
	defer func() { w.close(won) }()
	var holder *bridge.Holder
	for askedAt := calledAt; ; askedAt = time.Now() {
		l, err := c.withSlot(ctx, name, window.Wait{}, func() (*Lock, error) {
			return c.try(ctx, name, o, &w, calledAt, time.Now().Add(c.tryTimeout(o)))
		})
		if won = err == nil; won {
			l.predecessor = holder
			return l, nil
		}
		var round *RoundError
		switch {
		case !errors.As(err, &round) || errors.Is(err, ErrClosed):
			return nil, err
		case ctx.Err() != nil:
			if last := c.queues.last(name); last != nil && errors.Is(round, ctx.Err()) {
				round = last // prefer the last complete answer to an interrupted attempt
			}
			return nil, c.waitError(ctx, name, round)
		}
		if errors.Is(round, ErrHeld) {
			holder = &bridge.Holder{Identity: round.Holder, Expires: askedAt.Add(round.Remaining)}
		}
		c.queues.setLast(name, round)
		if !w.wait(ctx, round) {
			return nil, c.waitError(ctx, name, round)
		}
	}
}

// waitError returns the error of a wait that ctx or Close has ended. last is the nodes' last
// answer.
func (c *Client) waitError(ctx context.Context, name string, last *RoundError) error {
	select {
	case <-c.closing:
		return &RoundError{Op: "lock", Name: name, kinds: []error{ErrClosed}}
	default:
	}
	e := c.roundError("lock", name, nil)
	kind := ErrNoQuorum
	if last != nil {
		*e = *last
		if errors.Is(last, ErrHeld) {
			kind = ErrHeld
		}
	} else {
		e.detail = "the context ended before the nodes were asked"
	}
	e.kinds = []error{kind, ctx.Err()}
	return e
}

// waitQueues holds the waiting Lock calls of one client, in one FIFO queue per name. Only the call
// at the head of a queue asks the nodes. A queue is removed when it becomes empty.
type waitQueues struct {
	mu     sync.Mutex
	byName map[string]*waitQueue
}

// queuePool holds empty queues for reuse.
var queuePool = sync.Pool{New: func() any { return new(waitQueue) }}

// A waitQueue is a doubly linked list of the calls that wait for one name.
type waitQueue struct {
	first, last *queueEntry
	length      int
	lastErr     *RoundError // the nodes' last answer to the head of the queue

	inline queueEntry // storage for the first entry, which is usually the only one
}

// A queueEntry is one waiting call of Lock.
type queueEntry struct {
	turn       chan struct{} // closed on reaching the head; nil if it started there
	prev, next *queueEntry
}

// join appends an entry to the queue for name.
func (qs *waitQueues) join(name string) *queueEntry {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if qs.byName == nil {
		qs.byName = make(map[string]*waitQueue)
	}
	q := qs.byName[name]
	if q == nil {
		q = queuePool.Get().(*waitQueue)
		q.first, q.last, q.length = &q.inline, &q.inline, 1
		qs.byName[name] = q
		return q.first
	}
	e := &queueEntry{turn: make(chan struct{}), prev: q.last}
	q.last.next, q.last = e, e
	q.length++
	return e
}

// leave removes an entry from any position in its queue.
func (qs *waitQueues) leave(name string, e *queueEntry) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.byName[name]
	q.length--
	prev, next := e.prev, e.next
	e.prev, e.next = nil, nil // else each entry would keep all later ones in memory
	if next == nil {
		q.last = prev
	} else {
		next.prev = prev
	}
	if prev != nil {
		prev.next = next
		return
	}
	if q.first = next; next != nil {
		close(next.turn)
		return
	}
	delete(qs.byName, name)
	*q = waitQueue{}
	queuePool.Put(q)
}

// setLast stores the nodes' last answer. A call further back in the queue returns that answer if
// its context ends before its turn.
func (qs *waitQueues) setLast(name string, err *RoundError) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if q := qs.byName[name]; q != nil {
		q.lastErr = err
	}
}

// last returns the answer that setLast stored, or nil.
func (qs *waitQueues) last(name string) *RoundError {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if q := qs.byName[name]; q != nil {
		return q.lastErr
	}
	return nil
}

// length returns the number of calls in the queue for name.
func (qs *waitQueues) length(name string) int {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if q := qs.byName[name]; q != nil {
		return q.length
	}
	return 0
}
