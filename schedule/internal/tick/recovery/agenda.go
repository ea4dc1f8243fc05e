package recovery

import (
	"sync"
	"time"
)

// An agenda holds the jobs that may soon be due for a scan. Scanner.Run refills the agenda from the
// list of all jobs every MaxPassInterval. The passes in between check only the agenda, so their
// cost does not grow with the number of idle jobs. The zero value is empty.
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

// until returns the jobs that may be due for a scan by the given time, and removes all other jobs
// from the agenda. Do not call this method during a scan.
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

// mayBeDue reports whether the job may need a scan by the given time. A new Job counts as due,
// because the time of its first scan is not chosen until its first pass calls resume.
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

// joinAgenda puts the job on the agenda. It does nothing until Scanner.Add has set j.current.
//
// A Scheduler puts a new job in its list of jobs just before it calls Add. Suppose that Scanner.Run
// refills the agenda from that list between the two steps. If the job joined the agenda then, the
// next pass would find a nil j.current, and panic.
//
// A Locker never calls Add, because it uses Scanner.Pass, which needs no agenda.
func (j *Job) joinAgenda() {
	if j.current.Load() != nil {
		j.Scanner.agenda.add(j.memory)
	}
}
