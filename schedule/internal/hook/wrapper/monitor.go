package wrapper

import (
	"time"

	"github.com/go-co-op/gocron/v2"
)

// A lockedMonitor is the gocron.SchedulerMonitor of a lockedScheduler. It keeps the table of jobs
// current, and passes all events on to the user's monitor, with the scheduler's own handles.
type lockedMonitor struct {
	gocron.SchedulerMonitor // the user's
	scheduler               *lockedScheduler
}

func newLockedMonitor(s *lockedScheduler, user gocron.SchedulerMonitor) *lockedMonitor {
	if user == nil {
		user = noMonitor{}
	}
	return &lockedMonitor{SchedulerMonitor: user, scheduler: s}
}

// SchedulerStarted is called by Start, unless the scheduler was already started.
func (m *lockedMonitor) SchedulerStarted() {
	m.scheduler.started()
	m.SchedulerMonitor.SchedulerStarted()
}

// SchedulerStopped is called on gocron's own goroutine, so it must not call gocron.
func (m *lockedMonitor) SchedulerStopped() {
	for _, j := range m.scheduler.table.stop() {
		j.stopped()
	}
	m.SchedulerMonitor.SchedulerStopped()
}

// JobRegistered does nothing. lockedScheduler.add sends the event once it holds no lock, so that
// the user's monitor may add jobs.
func (m *lockedMonitor) JobRegistered(gocron.Job) {}

// JobUnregistered is called on gocron's own goroutine, so it must not call gocron.
func (m *lockedMonitor) JobUnregistered(job gocron.Job) {
	handle := m.scheduler.handleOf(job)
	table := m.scheduler.table
	j := table.byID(job.ID())
	table.remove(job.ID())
	if isUpdate := table.byID(job.ID()) != nil; j != nil && !isUpdate { // see insert for an Update
		j.abandon()
	}
	m.SchedulerMonitor.JobUnregistered(handle)
}

// ConcurrencyLimitReached is called for a run that gocron drops.
func (m *lockedMonitor) ConcurrencyLimitReached(limitType string, job gocron.Job) {
	handle := m.scheduler.handleOf(job)
	if j := m.scheduler.table.byID(job.ID()); j != nil {
		j.dropped()
	}
	m.SchedulerMonitor.ConcurrencyLimitReached(limitType, handle)
}

func (m *lockedMonitor) JobStarted(job gocron.Job) {
	m.SchedulerMonitor.JobStarted(m.scheduler.handleOf(job))
}

func (m *lockedMonitor) JobRunning(job gocron.Job) {
	m.SchedulerMonitor.JobRunning(m.scheduler.handleOf(job))
}

func (m *lockedMonitor) JobFailed(job gocron.Job, err error) {
	m.SchedulerMonitor.JobFailed(m.scheduler.handleOf(job), err)
}

func (m *lockedMonitor) JobCompleted(job gocron.Job) {
	m.SchedulerMonitor.JobCompleted(m.scheduler.handleOf(job))
}

func (m *lockedMonitor) JobExecutionTime(job gocron.Job, took time.Duration) {
	m.SchedulerMonitor.JobExecutionTime(m.scheduler.handleOf(job), took)
}

func (m *lockedMonitor) JobSchedulingDelay(job gocron.Job, scheduled, started time.Time) {
	m.SchedulerMonitor.JobSchedulingDelay(m.scheduler.handleOf(job), scheduled, started)
}

// noMonitor ignores all events. It embeds the interface so that this package still compiles if
// gocron adds a method; gocronx.ReadScheduler then returns an error.
type noMonitor struct{ gocron.SchedulerMonitor }

func (noMonitor) SchedulerStarted()                                   {}
func (noMonitor) SchedulerStopped()                                   {}
func (noMonitor) SchedulerShutdown()                                  {}
func (noMonitor) JobRegistered(gocron.Job)                            {}
func (noMonitor) JobUnregistered(gocron.Job)                          {}
func (noMonitor) JobStarted(gocron.Job)                               {}
func (noMonitor) JobRunning(gocron.Job)                               {}
func (noMonitor) JobFailed(gocron.Job, error)                         {}
func (noMonitor) JobCompleted(gocron.Job)                             {}
func (noMonitor) JobExecutionTime(gocron.Job, time.Duration)          {}
func (noMonitor) JobSchedulingDelay(gocron.Job, time.Time, time.Time) {}
func (noMonitor) ConcurrencyLimitReached(string, gocron.Job)          {}
