package recovery

import (
	"sync"
	"time"
)

// An agenda holds the jobs that may be due for a scan before the next review of all jobs. So the
// cost of a pass does not grow with the number of idle jobs. The zero value is empty.
type agenda struct {
	mu   sync.Mutex       // guards jobs
	jobs map[*memory]bool // by memory, because a Job that was replaced may still request a scan
}

func (a *agenda) add(m *memory) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.jobs == nil {
		a.jobs = make(map[*memory]bool)
	}
	a.jobs[m] = true
}

func (a *agenda) clear() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.jobs = nil
}

// until returns the jobs that may be due by the given time, and drops the others. It must not be
// called during a scan.
func (a *agenda) until(at time.Time) (jobs []*Job) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for m := range a.jobs {
		if j := m.current.Load(); j.mayBeDue(at) && !j.Host.Removed() {
			jobs = append(jobs, j)
		} else {
			delete(a.jobs, m)
		}
	}
	return jobs
}

// mayBeDue reports whether the job may need a scan by the given time. A new Job always may, because
// only its first pass sets the time of its first scan.
func (j *Job) mayBeDue(at time.Time) bool {
	if j.AnnounceOnly {
		return false
	}
	return !j.resumed || j.scanSoon.Load() || !j.state.nextScan.After(at)
}

// Add lets Run scan an adopted job, in place of any earlier Job of the same name.
func (s *Scanner) Add(j *Job) {
	j.current.Store(j)
	s.agenda.add(j.memory)
}

// fillAgenda puts the jobs on their Scanner's agenda that may be due by the given time.
func fillAgenda(jobs []*Job, until time.Time) {
	for _, j := range jobs {
		if j.mayBeDue(until) {
			j.joinAgenda()
		}
	}
}

// scanInNextPass requests a scan without bringing that pass forward.
func (j *Job) scanInNextPass() {
	j.scanSoon.Store(true)
	j.joinAgenda()
}

// joinAgenda puts the job on the agenda, unless Add has not been called for it. A Scheduler lists a
// new job just before it calls Add. A review in between would put a memory without a current Job on
// the agenda, and the next pass would panic. A Locker never calls Add, because Pass has no agenda.
func (j *Job) joinAgenda() {
	if j.current.Load() != nil {
		j.Scanner.agenda.add(j.memory)
	}
}
