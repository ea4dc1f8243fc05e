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
// node at present, because keys may have to be freed there. Guarded by sender.mu.
type breaker struct {
	failing error       // nil: the node answers
	timer   *time.Timer // of the next probe
	gap     time.Duration
	out     int // probes under way
}

// begin is called with s.mu held.
func (b *breaker) begin(s *sender) {
	b.gap = probeFirst
	if b.timer == nil {
		b.timer = time.AfterFunc(b.gap, s.probeNode)
		return
	}
	b.timer.Reset(b.gap)
}

// askWhetherBack is for calls that ask a node directly and not through its queue. If they find that
// it is back, it is back for everybody at once, and not only after the next probe. It waits for the
// node for at most NodeTimeout.
func (s *sender) askWhetherBack() {
	if s.isFailing() {
		s.probeNode()
	}
}

// probeNode asks a failing node once.
func (s *sender) probeNode() {
	s.mu.Lock()
	if s.closed || s.breaker.failing == nil {
		s.mu.Unlock()
		return
	}
	s.breaker.gap = min(2*s.breaker.gap, probeMost)
	s.breaker.timer.Reset(s.breaker.gap)
	if s.breaker.out >= maxProbes {
		s.mu.Unlock()
		return
	}
	s.breaker.out++
	s.mu.Unlock()

	ctx, cancel := context.WithTimeout(context.Background(), s.timeout)
	err := s.exec(ctx, &Batch{})
	cancel()
	if err == nil {
		err = s.meetAgain()
	}

	s.mu.Lock()
	back := err == nil && s.breaker.failing != nil && !s.closed
	if back {
		s.breaker.failing = nil
		s.breaker.timer.Stop()
	} else if err != nil && s.breaker.failing != nil {
		s.breaker.failing = err
	}
	s.mu.Unlock()
	if back {
		s.trouble(s.index, nil)
		s.retryPending()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.breaker.out--
	s.checkIdle()
}

// introductions is how many messages it takes at the most to meet a node.
const introductions = 4

// meetAgain asks a node that is back which memory it has. If that is new, its wait begins now, and
// not only when somebody wants its vote. It is done before messages are sent again: each of these
// would have to do it in its own time, and if the node is far away, that does not suffice.
func (s *sender) meetAgain() error {
	s.mu.Lock()
	if s.breaker.failing == nil { // another probe was faster
		s.mu.Unlock()
		return nil
	}
	s.facts.due = true // the address may lead to another server now
	s.guard.identity, s.guard.rest = "", rest{}
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), introductions*s.timeout)
	defer cancel()
	_, err := s.introduce(ctx)
	return err
}

// refusal is why nothing is sent at present, or nil.
func (s *sender) refusal() error {
	switch {
	case s.closed:
		return errClosed
	case NoAnswerInTime(s.breaker.failing):
		return s.silence(s.breaker.failing)
	}
	return s.breaker.failing
}

// silence says why the node did not answer in time: err, or that there is no connection yet.
func (s *sender) silence(err error) error {
	if node, ok := s.node.(interface{ Connecting() error }); ok {
		if missing := node.Connecting(); missing != nil {
			return missing
		}
	}
	return err
}

// isFailing reports whether the sender sends nothing at present.
func (s *sender) isFailing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refusal() != nil
}

// fail counts the node as failing: until a probe is answered nothing else is sent. The caller has
// to answer the dropped requests, which were not sent.
func (s *sender) fail(err error) (dropped []*request, began bool) {
	if s.closed || s.breaker.failing != nil {
		return nil, false
	}
	s.breaker.failing = err
	s.breaker.begin(s)
	s.engine.releaseServer(s.index)
	return s.dropUnsent(), true
}
