package schedule

import (
	"hash/maphash"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/recovery"
	"github.com/quorumlock/quorumlock/schedule/internal/roster"
)

// recoveryJobs returns the current jobs for the Scanner. The caller must not modify the list.
func (s *Scheduler) recoveryJobs() []*recovery.Job {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.scanned == nil {
		s.scanned = make([]*recovery.Job, 0, len(s.jobs))
		for _, j := range s.jobs {
			if j != nil {
				s.scanned = append(s.scanned, j.recovery)
			}
		}
	}
	return s.scanned
}

// rosterJobs returns the current jobs for the Roster.
func (s *Scheduler) rosterJobs() (jobs []*roster.Job) {
	for _, j := range s.recoveryJobs() {
		jobs = append(jobs, j.Claimer.Rank)
	}
	return jobs
}

// A jobHost implements recovery.Host for a job of a Scheduler.
type jobHost struct {
	missedReporter
	job *job
}

func newJobHost(j *job) *jobHost {
	s := j.scheduler
	return &jobHost{missedReporter{observer: s.observer, log: s.tickLog, calls: &s.missedCalls}, j}
}

func (h *jobHost) Removed() bool    { return h.job.isRemoved() }
func (h *jobHost) BeginClaim() bool { return h.job.scheduler.claims.enter() }
func (h *jobHost) EndClaim()        { h.job.scheduler.claims.leave() }

// Running also counts the runs of a removed job of the same name.
func (h *jobHost) Running() bool {
	_, running := h.job.scheduler.runner.running.longest(h.job.name)
	return running
}

func (h *jobHost) StartRun(g *claim.Grant) { h.job.scheduler.runner.start(h.job, g, nil) }

func (h *jobHost) Skipped(at time.Time, err error) { h.job.reportSkipped(at, false, err) }

// Retire removes the finished job from the Scheduler and from gocron.
func (h *jobHost) Retire() {
	j, s := h.job, h.job.scheduler
	var last lastRunTimes // stays zero if gocron has already removed the job
	last.run, _ = j.handle.LastRun()
	last.started, _ = j.handle.LastRunStartedAt()
	last.completed, _ = j.handle.LastRunCompletedAt()
	s.mu.Lock()
	if s.jobs[j.name] != j || j.isRemoved() {
		s.mu.Unlock()
		return
	}
	delete(s.jobs, j.name)
	s.scanned = nil
	if j.row == nil {
		s.retired.add(j.name)
	}
	j.handle.retired.Store(&last)
	s.mu.Unlock()
	_ = s.gocron.RemoveJob(j.handle.ID()) // fails only if the job or the scheduler is already gone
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
