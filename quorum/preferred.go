package quorum

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
)

const (
	// There is load if the preferred nodes together get loadLocks requests for locks within
	// loadSpan. Those of callers that wait for a lock do not count. On loopback, one caller that
	// locks and unlocks without a pause sends 100, and one that does so every 5 ms sends 12.
	loadSpan  = 20 * time.Millisecond
	loadLocks = 30
	// The batches of a sender behind leave this far apart, unless NodeTimeout is short.
	mostBehind = 25 * time.Millisecond
)

// preferred is a majority of the senders. Under load the other senders, those behind, send less often,
// and requests that were taken back by then are never sent. So a lock that is freed within
// milliseconds costs the nodes behind nothing (ADR 0012). Without load all senders send at once.
//
// The preferred ones are chosen at random, so that the clients of a service spread over the nodes.
// A sender loses its place if its node gives no vote, stands still, or is far away.
type preferred struct {
	senders atomic.Uint64 // a Set
	load    atomic.Bool
	assumed bool // for tests: there is always load

	mu    sync.Mutex // guards what follows
	began time.Time  // when the running span began
	asked int        // requests for locks in it, so far
}

// choose draws quorum senders out of n.
func (p *preferred) choose(n, quorum int) {
	var senders Set
	for place, i := range rand.Perm(n) {
		if place < quorum {
			senders |= 1 << i
		}
	}
	p.senders.Store(uint64(senders))
}

// has reports whether sender i is preferred.
func (p *preferred) has(i int) bool { return Set(p.senders.Load()).Has(i) }

// note counts requests for locks that sender i is about to send, and judges whether there is load.
func (p *preferred) note(i, locks int, now time.Time) {
	if locks == 0 || p.assumed || !p.has(i) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if over := now.Sub(p.began); over >= loadSpan {
		// A pause of more than a span has ended the load, however much there was before it.
		p.load.Store(p.asked >= loadLocks && over < 2*loadSpan)
		p.began, p.asked = now, 0
	}
	if p.asked += locks; p.asked >= loadLocks {
		p.load.Store(true)
	}
}

// swap puts one sender into the place of another, unless somebody has changed them meanwhile.
func (p *preferred) swap(in, out int) {
	was := Set(p.senders.Load())
	if was.Has(out) && !was.Has(in) {
		p.senders.CompareAndSwap(uint64(was), uint64(was&^(1<<out)|1<<in))
	}
}

// AssumeLoad makes the engine behave as under load from now on. It is for tests.
func (e *Engine) AssumeLoad() {
	e.preferred.assumed = true
	e.preferred.load.Store(true)
}

// notBefore returns until when r is held back; a moment that is over if it is not. It is not if it is
// about a tick, because marks are to be on all nodes; nor if the node is far away, because there the
// way takes so long that nothing is gained. Half of its time is left in any case. Called with s.mu held.
func (s *sender) notBefore(r *request) time.Duration {
	if p := &s.engine.preferred; !p.load.Load() || p.has(s.index) || s.pace.batches() > 1 {
		return 0
	}
	switch r.command.Script {
	case script.Acquire, script.Await, script.Release, script.Extend, script.Inspect, script.Note:
		span := min(mostBehind, s.timeout/8)
		return min(s.left+span, (s.engine.moment(time.Now())+r.deadline)/2)
	}
	return 0
}

// review is called when a batch has left. If the sender is behind, it takes the place of a preferred
// one that keeps callers waiting, because its node does not answer or is much farther away.
func (s *sender) review() {
	p := &s.engine.preferred
	if p.has(s.index) || s.mute.Load() {
		return
	}
	ours, _ := s.state()
	for _, other := range s.engine.senders {
		if !p.has(other.index) {
			continue
		}
		if theirs, answers := other.state(); !answers || ours.isNearer(&theirs) {
			p.swap(s.index, other.index)
			s.leaveNow(nil)
			return
		}
	}
}

// votes takes in whether node i gave its vote when it was last asked. If it is preferred and gave
// none, because it fails, may not vote, or answers with errors, it changes places with a node that
// votes. That one's sender leaves at once, because callers now wait for its vote.
func (e *Engine) votes(i int, given bool) {
	if s := e.senders[i]; s.mute.Load() == given {
		s.mute.Store(!given)
	}
	if given || !e.preferred.has(i) {
		return
	}
	for _, other := range e.senders {
		if !e.preferred.has(other.index) && !other.mute.Load() && !other.isFailing() {
			e.preferred.swap(other.index, i)
			other.leaveNow(nil)
			return
		}
	}
}

// needed returns the messages that must not be held back any longer. It is called in an undecided
// round of n nodes. If all preferred nodes have answered, one of them has failed or found the lock in
// other hands, and so the answers of the others are needed. pending returns the message that node i
// has not answered, or nil.
func (p *preferred) needed(n int, pending func(i int) *request) (needed []*request) {
	if !p.load.Load() {
		return nil
	}
	first := Set(p.senders.Load())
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

// leaveNow sends what is queued. r is not held back either when its turn comes; nil stands for all.
func (s *sender) leaveNow(r *request) {
	s.mu.Lock()
	s.leaves = 0
	if r != nil {
		r.notBefore = atOnce
	} else {
		for _, r := range s.busy {
			for ; r != nil; r = r.next {
				r.notBefore = atOnce
			}
		}
	}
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
