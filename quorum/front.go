package quorum

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
)

const (
	// There is load if the nodes in front together get loadLocks requests for locks within
	// loadSpan. Those of callers that wait for a lock do not count. On loopback, one caller that
	// locks and unlocks without a pause sends 100, and one that does so every 5 ms sends 12.
	loadSpan  = 20 * time.Millisecond
	loadLocks = 30
	// The batches of a sender behind leave behindTrips round trips apart, within these bounds.
	behindTrips             = 16
	leastBehind, mostBehind = time.Millisecond, 25 * time.Millisecond
)

// The front is a majority of the senders. Under load the other senders, those behind, send less often,
// and requests that were taken back by then are never sent. So a lock that is freed within
// milliseconds costs the nodes behind nothing (ADR 0012). Without load all senders send at once.
//
// The front is chosen at random, so that the clients of a service spread over the nodes. A sender
// loses its place if its node gives no vote, stands still, or is far away.
type front struct {
	senders atomic.Uint64 // a Set
	load    atomic.Bool
	assumed bool // for tests: there is always load

	mu    sync.Mutex // guards what follows
	began time.Time  // when the running span began
	asked int        // requests for locks in it, so far
}

// choose draws a front of quorum senders out of n.
func (f *front) choose(n, quorum int) {
	var senders Set
	for place, i := range rand.Perm(n) {
		if place < quorum {
			senders |= 1 << i
		}
	}
	f.senders.Store(uint64(senders))
}

// has reports whether sender i is in front.
func (f *front) has(i int) bool { return Set(f.senders.Load()).Has(i) }

// note counts requests for locks that sender i is about to send, and judges whether there is load.
func (f *front) note(i, locks int, now time.Time) {
	if locks == 0 || f.assumed || !f.has(i) {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if over := now.Sub(f.began); over >= loadSpan {
		// A pause of more than a span has ended the load, however much there was before it.
		f.load.Store(f.asked >= loadLocks && over < 2*loadSpan)
		f.began, f.asked = now, 0
	}
	if f.asked += locks; f.asked >= loadLocks {
		f.load.Store(true)
	}
}

// swap puts one sender into the place of another, unless somebody has changed the front meanwhile.
func (f *front) swap(in, out int) {
	was := Set(f.senders.Load())
	if was.Has(out) && !was.Has(in) {
		f.senders.CompareAndSwap(uint64(was), uint64(was&^(1<<out)|1<<in))
	}
}

// AssumeLoad makes the engine behave as under load from now on. It is for tests.
func (e *Engine) AssumeLoad() {
	e.front.assumed = true
	e.front.load.Store(true)
}

// isBehind reports whether the sender is held back at present. Called with s.mu held.
func (s *sender) isBehind() bool {
	return !s.departs.IsZero() &&
		(s.patient || s.engine.front.load.Load() && !s.engine.front.has(s.index))
}

// plan is called when a batch leaves that asks for so many locks. If the sender is behind, it sets
// when the next batch may leave. Called with s.mu held.
func (s *sender) plan(now time.Time, locks int) {
	f := &s.engine.front
	f.note(s.index, locks, now)
	s.departs, s.patient = time.Time{}, false
	if len(s.queue) == 0 && !f.has(s.index) && f.load.Load() {
		s.holdBack(now)
	}
}

// holdBack delays the next batch. It does nothing if the node is far away, because there the way
// itself takes so long that nothing is gained. Called with s.mu held.
func (s *sender) holdBack(now time.Time) {
	if s.pace.batches() == 1 {
		span := min(max(behindTrips*s.pace.mean, leastBehind), mostBehind, s.timeout/8)
		s.departs = now.Add(span)
		s.wait(s.departs)
	}
}

// hurry is called when r has been queued. If the sender is held back, it makes it leave early enough
// for r: when half of r's time is over, or at once if r is about a tick, because marks are to be on
// all nodes. If r is patient and alone in the queue, the sender is held back for a moment: the release
// that r can leave with comes at once. Called with s.mu held.
func (s *sender) hurry(r *request) {
	switch {
	case !r.patient || r.urgent:
		s.patient = false
	case len(s.queue) == 1 && s.departs.IsZero():
		s.patient, s.departs = true, time.Now().Add(leastBehind)
		s.wait(s.departs)
		return
	}
	if s.departs.IsZero() {
		return
	}
	if r.urgent {
		s.departs = time.Time{}
		return
	}
	switch r.command.Script {
	case script.Acquire, script.Await, script.Release, script.Extend, script.Inspect, script.Note:
		now := time.Now()
		if at := now.Add(s.engine.at(r.deadline).Sub(now) / 2); at.Before(s.departs) {
			s.departs = at
			s.wait(at)
		}
	default:
		s.departs = time.Time{}
	}
}

// review is called when a batch has left. If the sender is behind, it takes the place of one in
// front that keeps callers waiting, because its node does not answer or is much farther away.
func (s *sender) review() {
	f := &s.engine.front
	if f.has(s.index) || s.mute.Load() {
		return
	}
	ours, _ := s.state()
	for _, other := range s.engine.senders {
		if !f.has(other.index) {
			continue
		}
		if theirs, answers := other.state(); !answers || ours.isNearer(&theirs) {
			f.swap(s.index, other.index)
			return
		}
	}
}

// votes takes in whether node i gave its vote when it was last asked. If it is in front and gave
// none, because it fails, may not vote, or answers with errors, it changes places with a node that
// votes. That one's sender leaves at once, because callers now wait for its vote.
func (e *Engine) votes(i int, given bool) {
	if s := e.senders[i]; s.mute.Load() == given {
		s.mute.Store(!given)
	}
	if given || !e.front.has(i) {
		return
	}
	for _, other := range e.senders {
		if !e.front.has(other.index) && !other.mute.Load() && !other.isFailing() {
			e.front.swap(other.index, i)
			other.leaveNow(nil)
			return
		}
	}
}

// needed returns the messages that must not be held back any longer. It is called in an undecided
// round of n nodes. If all nodes in front have answered, one of them has failed or found the lock in
// other hands, and so the answers of the others are needed. pending returns the message that node i
// has not answered, or nil.
func (f *front) needed(n int, pending func(i int) *request) (needed []*request) {
	if !f.load.Load() {
		return nil
	}
	first := Set(f.senders.Load())
	waits := false
	for i := range n {
		if pending(i) != nil {
			if first.Has(i) {
				return nil
			}
			waits = true
		}
	}
	for i := 0; waits && i < n; i++ {
		if r := pending(i); r != nil {
			needed = append(needed, r)
		}
	}
	return needed
}

// fetch sends these messages now, and those that they have to wait for.
func (e *Engine) fetch(requests []*request) {
	for _, r := range requests {
		e.senders[r.node].leaveNow(r)
	}
}

// leaveNow ends the holding back of the sender. If r is not nil it is not held back either, when its
// turn comes.
func (s *sender) leaveNow(r *request) {
	s.mu.Lock()
	if r != nil {
		r.urgent = true
	}
	s.departs, s.patient = time.Time{}, false
	begin := s.needsWorker()
	s.mu.Unlock()
	if begin {
		s.engine.workers.carry(s.running)
	}
}

// state returns how far away the node is, and whether it answers. It does not if it fails, or has been
// silent for unusually long.
func (s *sender) state() (p pace, answers bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	answers = s.refusal() == nil
	if len(s.batches) > 0 && answers {
		answers = time.Since(s.batches[0].took) < max(s.pace.patience(s.timeout), mostBehind)
	}
	return s.pace, answers
}
