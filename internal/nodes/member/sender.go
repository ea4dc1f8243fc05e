package member

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// A sender queues the requests to one node and sends them in batches. Requests that arrive while a
// batch is in flight go together in the next one. Many callers thus share one round trip, and a
// single caller never waits for others. Requests about the same key reach the node in order,
// except that adjacent ones share a batch if their scripts commute.
//
// No queue builds up for a node that does not answer: each request fails at its deadline, whether
// it was sent or not. A sender borrows a goroutine from the worker pool only while it sends.
//
// The fields after runFunc are guarded by member.mu.
type sender struct {
	m       *member
	runFunc func() // the method value of run, allocated once

	queue    []*Request          // for the next batch
	byKey    map[string]*Request // the request that later ones about the same key wait for
	batches  []*sentBatch        // in flight
	spare    *sentBatch          // for reuse
	sendAt   time.Duration       // the earliest notBefore in the queue; all of it is sent then
	lastSent time.Duration       // the timestamp of the last batch
	lastSize int                 // how many requests it had
	starting bool                // a worker is about to take the queue
	rtt      rtt

	timer   *time.Timer   // the one timer for all deadlines; nil until first needed
	timerAt time.Time     // when it fires; zero if it is not set
	drained chan struct{} // made by drain, and closed when no request is queued or in flight
}

// Submit queues r for its node. It does not block. The request's Receiver gets an answer by the
// deadline.
func (g *Group) Submit(r *Request) { g.members[r.node].sender.submit(r) }

// Withdraw cancels r if it has not been sent, and reports whether the node will never see it. A
// withdrawn request gets no further answer.
func (g *Group) Withdraw(r *Request) bool {
	m := g.members[r.node]
	m.mu.Lock()
	defer m.mu.Unlock()
	if r.sent {
		return false
	}
	r.answered = true // nextBatch skips it
	return true
}

// CancelQueued is like Withdraw, but reports true only if r was also unanswered. The caller can
// then supply the answer itself. r may be the zero Request.
func (g *Group) CancelQueued(r *Request) bool {
	if r.to == nil {
		return false
	}
	m := g.members[r.node]
	m.mu.Lock()
	defer m.mu.Unlock()
	queued := !r.sent && !r.answered
	r.answered = r.answered || queued
	return queued
}

// Flush sends the requests without holding them back, and also those that they wait for.
func (g *Group) Flush(requests []*Request) {
	for _, r := range requests {
		g.members[r.node].sender.flush(r)
	}
}

func (s *sender) submit(r *Request) {
	if s.add(r) {
		s.m.workers.run(s.runFunc)
	}
}

// add queues or answers r. If it returns true, the caller must start a worker or take the queue.
func (s *sender) add(r *Request) (start bool) {
	m := s.m
	m.mu.Lock()
	m.breaker.overload.noteRequest(r.command.Script)
	err := m.breaker.err()
	// A swap is sent even to a node that will refuse it, because it keeps the handle's key alive.
	if err == nil && r.guarded && r.command.Script != script.Swap {
		err = m.guard.KeyErr(r.command.Key)
	}
	if err != nil {
		r.answered = true
		m.mu.Unlock()
		r.to.Receive(r, Answer{Err: err, unsent: true})
		return false
	}
	s.wakeBy(m.timeOf(r.deadline))
	if !r.unordered {
		if head := s.byKey[r.command.Key]; head != nil {
			head.tail.next = r
			head.tail = r
			m.mu.Unlock()
			return false
		}
		r.tail = r
		s.byKey[r.command.Key] = r
	}
	s.enqueue(r)
	start = s.needsWorker()
	m.mu.Unlock()
	return start
}

// enqueue adds r to the next batch. It decides only now how long to hold r back, because batches
// may have been sent while r waited for another request about its key. Called with m.mu held.
func (s *sender) enqueue(r *Request) {
	if r.notBefore != sendNow && s.drained == nil {
		r.notBefore = max(r.notBefore, s.m.preferred.holdUntil(s.m, r))
	}
	if len(s.queue) == 0 || r.notBefore < s.sendAt {
		s.sendAt = r.notBefore
	}
	s.queue = append(s.queue, r)
}

// enqueueNext queues the next request about r's key, now that r is answered. Reads go to the read
// queue, and do not delay the requests after them. Called with m.mu held.
func (s *sender) enqueueNext(r *Request) {
	if r.tail == nil {
		return
	}
	next := r.next
	for next != nil && (next.answered || next.read) {
		if !next.answered {
			s.m.reads.enqueue(next.to.(*readRequest))
		}
		next = next.next
	}
	tail := r.tail
	r.next = nil
	r.tail = nil
	if next == nil {
		delete(s.byKey, r.command.Key)
		return
	}
	next.tail = tail
	s.byKey[next.command.Key] = next
	if !next.sent { // otherwise it shares the batch of r
		s.enqueue(next)
	}
}

// flush sends the queue now. It also keeps r from being held back once r is queued. A nil r stands
// for all submitted requests.
func (s *sender) flush(r *Request) {
	s.m.mu.Lock()
	s.sendAt = 0
	if r != nil {
		r.notBefore = sendNow
	} else {
		for _, r := range s.byKey {
			for ; r != nil; r = r.next {
				r.notBefore = sendNow
			}
		}
	}
	start := s.needsWorker()
	s.m.mu.Unlock()
	if start {
		s.m.workers.run(s.runFunc)
	}
}

