package quorum

import (
	"sync"
	"sync/atomic"
	"time"
)

// A lane is the way to one node. Requests that arrive while a batch is under way leave together in
// the next one (natural batching). So many callers share the cost of a round trip, and a single one
// waits for nobody.
//
// No queue grows for a node that does not answer. Each request gets an error at its deadline,
// whether it was sent or not. After a failure the lane sends only probes until one is answered, and
// all requests fail at once. A lane without work has no goroutine, or soon none (see crew).
type lane struct {
	engine  *Engine
	node    Node
	index   int
	timeout time.Duration // of a flight
	trouble func(node int, err error)
	flying  func()      // fly, made once
	mute    atomic.Bool // the last answer was no vote, or the address may lead to another node since

	mu sync.Mutex // guards all below
	outbox
	breaker breaker
	pace    pace
	watch   watch
	pending pendingReleases

	// What is known of the node.
	contact contact
	facts   facts
	guard   guard
	clock   nodeClock

	closed  bool
	drained chan struct{} // after drain: closed when no message is queued or under way
	idle    chan struct{} // after close: closed when nothing is under way
}

func newLane(engine *Engine, node Node, index int, trouble func(int, error)) *lane {
	l := &lane{engine: engine, node: node, index: index, timeout: engine.set.NodeTimeout,
		trouble: trouble, outbox: outbox{busy: make(map[string]*request)},
		guard: guard{off: !engine.set.Guard, crowd: crowd{trusted: engine.set.TrustReplicas}}}
	l.flying = l.fly
	return l
}

// submit sends r when its turn comes. It does not block. r.to gets the answer by r.deadline at the
// latest.
func (l *lane) submit(r *request) {
	l.mu.Lock()
	err := l.refusal()
	if err == nil && r.guarded {
		err = l.waiting(r.command.Key)
	}
	if err != nil {
		r.answered = true
		l.mu.Unlock()
		r.to.answer(r, answer{err: err, unsent: true})
		return
	}
	l.wait(l.engine.at(r.deadline))
	if !r.apart {
		if first := l.busy[r.command.Key]; first != nil {
			first.tail.next, first.tail = r, r
			l.mu.Unlock()
			return
		}
		r.tail = r
		l.busy[r.command.Key] = r
	}
	l.queue = append(l.queue, r)
	l.hurry(r)
	begin := l.board()
	l.mu.Unlock()
	if begin {
		l.engine.crew.carry(l.flying)
	}
}

func (l *lane) tell(requests []*request, a answer) {
	for _, r := range requests {
		r.to.answer(r, a)
	}
}

// drain returns a channel that is closed as soon as no message is queued or under way.
func (l *lane) drain() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.drained == nil {
		l.drained = make(chan struct{})
	}
	l.checkIdle()
	return l.drained
}

// close answers all requests that were not sent. l.idle is closed when those under way are over,
// too.
func (l *lane) close() {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return
	}
	dropped := l.dropUnsent()
	l.closed = true
	l.idle = make(chan struct{})
	l.pending.all = nil
	for _, timer := range []*time.Timer{l.watch.timer, l.breaker.timer, l.pending.timer} {
		if timer != nil {
			timer.Stop()
		}
	}
	l.contact.leave()
	l.checkIdle()
	l.mu.Unlock()
	l.tell(dropped, answer{err: errLaneClosed, unsent: true})
}

// checkIdle closes drained and idle, for those who wait for them, if nothing is left to do.
func (l *lane) checkIdle() {
	if l.drained != nil && len(l.busy) == 0 {
		closeOnce(l.drained)
	}
	if l.idle != nil && len(l.flights) == 0 && !l.boarding && l.breaker.out == 0 &&
		!l.contact.out {
		closeOnce(l.idle)
	}
}

// closeOnce is called with the lock held that guards c.
func closeOnce(c chan struct{}) {
	select {
	case <-c:
	default:
		close(c)
	}
}
