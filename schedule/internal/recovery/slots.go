package recovery

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/quorumlock/quorumlock/schedule/internal/claim"
)

// maxCatchUpRuns is how many catch-up runs a replica without Config.MaxRuns has in progress at most.
const maxCatchUpRuns = 8

// firstInQueue is the place of a further attempt, which goes ahead of all catch-up runs.
const firstInQueue = -1

// slots limits the catch-up runs and further attempts of a replica. A job that finds no free slot
// gets a place in a queue (memory.queued), and is scanned as soon as a slot is free.
type slots struct {
	maxRuns int        // see Config
	runs    func() int // see Config

	lastPlace  atomic.Int64
	hasWaiters atomic.Bool // the last pass left jobs in the queue

	mu       sync.Mutex // guards the fields below
	starting int        // reservations whose runs have not started
	catchUps int        // catch-up runs that are reserved or in progress
}

// free returns how many more catch-up runs may start.
func (s *slots) free() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.freeLocked()
}

func (s *slots) freeLocked() int {
	if s.maxRuns > 0 {
		return max(s.maxRuns-s.runs()-s.starting, 0)
	}
	return max(maxCatchUpRuns-s.catchUps, 0)
}

// isExempt reports whether t needs no slot. Without a limit from the user, a further attempt never
// waits, because it only replaces a run that was already in progress.
func (s *slots) isExempt(t claim.Tick) bool { return s.maxRuns == 0 && t.Retry.Number > 0 }

// reserve reports whether t may start now. If so, the caller must call settle.
func (s *slots) reserve(t claim.Tick) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isExempt(t) && s.freeLocked() == 0 {
		return false
	}
	s.starting++
	if t.Retry.Number == 0 {
		s.catchUps++
	}
	return true
}

// settle ends the reservation for t, once its run has started or has failed to start.
func (s *slots) settle(t claim.Tick, started bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.starting--
	if !started && t.Retry.Number == 0 {
		s.catchUps--
	}
}

// catchUpEnded frees the slot of a catch-up run.
func (s *slots) catchUpEnded() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.catchUps--
}

// next returns the first jobs of the queue, one for each free slot.
func (s *slots) next(jobs []*Job) []*Job {
	var queue []*Job
	for _, j := range jobs {
		if j.queued.Load() != 0 {
			queue = append(queue, j)
		}
	}
	s.hasWaiters.Store(len(queue) > 0) // before free, so that a run that ends now causes a pass
	free := s.free()
	if free < len(queue) && free > 0 {
		slices.SortFunc(queue, func(a, b *Job) int {
			return cmp.Compare(a.queued.Load(), b.queued.Load())
		})
	}
	return queue[:min(free, len(queue))]
}

// enqueue puts the job at the end of the queue, unless it has a place.
func (j *Job) enqueue() { j.queued.CompareAndSwap(0, j.Scanner.slots.lastPlace.Add(1)) }

// awaitSlot puts the job in the queue for t, at the place that it had before this scan.
func (j *Job) awaitSlot(t claim.Tick) {
	if t.Retry.Number > 0 {
		j.state.place = firstInQueue
	}
	j.queued.Store(j.state.place)
	j.enqueue()
}

// lacksSlot reports whether t must wait for a slot, and if so puts the job in the queue.
func (j *Job) lacksSlot(t claim.Tick) bool {
	if slots := &j.Scanner.slots; slots.isExempt(t) || slots.free() > 0 {
		return false
	}
	j.awaitSlot(t)
	return true
}

// RunEnded lets waiting runs use the slot and the run lock of a run that has ended. Call it for
// every run of the job, after Config.Runs has stopped counting that run.
func (j *Job) RunEnded(g *claim.Grant) {
	s := j.Scanner
	if g.Missed {
		s.slots.catchUpEnded()
	}
	switch {
	case j.attemptWaits.Load(): // it must get the run lock before the job's next tick does
		j.scanSoon.Store(true)
	case g.Missed || g.Attempt > 1 || j.catchUpWaits.Load():
		j.enqueue()
	case !s.slots.hasWaiters.Load():
		return
	}
	s.Wake()
}
