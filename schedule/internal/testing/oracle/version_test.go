package oracle

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// A version is a job as one call of NewJob or Update has given it to one process.
type version struct {
	job
	process    *process
	storedName string

	// wanted ends when the program replaces or removes the job. It includes a downtime.
	wanted   period
	isEdited atomic.Bool // by Update or RemoveJob

	times    []time.Duration // when plain gocron would fire it, until the end of the program
	calendar []time.Duration // the same without its start time
	requests []time.Duration // when its RunNow was called, and returned nil
}

func newVersion(j job, owner *process) *version {
	p := owner.record.program
	v := &version{job: j, process: owner, wanted: period{p.now(), forever}}
	if owner.client == nil || j.Local || j.Kind == immediate {
		return v
	}
	if j.StopAt != 0 {
		v.wanted.end = j.StopAt
	}
	v.times = p.timesOf(j)
	v.calendar = v.times
	if j.StartAt != 0 && !j.isInterval() {
		j.StartAt = 0
		j.StartPast = false
		v.calendar = p.timesOf(j)
	}
	return v
}

// timesOf asks a plain gocron for the times of a job that is added now.
func (p program) timesOf(j job) (times []time.Duration) {
	j.aligned = p.aligns(j)
	j.AtStart = false
	j.Repeats = false
	j.Runs = 0
	plain := must(gocron.NewScheduler(gocron.WithLocation(p.Origin.Location())))
	defer plain.Shutdown()
	handle, err := plain.NewJob(p.definition(j), gocron.NewTask(func() {}),
		p.jobOptions(context.Background(), j, make(mutex, 1))...)
	if err != nil {
		return nil
	}
	plain.Start()
	next, _ := handle.NextRuns(int((p.End-p.now())/p.Beat) + 2) // fails if the job has no time left
	for _, at := range next {
		if at.Before(p.at(p.End)) {
			times = append(times, at.Sub(p.Origin))
		}
	}
	return times
}

func (v *version) retire() { v.wanted.end = min(v.wanted.end, v.process.record.program.now()) }

func (v *version) remove() {
	v.isEdited.Store(true)
	v.retire()
}

// tickAt returns the Tick.At of one of the version's times.
func (v *version) tickAt(due time.Duration) time.Duration {
	if p := v.process.record.program; p.isUnaligned(v.job) {
		return p.at(due).Truncate(v.Every).Sub(p.Origin)
	}
	return due
}

// lastLeftOut returns the last tick that the version's start time leaves out, or a time long past.
func (v *version) lastLeftOut() time.Duration {
	if v.isInterval() && v.StartAt > 0 {
		return v.tickAt(v.StartAt) - v.Every
	}
	early := filter(v.calendar, func(at time.Duration) bool { return at < v.StartAt })
	return slices.Max(append(early, -forever))
}

// uptimes returns the periods in which the version was in a running scheduler.
func (v *version) uptimes() (all []period) {
	for _, up := range v.process.uptimes {
		if up.meets(v.wanted) {
			all = append(all, period{max(up.start, v.wanted.start), min(up.end, v.wanted.end)})
		}
	}
	return all
}

// isUp reports whether the version was in a running scheduler for all of the given time.
func (v *version) isUp(from, to time.Duration) bool {
	return slices.ContainsFunc(v.uptimes(), func(up period) bool { return up.has(from) && up.has(to) })
}
