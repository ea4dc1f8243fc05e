package recovery

import (
	"sync"
	"time"
)

// An agenda holds the jobs that may be due for a scan before Scanner.Run next reviews all jobs. The
// passes between two reviews check only the agenda, so their cost does not grow with the number of
// idle jobs. The zero value is empty.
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

// mayBeDue reports whether the job may need a scan by the given time. That is true of every new Job
// that is to be scanned, because the time of its first scan is unknown until its first pass.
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

// fillAgenda puts each job that may be due by the given time on its Scanner's agenda.
func fillAgenda(jobs []*Job, until time.Time) {
	for _, j := range jobs {
		if j.mayBeDue(until) {
			j.joinAgenda()
		}
	}
}

// scanInNextPass requests a scan in the next pass. It does not make that pass start earlier.
func (j *Job) scanInNextPass() {
	j.scanSoon.Store(true)
	j.joinAgenda()
}

// joinAgenda puts the job on the agenda, but only after Scanner.Add has been called for it.
//
// A Scheduler lists a new job just before it calls Add, so a review of all jobs can find the job
// first. The job's memory has no current Job yet. If that memory were on the agenda, the next pass
// would panic. A Locker never calls Add, because Scanner.Pass uses no agenda.
func (j *Job) joinAgenda() {
	if j.current.Load() != nil {
		j.Scanner.agenda.add(j.memory)
	}
}
