package quorum

import "time"

// An outbox has the requests to one node until they are answered. Guarded by sender.mu.
type outbox struct {
	queue    []*request          // for the next batch
	busy     map[string]*request // by key: the message that the others about it wait for
	batches  []*sentBatch        // under way
	spare    *sentBatch          // to be used again
	leaves   time.Duration       // the earliest notBefore in the queue: then all of it leaves
	left     time.Duration       // when the last batch did
	starting bool                // a goroutine is about to send what is queued by then
}

// enqueue adds r to the next batch. How long it is held back is decided only now, because batches may have
// left while it waited for another request about its key.
func (s *sender) enqueue(r *request) {
	if r.notBefore != atOnce && s.drained == nil {
		r.notBefore = max(r.notBefore, s.notBefore(r))
	}
	if len(s.queue) == 0 || r.notBefore < s.leaves {
		s.leaves = r.notBefore
	}
	s.queue = append(s.queue, r)
}

// withdraw takes r back if it was not sent yet, and reports whether it did. A withdrawn request is
// never sent and gets no answer.
func (s *sender) withdraw(r *request) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.sent {
		return false
	}
	r.answered = true // skipped when its turn comes
	return true
}

// passOn queues the next message about r's key, now that r is answered. Reads go to their own
// queue, and hold up nothing behind them.
func (s *sender) passOn(r *request) {
	if r.tail == nil {
		return
	}
	next := r.next
	for next != nil && (next.answered || next.read) {
		if !next.answered {
			s.enqueueRead(next.to.(*readRequest))
		}
		next = next.next
	}
	tail := r.tail
	r.next, r.tail = nil, nil
	if next == nil {
		delete(s.busy, r.command.Key)
		return
	}
	next.tail = tail
	s.busy[next.command.Key] = next
	s.enqueue(next)
}

// dropUnsent removes and returns all requests that were not sent: those in the queue, and those
// that wait for one that is under way.
func (s *sender) dropUnsent() (dropped []*request) {
	drop := func(r *request) {
		if !r.answered {
			r.answered = true
			dropped = append(dropped, r)
		}
	}
	for _, r := range s.queue {
		if r.tail != nil {
			delete(s.busy, r.command.Key)
			r.tail = nil
		}
		for ; r != nil; r = r.next {
			drop(r)
		}
	}
	s.queue = nil
	for _, r := range s.busy { // these are under way
		for next := r.next; next != nil; next = next.next {
			drop(next)
		}
		r.next, r.tail = nil, r
	}
	return append(dropped, s.reads.dropAll()...)
}
