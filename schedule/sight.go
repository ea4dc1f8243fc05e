package schedule

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// A sight is what a replica knows of the past ticks of a job. Only watch uses it, but for soon, waits and
// what mu guards.
type sight struct {
	at       time.Time           // of the next look, by the monotonic clock; zero: there was none
	past     *spec.PastTimes     // the job's instants; nil: not listed yet
	closed   time.Time           // all ticks up to this instant are closed, or are not ours to close
	open     []due               // the ticks that the last look left open
	suspects map[int64]time.Time // ticks that seem to be lost, in ms, and since when
	soon     atomic.Bool         // look now: a late run has ended, or a tick could not be decided
	waits    atomic.Bool         // a next attempt waits for the run lock
	finished time.Time           // since when the schedule has ended and all its ticks are closed
	stored   bool                // a node has had a schedule of the job
	told     chan struct{}       // closed when the last call of Observer.Missed has returned

	mu     sync.Mutex     // guards below
	doubts map[int64]bool // ticks that could not be decided here when they were due, or were begun and not ended
	more   span           // those for which doubts has no room
	waited span           // the first ticks here, as long as the nodes gave no votes because their memory was new
	begun  bool           // a tick has had another fate than that
}

// A span is the time from one tick to another; zero: none.
type span struct{ first, last time.Time }

func (s *span) add(at time.Time) {
	if s.first.IsZero() {
		s.first = at
	}
	s.last = at
}

// claimed notes what came of the claim of a tick when it was due.
func (s *sight) claimed(at time.Time, err error) {
	decided := err == nil || errors.Is(err, ErrTickTaken)
	if !decided {
		s.doubt(at)
		s.soon.Store(true)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.begun = s.begun || decided; s.begun {
		return
	}
	// Ticks that failed for another reason before, as when the nodes were down, make it an outage.
	wait, waits := errors.AsType[*quorum.WaitError](err)
	if s.begun = !waits || wait.Stepped; !s.begun {
		s.waited.add(at)
	}
}

// waitedFor returns the first and the last tick that were due here before the nodes ever voted.
func (s *sight) waitedFor() (first, last time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.waited.first, s.waited.last
}

// doubt remembers a tick that could not be decided here. If most nodes forget it, nobody else can say
// that it may be missed.
func (s *sight) doubt(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.doubts == nil {
		s.doubts = make(map[int64]bool)
	}
	if len(s.doubts) < quorum.MostTicks {
		s.doubts[at.UnixMilli()] = true
	} else {
		s.more.add(at)
	}
}

// trust takes back a doubt.
func (s *sight) trust(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.doubts, at.UnixMilli())
}

func (s *sight) doubted(ms int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.doubts[ms] || s.more.first.UnixMilli() <= ms && ms <= s.more.last.UnixMilli()
}

// wasOpen reports whether the last look left the tick at an instant, in ms, open.
func (s *sight) wasOpen(ms int64) bool {
	return slices.ContainsFunc(s.open, func(d due) bool { return d.ms() == ms })
}

// close notes that all ticks up to an instant are closed.
func (s *sight) close(at time.Time) {
	if at.After(s.closed) {
		s.closed = at
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.more.last.After(at) {
		s.more = span{}
	}
	for ms := range s.doubts {
		if ms <= at.UnixMilli() {
			delete(s.doubts, ms)
		}
	}
}
