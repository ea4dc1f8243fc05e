package redlock

import (
	"container/list"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/quorum"
)

// tryQueues lets only one of a client's TryLock calls for a name ask the nodes at a time. Its
// result also answers the calls that wait. Bids for one name reach a node one by one, so a bid for
// each call would build a backlog, in which the holder's renewals time out.
type tryQueues struct {
	mu     sync.Mutex           // guards byName, the queues and their calls
	byName map[string]*tryQueue // has a name while a call asks; its queue is nil until one waits
}

// A tryQueue holds the calls that wait for the try of another call. Calls are numbered in the order
// of their arrival, from 0 for the call that did not have to wait.
type tryQueue struct {
	waiting list.List // of *queuedTry, oldest first
	newest  uint64    // the last call that has arrived
	asking  uint64    // the call that has the turn
	covered uint64    // the last call that had arrived when that turn began
}

// A queuedTry is a call of TryLock that waits for an answer, or for its turn.
type queuedTry struct {
	number  uint64
	ttl     time.Duration
	answer  chan *RoundError // receives one answer, which other calls share, or nil for the turn
	failure *RoundError      // of the last try that failed during the wait
	element *list.Element
}

// A tryResult is how a turn has ended. The zero value answers no call.
type tryResult struct {
	err *RoundError // for the waiting calls
	won bool
	ttl time.Duration
}

// awaitTry waits behind another call's try, and returns nil if this call is to ask the nodes.
func (c *Client) awaitTry(
	ctx context.Context, name string, call *queuedTry, calledAt time.Time,
) error {
	var shared *RoundError
	select {
	case shared = <-call.answer: // also after Close, which ends the call that asks
	case <-time.After(clock.TimerDelay(c.cfg.limits.ForTry(call.ttl))):
		shared = c.giveUpTry(ctx, name, call)
	case <-ctx.Done():
		shared = c.giveUpTry(ctx, name, call)
	}
	if shared == nil {
		return nil
	}
	e := shared.clone()
	c.cfg.Observer.round(Round{Op: "lock", Name: name, Votes: e.Votes, Nodes: e.Nodes,
		Took: time.Since(calledAt), Err: e})
	return e
}

// giveUpTry ends the wait of a call that has run out of time, and returns its error.
func (c *Client) giveUpTry(ctx context.Context, name string, call *queuedTry) *RoundError {
	if left := c.tryQueues.leave(name, call); !left {
		if answer := <-call.answer; answer != nil {
			return answer
		}
		c.tryQueues.passTurn(name, tryResult{})
	}
	if call.failure != nil && ctx.Err() == nil {
		return call.failure
	}
	return c.noQuorumError("lock", name, quorum.Failure{Err: ctx.Err(),
		Detail: "the nodes have not yet answered this client's other call for the name"})
}

// endTry ends the turn of a call of TryLock, and shares its result with the calls that wait.
func (c *Client) endTry(ctx context.Context, name string, ttl time.Duration, l *Lock, err error) {
	if ended := c.tryQueues.endTurnIfAlone(name); ended {
		return
	}
	var result tryResult
	round, failed := errors.AsType[*RoundError](err)
	switch {
	case l.Remaining() > 0:
		result = tryResult{err: c.heldBySelfError(l), won: true}
	case failed && ctx.Err() == nil:
		result = tryResult{err: round.clone(), ttl: ttl}
	}
	c.tryQueues.passTurn(name, result)
}

// join returns nil if the call has the turn at once.
func (qs *tryQueues) join(name string, ttl time.Duration) *queuedTry {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if qs.byName == nil {
		qs.byName = make(map[string]*tryQueue)
	}
	q, busy := qs.byName[name]
	if !busy {
		qs.byName[name] = nil
		return nil
	}
	if q == nil {
		q = new(tryQueue)
		qs.byName[name] = q
	}
	q.newest++
	call := &queuedTry{number: q.newest, ttl: ttl, answer: make(chan *RoundError, 1)}
	call.element = q.waiting.PushBack(call)
	return call
}

// leave removes a call that gives up. It returns false if the call has got an answer or the turn.
func (qs *tryQueues) leave(name string, call *queuedTry) bool {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if len(call.answer) > 0 {
		return false
	}
	qs.byName[name].waiting.Remove(call.element)
	return true
}

// endTurnIfAlone ends the turn and returns true, unless other calls have arrived.
func (qs *tryQueues) endTurnIfAlone(name string) bool {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if qs.byName[name] != nil {
		return false
	}
	delete(qs.byName, name)
	return true
}

// passTurn answers the waiting calls to which a result applies, and lets one of the others ask.
func (qs *tryQueues) passTurn(name string, result tryResult) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.byName[name]
	if result.err != nil {
		q.share(result)
	}
	if q.waiting.Len() == 0 {
		delete(qs.byName, name)
		return
	}
	next := q.next()
	q.asking = next.number
	q.covered = q.newest
	q.answer(next, nil)
}

// share answers the calls that would have got the same result:
//
//   - After a win, the lock is held now, so that is all of them.
//   - A refusal can be outdated for a call that arrived during the try, perhaps after an Unlock.
//   - A failure says nothing about a call with more time: a later one, or one with a longer TTL.
func (q *tryQueue) share(result tryResult) {
	held := errors.Is(result.err, ErrHeld)
	for e := q.waiting.Front(); e != nil; {
		call := e.Value.(*queuedTry)
		e = e.Next()
		failed := !held && call.ttl <= result.ttl
		switch {
		case result.won, held && call.number <= q.covered, failed && call.number < q.asking:
			q.answer(call, result.err)
		case failed:
			call.failure = result.err
		}
	}
}

// next returns the call that asks next. That is the newest, which has the most time left. But calls
// that were overtaken and still got no answer go first, or a stream of calls that are canceled
// within a round trip would starve them.
func (q *tryQueue) next() *queuedTry {
	for e := q.waiting.Back(); e != nil; e = e.Prev() {
		if call := e.Value.(*queuedTry); call.number < q.asking {
			return call
		}
	}
	return q.waiting.Back().Value.(*queuedTry)
}

// answer ends the wait of a call. A nil error gives it the turn.
func (q *tryQueue) answer(call *queuedTry, err *RoundError) {
	q.waiting.Remove(call.element)
	call.answer <- err
}
