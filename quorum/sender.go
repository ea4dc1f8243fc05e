package quorum

import (
	"sync"
	"sync/atomic"
	"time"
)

// A sender is the way to one node. Requests that arrive while a batch is under way leave together in
// the next one (natural batching). So many callers share the cost of a round trip, and a single one
// waits for nobody.
//
// No queue grows for a node that does not answer. Each request gets an error at its deadline,
// whether it was sent or not. After a failure the sender sends only probes until one is answered, and
// all requests fail at once. A sender without work has no goroutine, or soon none (see workers).
type sender struct {
	engine  *Engine
	node    Node
	index   int
	timeout time.Duration // of a batch
	trouble func(node int, err error)
	running func()      // run, made once
	mute    atomic.Bool // the last answer was no vote, or the address may lead to another node since

	mu sync.Mutex // guards all below
	outbox
	reads   readQueue
	breaker breaker
	pace    pace
	watch   watch
	pending pendingReleases

	// What is known of the node.
	contact contact
	facts   facts
	guard   guard
	clock   nodeClock
	checked error // its error reply to the last Check

	closed  bool
	drained chan struct{} // after drain: closed when no message is queued or under way
	idle    chan struct{} // after close: closed when nothing is under way
}

func newSender(engine *Engine, node Node, index int, trouble func(int, error)) *sender {
	s := &sender{engine: engine, node: node, index: index, timeout: engine.set.NodeTimeout,
		trouble: trouble, outbox: outbox{busy: make(map[string]*request), left: -mostBehind},
		reads: readQueue{limit: baseReadWeight},
		guard: guard{off: !engine.set.Guard, crowd: crowd{trusted: engine.set.TrustReplicas}}}
	s.running = s.run
	return s
}

// submit sends r when its turn comes. It does not block. r.to gets the answer by r.deadline at the
// latest.
func (s *sender) submit(r *request) {
	s.mu.Lock()
	err := s.refusal()
	if err == nil && r.guarded {
		err = s.waiting(r.command.Key)
	}
	if err != nil {
		r.answered = true
		s.mu.Unlock()
		r.to.answer(r, answer{err: err, unsent: true})
		return
	}
	s.wait(s.engine.at(r.deadline))
	if !r.apart {
		if first := s.busy[r.command.Key]; first != nil {
			first.tail.next, first.tail = r, r
			s.mu.Unlock()
			return
		}
		r.tail = r
		s.busy[r.command.Key] = r
	}
	s.enqueue(r)
	begin := s.needsWorker()
	s.mu.Unlock()
	if begin {
		s.engine.workers.carry(s.running)
	}
}

func (s *sender) tell(requests []*request, a answer) {
	for _, r := range requests {
		r.to.answer(r, a)
	}
}

// drain returns a channel that is closed as soon as no message is queued or under way. Nothing is held
// back from now on.
func (s *sender) drain() <-chan struct{} {
	defer s.leaveNow(nil)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.drained == nil {
		s.drained = make(chan struct{})
	}
	s.checkIdle()
	return s.drained
}

// close answers all requests that were not sent. s.idle is closed when those under way are over,
// too.
func (s *sender) close() {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return
	}
	dropped := s.dropUnsent()
	s.closed = true
	s.idle = make(chan struct{})
	s.pending.all = nil
	for _, timer := range []*time.Timer{s.watch.timer, s.breaker.timer, s.pending.timer} {
		if timer != nil {
			timer.Stop()
		}
	}
	s.contact.leave()
	s.checkIdle()
	s.mu.Unlock()
	s.tell(dropped, answer{err: errClosed, unsent: true})
}

// checkIdle closes drained and idle, for those who wait for them, if nothing is left to do.
func (s *sender) checkIdle() {
	if s.drained != nil && len(s.busy) == 0 {
		closeOnce(s.drained)
	}
	if s.idle != nil && len(s.batches) == 0 && !s.starting && s.breaker.out == 0 &&
		!s.contact.out && len(s.reads.batches) == 0 {
		closeOnce(s.idle)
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
