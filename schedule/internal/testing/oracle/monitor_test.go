package oracle

import (
	"fmt"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
)

// A monitor implements gocron's three monitors, and records what they learn of runs.
type monitor struct{ *record }

func (m monitor) IncrementJob(_ uuid.UUID, name string, tags []string, status gocron.JobStatus) {
	class := ofRun
	if status == gocron.Skip || status == gocron.SingletonRescheduled {
		class = ofSkip
	}
	m.addEvent(name, class, fmt.Sprint("IncrementJob ", tags, status))
}

func (m monitor) RecordJobTiming(_, _ time.Time, _ uuid.UUID, name string, _ []string) {
	m.addEvent(name, ofRun, "RecordJobTiming")
}

func (m monitor) RecordJobTimingWithStatus(
	_, _ time.Time, _ uuid.UUID, name string, _ []string, status gocron.JobStatus, err error,
) {
	m.addEvent(name, ofRun, fmt.Sprint("RecordJobTimingWithStatus ", status, " ", err))
}

func (m monitor) JobStarted(j gocron.Job)   { m.addEvent(j.Name(), ofRun, "JobStarted") }
func (m monitor) JobRunning(j gocron.Job)   { m.addEvent(j.Name(), ofRun, "JobRunning") }
func (m monitor) JobCompleted(j gocron.Job) { m.addEvent(j.Name(), ofRun, "JobCompleted") }

func (m monitor) JobFailed(j gocron.Job, err error) {
	m.addEvent(j.Name(), ofRun, fmt.Sprint("JobFailed ", err))
}

func (m monitor) JobExecutionTime(j gocron.Job, _ time.Duration) {
	m.addEvent(j.Name(), ofRun, "JobExecutionTime")
}

func (m monitor) ConcurrencyLimitReached(limit string, j gocron.Job) {
	m.addEvent(j.Name(), ofSkip, "ConcurrencyLimitReached "+limit)
}

func (m monitor) JobRegistered(j gocron.Job)   { m.addEvent(j.Name(), ofList, "JobRegistered") }
func (m monitor) JobUnregistered(j gocron.Job) { m.addEvent(j.Name(), ofList, "JobUnregistered") }
func (m monitor) SchedulerStarted()            { m.addEvent("", ofCall, "SchedulerStarted") }
func (m monitor) SchedulerStopped()            { m.addEvent("", ofCall, "SchedulerStopped") }

// Whether gocron calls these two depends on the order of its goroutines.

func (monitor) SchedulerShutdown()                                  {}
func (monitor) JobSchedulingDelay(gocron.Job, time.Time, time.Time) {}
