package slots

import (
	"cmp"
	"container/heap"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/indexheap"
)

// defaultSize is the number of slots if the user sets no limit. Only catch-up runs and jobs with a
// checkpoint take them then.
const defaultSize = 8

// A Pool hands out the slots of one replica. No method of a Pool or a Slot blocks, and all may be
// called concurrently.
type Pool struct {
	limit int

	mu        sync.Mutex // guards the fields below, and the state of each Slot
	inUse     int
	gathering bool   // see Gather
	requests  uint64 // so far
	queue     queue
	byJob     map[string][]*Slot // the queue by job
}

// New returns a Pool. limit is the user's limit on concurrent runs, or 0 if there is none.
func New(limit int) *Pool { return &Pool{limit: limit, byJob: make(map[string][]*Slot)} }

// Limited reports whether the user has set a limit.
func (p *Pool) Limited() bool { return p.limit > 0 }

// Size returns the number of slots.
func (p *Pool) Size() int { return cmp.Or(p.limit, defaultSize) }

// A Request asks for a slot.
type Request struct {
	Job   string
	At    time.Time // the tick's scheduled time
	Place time.Time // the earliest is served first; equal ones in the order of their requests
	Ready func()    // called when the slot is granted after a wait; must not block or use the Pool
}

// A Slot is a place in the queue, and then the right to one run.
type Slot struct {
	pool    *Pool
	request Request
	number  uint64 // breaks ties in the queue
	since   time.Time

	index   int  // in the queue; -1 if it is not there
	holders int  // 0 unless it is granted
	vacated bool // see Vacate
}

// Request returns a Slot that is granted if one is free, and otherwise queued. In both cases the
// caller must call Release once.
func (p *Pool) Request(r Request) *Slot {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests++
	s := &Slot{pool: p, request: r, number: p.requests, since: time.Now(), index: -1}
	if p.hasFree() {
		p.grant(s)
	} else {
		heap.Push(&p.queue, s)
		p.byJob[r.Job] = append(p.byJob[r.Job], s)
	}
	return s
}

// Occupy returns a granted Slot even if none is free, for a run that starts in any case.
func (p *Pool) Occupy() *Slot {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := &Slot{pool: p, index: -1}
	p.grant(s)
	return s
}

func (p *Pool) hasFree() bool { return !p.gathering && p.inUse < p.Size() }

func (p *Pool) grant(s *Slot) {
	p.inUse++
	s.holders = 1
}

func (p *Pool) dequeue(s *Slot) {
	heap.Remove(&p.queue, s.index)
	job := s.request.Job
	p.byJob[job] = slices.DeleteFunc(p.byJob[job], func(other *Slot) bool { return other == s })
	if len(p.byJob[job]) == 0 {
		delete(p.byJob, job)
	}
}

// Granted reports whether a run may start in the slot.
func (s *Slot) Granted() bool {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	return s.holders > 0
}

// Share adds a holder to a granted slot, and reports whether it did. The slot is free when each
// holder has called Release.
func (s *Slot) Share() bool {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	if s.holders == 0 {
		return false
	}
	s.holders++
	return true
}

// Release leaves the queue, or passes the slot on. It does nothing for a nil Slot.
func (s *Slot) Release() {
	if s == nil {
		return
	}
	p := s.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.index >= 0 {
		p.dequeue(s)
		return
	}
	s.holders--
	if s.holders == 0 && !s.vacated {
		p.inUse--
	}
	p.serve()
}

// Vacate passes a granted slot on at once. Its holders still call Release, which frees nothing.
func (s *Slot) Vacate() {
	p := s.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.holders > 0 && !s.vacated {
		s.vacated = true
		p.inUse--
		p.serve()
	}
}

// Pool returns the Pool of the Slot.
func (s *Slot) Pool() *Pool { return s.pool }

// serve grants the free slots to the front of the queue.
func (p *Pool) serve() {
	for len(p.queue) > 0 && p.hasFree() {
		next := p.queue[0]
		p.dequeue(next)
		p.grant(next)
		next.request.Ready()
	}
}

// gatherTime is how long Gather lasts.
const gatherTime = 50 * time.Millisecond

// Gather keeps the free slots for a moment. Ticks that return together after a failure then get
// them by their places, and not in the order of their arrival.
func (p *Pool) Gather() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.hasFree() {
		return
	}
	p.gathering = true
	time.AfterFunc(gatherTime, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.gathering = false
		p.serve()
	})
}

// MoveUp gives a queued Slot an earlier place.
func (s *Slot) MoveUp(place time.Time) {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	if s.index >= 0 && place.Before(s.request.Place) {
		s.request.Place = place
		heap.Fix(&s.pool.queue, s.index)
	}
}

// Waiting returns the length of the queue.
func (p *Pool) Waiting() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.queue)
}

// HasTickAfter reports whether the queue has a tick of the job that is scheduled after at.
func (p *Pool) HasTickAfter(job string, at time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.byJob[job], func(s *Slot) bool { return s.request.At.After(at) })
}

// Status describes the Pool for the status page.
func (p *Pool) Status() Status {
	p.mu.Lock()
	defer p.mu.Unlock()
	status, now := Status{Limit: p.limit, InUse: p.inUse, Waiting: len(p.queue)}, time.Now()
	for _, s := range p.queue {
		status.Longest = max(status.Longest, now.Sub(s.since))
	}
	return status
}

// OldestWait returns the scheduled time of a job's oldest tick in the queue, if there is one.
func (p *Pool) OldestWait(job string) (time.Time, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.byJob[job]) == 0 {
		return time.Time{}, false
	}
	s := slices.MinFunc(p.byJob[job], func(a, b *Slot) int {
		return a.request.At.Compare(b.request.At)
	})
	return s.request.At, true
}

// A queue is a heap of the Slots that wait.
type queue = indexheap.Heap[*Slot, byPlace]

type byPlace struct{}

func (byPlace) Less(a, b *Slot) bool {
	return cmp.Or(a.request.Place.Compare(b.request.Place), cmp.Compare(a.number, b.number)) < 0
}

func (byPlace) SetIndex(s *Slot, index int) { s.index = index }
