package schedule

import (
	"hash/maphash"
	"sync"

	"github.com/quorumlock/quorumlock/schedule/internal/tick/recovery"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/roster"
)

// A jobTable holds the current jobs of a Scheduler by name.
type jobTable struct {
	mu      sync.Mutex      // guards the fields below
	jobs    map[string]*job // a nil job reserves the name for an Add in progress
	scanned []*recovery.Job // the result of recoveryJobs; nil after jobs has changed
	retired nameSet         // jobs that have retired and were not removed since
}

// reserve keeps concurrent calls of Add from using the same name. replaces, if not nil, keeps the
// name until its successor is ready.
func (t *jobTable) reserve(name string, replaces *job) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch j, taken := t.jobs[name]; {
	case !taken:
		t.jobs[name] = nil
	case j == nil || j.row == nil:
		return invalid("the name is taken by another job")
	case j != replaces:
		return invalid("the name is taken by a row of the Source")
	}
	return nil
}

// store gives a reserved name to its job.
func (t *jobTable) store(j *job) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.jobs[j.name] = j
	t.scanned = nil
	t.retired.remove(j.name)
}

// free frees a name if j has it, or if it is only reserved and j is nil. It reports whether it did.
func (t *jobTable) free(name string, j *job) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.jobs[name] != j {
		return false
	}
	delete(t.jobs, name)
	t.scanned = nil
	return true
}

// retire frees the name of a finished job. It returns false if the job was removed first.
func (t *jobTable) retire(j *job) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.jobs[j.name] != j || j.isRemoved() {
		return false
	}
	delete(t.jobs, j.name)
	t.scanned = nil
	if j.row == nil {
		t.retired.add(j.name)
	}
	return true
}

// forgetRetired reports whether a retired job had the name, and forgets that job.
func (t *jobTable) forgetRetired(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.retired.remove(name)
}

// findJob returns the job with the given name, or nil.
func (t *jobTable) findJob(name string) *job {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.jobs[name]
}

// findRow returns the job of the row with the given name, or nil.
func (t *jobTable) findRow(name string) *job {
	if j := t.findJob(name); j != nil && j.row != nil {
		return j
	}
	return nil
}

// isAdded reports whether a job of Add has the name.
func (t *jobTable) isAdded(name string) bool {
	j := t.findJob(name)
	return j != nil && j.row == nil
}

// allJobs returns the current jobs, in no particular order.
func (t *jobTable) allJobs() (jobs []*job) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, j := range t.jobs {
		if j != nil {
			jobs = append(jobs, j)
		}
	}
	return jobs
}

// recoveryJobs returns the current jobs for the Scanner. The caller must not modify the list.
func (t *jobTable) recoveryJobs() []*recovery.Job {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.scanned == nil {
		t.scanned = make([]*recovery.Job, 0, len(t.jobs))
		for _, j := range t.jobs {
			if j != nil {
				t.scanned = append(t.scanned, j.recovery)
			}
		}
	}
	return t.scanned
}

// rosterJobs returns the current jobs for the Roster.
func (t *jobTable) rosterJobs() (jobs []*roster.Job) {
	for _, j := range t.recoveryJobs() {
		jobs = append(jobs, j.Claimer.Rank)
	}
	return jobs
}

// rowJobs returns the current jobs of the Source.
func (t *jobTable) rowJobs() (jobs []*recovery.Job) {
	for _, j := range t.recoveryJobs() {
		if j.Row != nil {
			jobs = append(jobs, j)
		}
	}
	return jobs
}

// addedJobs returns the current jobs of Add.
func (t *jobTable) addedJobs() (jobs []*recovery.Job) {
	for _, j := range t.recoveryJobs() {
		if j.Row == nil {
			jobs = append(jobs, j)
		}
	}
	return jobs
}

// A nameSet stores the names of retired jobs as 64-bit hashes. A service that adds one-time jobs
// for months then keeps only a few bytes for each. The zero value is empty.
type nameSet map[uint64]struct{}

var nameSeed = maphash.MakeSeed()

func (s *nameSet) add(name string) {
	if *s == nil {
		*s = make(nameSet)
	}
	(*s)[maphash.String(nameSeed, name)] = struct{}{}
}

// remove removes a name, and reports whether the set contained it.
func (s *nameSet) remove(name string) bool {
	hash := maphash.String(nameSeed, name)
	_, found := (*s)[hash]
	delete(*s, hash)
	return found
}
