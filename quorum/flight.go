package quorum

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
)

const (
	// MaxBatch bounds what goes to a node at once, so that one flight does not grow without end.
	MaxBatch = 1024
	// maxFlights bounds how many batches are under way, the ones given up on included: a client
	// that ignores deadlines may keep those for long.
	maxFlights = redisnode.MaxBatches
	maxStuck   = 2 * maxFlights
	// keepQueue bounds the room that a lane keeps for its next queue and its next flight.
	keepQueue = 512
)

// A flight is one batch on its way to a node and back.
type flight struct {
	batch    Batch
	requests []*request
	answers  []answer
	took     time.Time
	twice    bool // sent again after an error
}

// reuse empties the flight.
func (f *flight) reuse() {
	clear(f.requests)
	clear(f.batch.Calls)
	clear(f.answers)
	*f = flight{batch: Batch{Calls: f.batch.Calls[:0]}, requests: f.requests[:0],
		answers: f.answers[:0]}
}

// board reports whether the caller has to start a goroutine for the messages in the queue.
func (l *lane) board() bool {
	if l.boarding || len(l.queue) == 0 || !l.mayLeave() {
		return false
	}
	l.boarding = true
	return true
}

// takeOff makes a flight of the queue, if one may leave now.
func (l *lane) takeOff(now time.Time) *flight {
	l.boarding = false
	if len(l.queue) == 0 || !l.mayLeave() {
		return nil
	}
	f := l.spare
	l.spare = nil
	if n := min(len(l.queue), MaxBatch); f == nil || cap(f.requests) < n {
		f = &flight{requests: make([]*request, 0, n), answers: make([]answer, 0, n)}
		f.batch.Calls = make([]Call, 0, n)
	}
	f.took, f.batch.Distinct = now, true
	taken, locks := 0, 0
	for taken < len(l.queue) && len(f.requests) < MaxBatch { // passOn may append to the queue
		r := l.queue[taken]
		taken++
		if r.answered { // withdrawn, or timed out in the queue
			l.passOn(r)
			continue
		}
		r.sent = true
		if r.guarded && r.command.Script != script.Await {
			locks++
		}
		f.batch.Distinct = f.batch.Distinct && !r.apart
		f.requests = append(f.requests, r)
		f.batch.Calls = append(f.batch.Calls, Call{Command: r.command, Guarded: r.guarded})
	}
	l.queue = slices.Delete(l.queue, 0, taken)
	if len(l.queue) == 0 && cap(l.queue) > keepQueue {
		l.queue = nil
	}
	if len(f.requests) == 0 { // all were taken back: the next request need not wait again
		l.spare = f
		return nil
	}
	l.plan(now, locks)
	l.flights = append(l.flights, f)
	if len(l.queue) > 0 && l.mayLeave() { // it sets the time of those who found no room
		l.wait(now)
	}
	l.wait(now.Add(l.timeout))
	return f
}

// mayLeave reports whether another flight may leave. The first always may. Further ones may if the
// node is so far away that they are worth it, and some time apart. One more may if the newest has
// been out for unusually long, so that one lost reply does not hold up everything behind it.
func (l *lane) mayLeave() bool {
	n := len(l.flights)
	switch {
	case n == 0 && l.isBehind():
		return false // l.look will see to it
	case n == 0:
		return true
	case n >= maxStuck:
		return false
	}
	apart := l.pace.patience(l.timeout)
	if n < l.pace.flights() {
		apart = min(apart, l.pace.spacing())
	}
	newest := l.flights[n-1]
	if time.Since(newest.took) >= apart {
		return true
	}
	l.wait(newest.took.Add(apart))
	return false
}

// fly carries flights until the queue is empty. After a flight with several messages it first lets the
// callers run whose answers have come, so that their next messages are on the next flight and not behind
// it. A caller that is alone would only lose a turn by that.
func (l *lane) fly() {
	var landed *flight
	for {
		l.mu.Lock()
		if landed != nil {
			l.spare = landed
		}
		f := l.takeOff(time.Now())
		l.checkIdle()
		l.mu.Unlock()
		if f == nil {
			return
		}
		l.review()
		ctx, cancel := context.WithTimeout(context.Background(), l.timeout)
		err := l.vouched(ctx, &f.batch)
		if err != nil && ctx.Err() == nil {
			// A connection that died while it lay in the pool, mostly. All messages may be
			// repeated: the same token finds its own work done.
			f.twice = true
			err = l.vouched(ctx, &f.batch)
		}
		cancel()
		if !l.land(f, err) {
			return
		}
		if len(f.requests) > 1 {
			runtime.Gosched()
		}
		// After an error the node's client may still use the batch.
		if landed = nil; err == nil && cap(f.requests) <= keepQueue {
			f.reuse()
			landed = f
		}
	}
}

// exec asks the node. Users' clients have hooks and dialers that may panic, and a node must not end
// the process.
func (l *lane) exec(ctx context.Context, batch *Batch) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the node's client panicked: %v", p)
		}
	}()
	for i := range batch.Calls {
		batch.Calls[i].Reply, batch.Calls[i].Err, batch.Calls[i].Void = "", nil, false
	}
	batch.Sent = l.engine.set.Clock.Now()
	if err = ownWords(l.node.Exec(ctx, batch)); err == nil {
		batch.Stepped = l.sight(batch, batch.Sent, l.engine.set.Clock.Now()) || batch.Stepped
	}
	return err
}

// ownWords keeps the text of one of our time-outs, but not its identity: errors.Is(err,
// context.DeadlineExceeded) is to be true only for the caller's own deadline.
func ownWords(err error) error {
	var timeout interface{ Timeout() bool }
	switch {
	case err == nil:
		return nil
	case err == context.DeadlineExceeded, err == context.Canceled:
		return errNodeTimeout // the text, too, would be taken for the caller's deadline
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled),
		errors.As(err, &timeout) && timeout.Timeout():
		return fmt.Errorf("%w (%v)", errNodeTimeout, err)
	}
	return err
}

// land hands out the answers of the flight, and reports whether the caller has to carry the next
// one.
func (l *lane) land(f *flight, err error) bool {
	now := time.Now()
	f.answers = f.answers[:len(f.requests)]
	answers := f.answers
	l.mu.Lock()
	l.flights = slices.DeleteFunc(l.flights, func(other *flight) bool { return other == f })
	waited := false // for an answer of this flight
	for i, r := range f.requests {
		call := &f.batch.Calls[i]
		answers[i] = answer{reply: call.Reply, err: call.Err, void: call.Void, late: r.answered}
		if err != nil && (r.guarded || call.Reply == "" && call.Err == nil) {
			// The answer to a guarded call counts only if the whole batch was answered.
			answers[i] = answer{err: err, late: r.answered,
				void: r.guarded && call.Reply != ""}
		}
		answers[i].twice = f.twice
		waited = waited || !r.answered
		r.answered = true
		l.passOn(r)
	}
	var dropped []*request
	began := false
	switch {
	case err == nil:
		l.pace.note(now.Sub(f.took))
	case waited:
		dropped, began = l.fail(err)
	}
	goOn := !l.boarding
	l.boarding = true
	l.mu.Unlock()
	for i, r := range f.requests {
		r.to.answer(r, answers[i])
	}
	l.tell(dropped, answer{err: err, unsent: true})
	if began {
		l.trouble(l.index, err)
	}
	return goOn
}
