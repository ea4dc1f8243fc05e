package wrapper

import (
	"maps"
	"slices"
	"sync"

	"github.com/google/uuid"

	"github.com/quorumlock/quorumlock/schedule/internal/hook/locker"
)

// A lockedTable holds the jobs of a lockedScheduler, and knows whether it is running. gocron's own
// list is too slow to read for each new job, and does not answer while the scheduler stops.
type lockedTable struct {
	mu        sync.Mutex // guards the fields below; never held while gocron is called
	jobs      map[uuid.UUID]*lockedJob
	names     map[string]*namesakes     // the jobs that have ticks
	leftOut   map[locker.Key]locker.Job // see keepScanning
	ended     map[uuid.UUID]*lockedJob  // see keepEnded
	immediate int                       // how many of the jobs are immediate
	adding    *lockedJob                // between begin and commit, unless gocron has removed it again
	started   bool
	closed    bool // the scheduler is shut down
}

func newLockedTable() *lockedTable {
	return &lockedTable{jobs: make(map[uuid.UUID]*lockedJob), names: make(map[string]*namesakes),
		leftOut: make(map[locker.Key]locker.Job), ended: make(map[uuid.UUID]*lockedJob)}
}

// begin announces the job that gocron is about to get, and may run or remove at once. Only one job
// may be added at a time. Call commit or abort next.
func (t *lockedTable) begin(j *lockedJob) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.adding = j
}

// abort forgets the job of begin.
func (t *lockedTable) abort() { t.begin(nil) }

// commit adds the job of begin, and reports whether the scheduler is started. If it is not, the next
// call of start returns the job.
func (t *lockedTable) commit(j *lockedJob) (started bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	removed := t.adding == nil || t.closed
	t.adding = nil
	if removed {
		j.unwatchContext()
		return t.started
	}
	t.delete(j.ID)
	t.jobs[j.ID] = j
	if j.isImmediate() {
		t.immediate++
	}
	if j.hasTicks() {
		t.addName(j)
	}
	return t.started
}

// remove drops a job that gocron has removed. In an Update, gocron removes the old job before it
// gets the new one with the same ID.
func (t *lockedTable) remove(id uuid.UUID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.jobs[id] == nil && t.adding != nil && t.adding.ID == id {
		t.adding = nil
	}
	if j := t.jobs[id]; j != nil {
		j.task.jobRemoved()
	}
	t.delete(id)
}

// delete drops the job with the given ID, if there is one. t.mu must be held.
func (t *lockedTable) delete(id uuid.UUID) {
	j := t.jobs[id]
	if j == nil {
		return
	}
	j.unwatchContext()
	delete(t.jobs, id)
	j.removed.Store(true)
	t.deleteName(j)
	if j.isImmediate() {
		t.immediate--
	}
}

// byID returns the job with the given ID, or nil. It may still be between begin and commit.
func (t *lockedTable) byID(id uuid.UUID) *lockedJob {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.jobs[id] == nil && t.adding != nil && t.adding.ID == id {
		return t.adding
	}
	return t.jobs[id]
}

func (t *lockedTable) size() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.jobs)
}

// isFull reports whether there is no room for another immediate job.
func (t *lockedTable) isFull() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.immediate >= maxImmediateJobs
}

// awaitingStart returns all jobs, unless the scheduler has started.
func (t *lockedTable) awaitingStart() []*lockedJob {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.started {
		return nil
	}
	return slices.Collect(maps.Values(t.jobs))
}

// start records that the scheduler has started, and returns all jobs.
func (t *lockedTable) start() []*lockedJob {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.started = !t.closed
	return slices.Collect(maps.Values(t.jobs))
}

// stop records that the scheduler has stopped, and returns all jobs.
func (t *lockedTable) stop() []*lockedJob {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.started = false
	return slices.Collect(maps.Values(t.jobs))
}

// shutDown empties the table for good, and returns the jobs that it had, and those of keepEnded.
func (t *lockedTable) shutDown() []*lockedJob {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.started = false
	t.closed = true
	jobs := maps.Clone(t.ended)
	maps.Copy(jobs, t.jobs)
	for id := range t.jobs {
		t.delete(id)
	}
	return slices.Collect(maps.Values(jobs))
}

func (t *lockedTable) isStarted() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.started
}

func (t *lockedTable) isShutDown() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.closed
}
