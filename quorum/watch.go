package quorum

import "time"

// A watch is the one timer for all deadlines of a sender. Guarded by sender.mu.
type watch struct {
	timer *time.Timer // nil until first needed
	at    time.Time   // when it fires; zero: not set
}

// wait makes the sender look at deadlines at that time or before. There is one timer, which is reset
// only for an earlier time, so a busy sender pays nothing for it.
func (s *sender) wait(at time.Time) {
	if s.closed || !s.watch.at.IsZero() && !at.Before(s.watch.at) {
		return
	}
	s.watch.at = at
	switch left := time.Until(at); {
	case left <= 0:
		go s.look() // no timer: see clock.Ahead
	case s.watch.timer == nil:
		s.watch.timer = time.AfterFunc(left, s.look)
	default:
		s.watch.timer.Reset(left)
	}
}

// look answers requests whose deadline has passed, and checks whether the node still answers.
func (s *sender) look() {
	now := time.Now()
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return
	}
	s.watch.at = time.Time{}
	overdue, stuck := s.expire(now)
	var dropped []*request
	silence, began := s.silence(errNodeTimeout), false
	if stuck {
		dropped, began = s.fail(silence)
	}
	begin := s.needsWorker()
	s.checkIdle()
	if overdue.earliest != 0 {
		s.wait(s.engine.at(overdue.earliest))
	}
	s.mu.Unlock()
	if begin {
		s.engine.workers.carry(s.running)
	}
	s.tell(overdue.sent, answer{err: silence})
	s.tell(overdue.unsent, answer{err: errUnsent, unsent: true})
	s.tell(dropped, answer{err: silence, unsent: true})
	if began {
		s.trouble(s.index, silence)
	}
}

// expire gives up the requests whose deadline has passed, and reports whether a batch is stuck: somebody
// still waited for it after its time. Called with s.mu held.
func (s *sender) expire(now time.Time) (overdue, bool) {
	overdue := overdue{now: s.engine.moment(now)}
	stuck := false
	for _, b := range s.batches {
		stuck = stuck || !b.took.Add(s.timeout).After(now) && overdue.waits(b.requests)
		for _, r := range b.requests {
			overdue.chain(r)
			if r.answered {
				s.passOn(r)
			}
		}
		if at := b.took.Add(s.timeout); at.After(now) {
			overdue.next(s.engine.moment(at))
		}
	}
	for _, r := range s.queue {
		overdue.chain(r) // those of the queue are passed on when their turn comes
	}
	return overdue, stuck
}

// overdue collects the requests whose deadline has passed, and the next deadline.
type overdue struct {
	now          time.Duration // as the deadlines are
	sent, unsent []*request
	earliest     time.Duration // 0: none
}

// chain looks at r and those that wait for it.
func (o *overdue) chain(r *request) {
	for ; r != nil; r = r.next {
		switch {
		case r.answered:
		case r.deadline > o.now:
			o.next(r.deadline)
		case r.sent:
			r.answered = true
			o.sent = append(o.sent, r)
		default:
			r.answered = true
			o.unsent = append(o.unsent, r)
		}
	}
}

// waits reports whether somebody still waits for one of the requests.
func (o *overdue) waits(requests []*request) bool {
	for _, r := range requests {
		if !r.answered {
			return true
		}
	}
	return false
}

func (o *overdue) next(at time.Duration) {
	if o.earliest == 0 || at < o.earliest {
		o.earliest = at
	}
}