// drain returns a channel that is closed once no request is queued or in flight. From now on no
// request is held back.
func (s *sender) drain() <-chan struct{} {
	defer s.flush(nil)
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if s.drained == nil {
		s.drained = make(chan struct{})
	}
	s.m.signalIdle()
	return s.drained
}

// dropUnsent removes and returns all unsent requests: those in the queue, and those that wait for a
// request in flight. Called with m.mu held.
func (s *sender) dropUnsent() (dropped []*Request) {
	drop := func(r *Request) {
		if !r.answered {
			r.answered = true
			dropped = append(dropped, r)
		}
	}
	for _, r := range s.queue {
		if r.tail != nil {
			delete(s.byKey, r.command.Key)
			r.tail = nil
		}
		for ; r != nil; r = r.next {
			drop(r)
		}
	}
	s.queue = nil
	for _, r := range s.byKey { // these are in flight
		r.tail = r
		for next := r.next; next != nil; next = next.next {
			if next.sent {
				r.tail = next
			} else {
				drop(next)
			}
		}
		r.tail.next = nil
	}
	return dropped
}

// wakeBy makes sure that wake runs at the given time or earlier. The timer is reset only for an
// earlier time, so a busy sender rarely touches it. Called with m.mu held.
func (s *sender) wakeBy(at time.Time) {
	wakesInTime := !s.timerAt.IsZero() && !at.Before(s.timerAt)
	if s.m.closed || wakesInTime {
		return
	}
	s.timerAt = at
	switch left := time.Until(at); {
	case left <= 0:
		go s.wake() // a timer that is already due can crash tests; see clock.TimerDelay
	case s.timer == nil:
		s.timer = time.AfterFunc(left, s.wake)
	default:
		s.timer.Reset(left)
	}
}

// wake fails the requests whose deadline has passed, opens the circuit breaker if a batch is stuck,
// and starts a batch if one is due.
func (s *sender) wake() {
	m, now := s.m, time.Now()
	m.mu.Lock()
	if m.closed {
		m.mu.Unlock()
		return
	}
	s.noticeStall()
	s.timerAt = time.Time{}
	expired, stuck := s.expire(now)
	var dropped []*Request
	err, opened := m.explainTimeout(errNodeTimeout), false
	if stuck != nil {
		dropped, opened = m.breaker.open(err, stuck.sentAt)
	}
	start := s.needsWorker()
	m.signalIdle()
	if expired.nextDeadline != 0 {
		s.wakeBy(m.timeOf(expired.nextDeadline))
	}
	m.mu.Unlock()
	if start {
		m.workers.run(s.runFunc)
	}
	answerAll(expired.sent, Answer{Err: err})
	answerAll(expired.unsent, Answer{Err: m.node.Explain(errUnsent), unsent: true})
	answerAll(dropped, Answer{Err: err, unsent: true})
	if opened {
		m.healthChanged(err)
	}
}

// noticeStall keeps the batches in flight from opening the circuit breaker, if the timer is
// overdue. Called with m.mu held.
func (s *sender) noticeStall() {
	if !s.timerAt.IsZero() && s.m.breaker.excuses(time.Since(s.timerAt)) {
		s.m.breaker.ignoreBefore(time.Now())
	}
}

// expire collects the requests whose deadline has passed. It also returns the newest stuck batch,
// if any: one that has timed out while one of its requests was unanswered. Called with m.mu held.
func (s *sender) expire(now time.Time) (expired expiry, stuck *sentBatch) {
	expired.now = s.m.Timestamp(now)
	for _, b := range s.batches {
		deadline := b.sentAt.Add(b.timeout)
		if !deadline.After(now) && b.hasUnanswered() {
			stuck = b
		}
		before := len(expired.sent)
		for _, r := range b.requests {
			if r.tail != nil || r.unordered { // the others are in a chain, or answered
				expired.addChain(r)
			}
		}
		for _, r := range b.requests {
			if r.answered {
				s.enqueueNext(r)
			}
		}
		if len(expired.sent) > before {
			s.m.node.Overdue(b.sentAt)
		}
		if b.direct != nil && !b.hasUnanswered() {
			b.direct.Abort()
		}
		if half := b.halfTime(); half.After(now) {
			expired.addDeadline(s.m.Timestamp(half))
		} else if deadline.After(now) {
			expired.addDeadline(s.m.Timestamp(deadline))
		}
	}
	for _, r := range s.queue {
		expired.addChain(r) // nextBatch calls enqueueNext for these
	}
	return expired, stuck
}

// An expiry collects the requests whose deadline has passed, and finds the next deadline.
type expiry struct {
	now          time.Duration // a timestamp
	sent, unsent []*Request
	nextDeadline time.Duration // 0 if there is none
}

// addChain checks r and the requests that wait for it.
func (e *expiry) addChain(r *Request) {
	for ; r != nil; r = r.next {
		switch {
		case r.answered: // its deadline no longer matters
		case r.deadline > e.now:
			e.addDeadline(r.deadline)
		case r.sent:
			r.answered = true
			e.sent = append(e.sent, r)
		default:
			r.answered = true
			e.unsent = append(e.unsent, r)
		}
	}
}

func (e *expiry) addDeadline(at time.Duration) {
	if e.nextDeadline == 0 || at < e.nextDeadline {
		e.nextDeadline = at
	}
}
