package quorum

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
)

const (
	probeFirst = 10 * time.Millisecond
	probeMost  = redisnode.ProbeEvery
	maxProbes  = redisnode.MaxProbes // under way at once, where a client ignores deadlines
)

// A breaker is the circuit breaker of a node. While the node fails, requests fail at once, and probes
// ask whether it is back: empty batches at growing intervals. They are sent even if nobody wants the
// node at present, because keys may have to be freed there. Guarded by lane.mu.
type breaker struct {
	failing error       // nil: the node answers
	timer   *time.Timer // of the next probe
	gap     time.Duration
	out     int // probes under way
}

// begin is called with l.mu held.
func (b *breaker) begin(l *lane) {
	b.gap = probeFirst
	if b.timer == nil {
		b.timer = time.AfterFunc(b.gap, l.probeNode)
		return
	}
	b.timer.Reset(b.gap)
}

// askWhetherBack is for calls that ask a node directly and not through its queue. If they find that
// it is back, it is back for everybody at once, and not only after the next probe. It waits for the
// node for at most NodeTimeout.
func (l *lane) askWhetherBack() {
	if l.isFailing() {
		l.probeNode()
	}
}

// probeNode asks a failing node once.
func (l *lane) probeNode() {
	l.mu.Lock()
	if l.closed || l.breaker.failing == nil {
		l.mu.Unlock()
		return
	}
	l.breaker.gap = min(2*l.breaker.gap, probeMost)
	l.breaker.timer.Reset(l.breaker.gap)
	if l.breaker.out >= maxProbes {
		l.mu.Unlock()
		return
	}
	l.breaker.out++
	l.mu.Unlock()

	ctx, cancel := context.WithTimeout(context.Background(), l.timeout)
	err := l.exec(ctx, &Batch{})
	cancel()
	if err == nil {
		err = l.meetAgain()
	}

	l.mu.Lock()
	back := err == nil && l.breaker.failing != nil && !l.closed
	if back {
		l.breaker.failing = nil
		l.breaker.timer.Stop()
	} else if err != nil && l.breaker.failing != nil {
		l.breaker.failing = err
	}
	l.mu.Unlock()
	if back {
		l.trouble(l.index, nil)
		l.payDebts()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.breaker.out--
	l.checkIdle()
}

// introductions is how many messages it takes at the most to meet a node.
const introductions = 4

// meetAgain asks a node that is back which memory it has. If that is new, its wait begins now, and
// not only when somebody wants its vote. It is done before messages are sent again: each of these
// would have to do it in its own time, and if the node is far away, that does not suffice.
func (l *lane) meetAgain() error {
	l.mu.Lock()
	if l.breaker.failing == nil { // another probe was faster
		l.mu.Unlock()
		return nil
	}
	l.facts.due = true // the address may lead to another server now
	l.guard.identity, l.guard.rest = "", rest{}
	l.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), introductions*l.timeout)
	defer cancel()
	_, err := l.introduce(ctx)
	return err
}

// refusal is why nothing is sent at present, or nil.
func (l *lane) refusal() error {
	switch {
	case l.closed:
		return errLaneClosed
	case NoAnswerInTime(l.breaker.failing):
		return l.silence(l.breaker.failing)
	}
	return l.breaker.failing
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

// fail counts the node as failing: until a probe is answered nothing else is sent. The caller has
// to answer the dropped requests, which were not sent.
func (l *lane) fail(err error) (dropped []*request, began bool) {
	if l.closed || l.breaker.failing != nil {
		return nil, false
	}
	l.breaker.failing = err
	l.breaker.begin(l)
	return l.dropUnsent(), true
}
