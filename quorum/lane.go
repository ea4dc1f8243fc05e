package quorum

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// Why a message got no answer. These errors do not wrap context errors, because a caller takes
// those for its own deadline.
var (
	errNodeTimeout = redisnode.ErrTimeout
	errUnsent      = errors.New("not sent in time: the node does not keep up")
	errLaneClosed  = errors.New("client closed")
)

// NoAnswerInTime reports whether err says that a node did not answer in time, or that the message
// could not be sent in time. The node may be gone or overloaded.
func NoAnswerInTime(err error) bool {
	return errors.Is(err, errNodeTimeout) || errors.Is(err, errUnsent)
}

// FailedBySilence reports whether an attempt failed because nodes did not answer in time: so many
// of these errors say so that the other nodes are no majority. nodes is how many there are in all.
func FailedBySilence[E error](errs []E, nodes int) bool {
	silent := 0
	for _, err := range errs {
		if NoAnswerInTime(err) {
			silent++
		}
	}
	return silent > nodes-Majority(nodes)
}

// A request is one message to one node, from submit to its answer.
type request struct {
	command  *Command
	to       receiver
	deadline time.Duration // see Engine.moment
	node     int16         // the node's index
	guarded  bool          // acquire or plant: counts only if the node's memory is the expected one
	apart    bool          // it need not keep its order with others about the key
	patient  bool          // it can wait for a moment, to leave with the next message

	// Guarded by lane.mu.
	sent     bool     // the node may have seen it
	answered bool     // to was told
	urgent   bool     // it must not be held back (see front)
	next     *request // the following message about the same key, which waits for this one
	tail     *request // on the one in lane.busy: the last of those that wait for it
}

// A receiver gets one answer to each of its requests, by the deadline. If the node answers after
// that, it gets this answer, too, with late set. It is called on the lane's goroutines, or on the
// submitter's before submit returns, and must not block.
type receiver interface {
	answer(r *request, a answer)
}

// An answer says what became of a request.
type answer struct {
	reply  string
	err    error
	unsent bool // the node surely never saw the request
	void   bool // the node may have done it, but its vote does not count
	late   bool
	twice  bool // it was sent once before, and that was not answered: it may still arrive
}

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

	mu        sync.Mutex // guards all below
	closed    bool
	queue     []*request          // may be sent now
	busy      map[string]*request // by key: the message that the others about it wait for
	flights   []*flight
	departs   time.Time // the next flight is held back until then; zero: it is not
	patient   bool      // it is held back because all that is queued can wait
	boarding  bool      // a goroutine is about to send what is queued by then
	spare     *flight   // to be used again
	failing   error     // nil: the node answers
	pace      pace
	watch     *time.Timer // looks at deadlines; nil until first needed
	watchAt   time.Time   // when it fires; zero: not set
	probe     probe
	contact   contact
	guard     guard
	skew      vote.Skew
	stepped   time.Duration // the last step of the node's clock that was charged to it
	steppedAt clock.Reading
	stepAfter time.Duration // when the sighting before it was, on our monotonic clock
	facts     facts
	debts     []debt
	debtWait  time.Duration
	debtTry   *time.Timer
	drained   chan struct{} // after drain: closed when no message is queued or under way
	idle      chan struct{} // after close: closed when nothing is under way
}

func newLane(engine *Engine, node Node, index int, trouble func(int, error)) *lane {
	l := &lane{engine: engine, node: node, index: index, timeout: engine.set.NodeTimeout,
		trouble: trouble, busy: make(map[string]*request),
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

// refusal is why nothing is sent at present, or nil.
func (l *lane) refusal() error {
	switch {
	case l.closed:
		return errLaneClosed
	case NoAnswerInTime(l.failing):
		return l.silence(l.failing)
	}
	return l.failing
}

// silence says why the node did not answer in time: err, or that there is no connection yet.
func (l *lane) silence(err error) error {
	if node, ok := l.node.(interface{ Connecting() error }); ok {
		if missing := node.Connecting(); missing != nil {
			return missing
		}
	}
	return err
}

// isFailing reports whether the lane sends nothing at present.
func (l *lane) isFailing() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.refusal() != nil
}

// withdraw takes r back if it was not sent yet, and reports whether it did. A withdrawn request is
// never sent and gets no answer.
func (l *lane) withdraw(r *request) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.sent {
		return false
	}
	r.answered = true // skipped when its turn comes
	return true
}

// passOn queues the next message about r's key, now that r is answered.
func (l *lane) passOn(r *request) {
	if r.tail == nil {
		return
	}
	next := r.next
	for next != nil && next.answered {
		next = next.next
	}
	tail := r.tail
	r.next, r.tail = nil, nil
	if next == nil {
		delete(l.busy, r.command.Key)
		return
	}
	next.tail = tail
	l.busy[next.command.Key] = next
	l.queue = append(l.queue, next)
	l.hurry(next)
}

// fail counts the node as failing: until a probe is answered nothing else is sent. The caller has
// to answer the dropped requests, which were not sent.
func (l *lane) fail(err error) (dropped []*request, began bool) {
	if l.closed || l.failing != nil {
		return nil, false
	}
	l.failing = err
	l.probe.begin(l)
	return l.dropUnsent(), true
}

// dropUnsent removes and returns all requests that were not sent: those in the queue, and those
// that wait for one that is under way.
func (l *lane) dropUnsent() (dropped []*request) {
	drop := func(r *request) {
		if !r.answered {
			r.answered = true
			dropped = append(dropped, r)
		}
	}
	for _, r := range l.queue {
		if r.tail != nil {
			delete(l.busy, r.command.Key)
			r.tail = nil
		}
		for ; r != nil; r = r.next {
			drop(r)
		}
	}
	l.queue = nil
	for _, r := range l.busy { // these are under way
		for next := r.next; next != nil; next = next.next {
			drop(next)
		}
		r.next, r.tail = nil, r
	}
	return dropped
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
	l.debts = nil
	for _, timer := range []*time.Timer{l.watch, l.probe.timer, l.debtTry} {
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
	if l.idle != nil && len(l.flights) == 0 && !l.boarding && l.probe.out == 0 &&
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
