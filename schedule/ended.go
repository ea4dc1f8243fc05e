package schedule

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// A schedule ends with the last time of a one-time job, or at WithStopAt. This file has what follows:
// catching up on the last ticks, and retiring the job.

// planOrEnded is spec.New, but also accepts a schedule that has ended within the window of
// WithCatchUp. It reports whether the schedule has ended.
func planOrEnded(
	when gocron.JobDefinition, location *time.Location, now time.Time, o jobOptions,
) (p spec.Spec, ended bool, err error) {
	p, err = spec.New(when, location, now, o.bounds())
	if err == nil {
		return p, false, nil
	}
	window := min(cmp.Or(o.catchUp.within, mostLate), now.Sub(time.Unix(0, 0)))
	earlier, refused := spec.New(when, location, now.Add(-window), o.bounds())
	switch {
	case refused != nil || !earlier.HasEnded(now):
		return spec.Spec{}, false, err
	case o.catchUp.last == 0:
		return spec.Spec{}, false, fmt.Errorf("%w (to run what a restart has left, use WithCatchUp)", err)
	}
	return earlier, true, nil
}

// catchUpOnly prepares a job whose schedule had ended before Add. It returns the plan for gocron,
// which has no ticks.
//
// The caller of Add has named the times of a one-time job, so these are caught up even if the nodes
// never knew the job. That goes back only as far as every run is certain to have left its marks.
func (j *job) catchUpOnly() spec.Spec {
	if _, once := j.plan.Schedule.(gocron.OneTimeJobSchedule); once {
		j.owedSince = j.scheduler.clock.Now().Add(-min(j.catchUp.within, marksLife))
		if j.plan.HasEnded(j.owedSince) {
			j.plan.Warnings = append(j.plan.Warnings, "one-time job was due more than a week ago;"+
				" it is caught up only if the nodes still know it")
		}
	}
	return spec.Empty(j.plan.Location)
}

// A finished job stays for retireAfter, so that a scrape sees its last run. If that tick did not
// succeed, the job stays for retireFailedAfter, so that an operator sees the alert.
const (
	retireAfter       = time.Hour
	retireFailedAfter = 24 * time.Hour
)

// finished is called when a check has found no tick of the job that is open or still to come. It
// retires the job once that has been so for long enough. The jobs of a Locker belong to its user.
func (j *job) finished(r quorum.Reading, now time.Time) {
	s, stays := j.scheduler, retireAfter
	if r.NewestFailed() {
		stays = retireFailedAfter
	}
	switch {
	case s.gocron == nil || !j.plan.HasEnded(now) || j.active.Load() > 0:
		j.sight.finished = time.Time{}
	case j.sight.finished.IsZero():
		j.sight.finished = now
	case now.Sub(j.sight.finished) >= stays:
		s.retire(j)
	}
}

// A retirement keeps what gocron knew of a job, for callers who still hold it.
type retirement struct{ run, started, completed time.Time }

// retire takes a finished job out of the Scheduler and out of gocron.
func (s *Scheduler) retire(j *job) {
	var last retirement // gocron may have removed the job by itself, and then it has no times
	last.run, _ = j.LastRun()
	last.started, _ = j.LastRunStartedAt()
	last.completed, _ = j.LastRunCompletedAt()
	s.mu.Lock()
	if s.jobs[j.name] != j {
		s.mu.Unlock()
		return
	}
	delete(s.jobs, j.name)
	s.retired.add(j.name)
	j.retired.Store(&last)
	s.mu.Unlock()
	_ = s.gocron.RemoveJob(j.ID()) // fails only if the job or the scheduler is gone already
}

// A nameSet remembers names by their 64-bit hashes, so that a service that adds one-time jobs for
// months keeps only a few bytes of each. The zero value is empty.
type nameSet map[uint64]struct{}

var nameSeed = maphash.MakeSeed()

func (s *nameSet) add(name string) {
	if *s == nil {
		*s = make(nameSet)
	}
	(*s)[maphash.String(nameSeed, name)] = struct{}{}
}

// take removes a name, and reports whether the set had it.
func (s *nameSet) take(name string) bool {
	hash := maphash.String(nameSeed, name)
	_, had := (*s)[hash]
	delete(*s, hash)
	return had
}
