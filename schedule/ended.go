package schedule

import (
	"hash/maphash"
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// A schedule ends with the last time of a one-time job, or at WithStopAt. This file has what follows:
// catching up on the last ticks, and retiring the job.

// planOrEnded is newPlan, but also accepts a schedule that has ended within the window of
// WithCatchUp. It reports whether the schedule has ended.
func planOrEnded(
	when gocron.JobDefinition, location *time.Location, now time.Time, o jobOptions,
) (p plan, ended bool, err error) {
	p, err = newPlan(when, location, now, o)
	if err == nil || o.catchUp.last == 0 {
		return p, false, err
	}
	earlier, refused := newPlan(when, location, now.Add(-min(o.catchUp.within, mostLate)), o)
	if refused != nil || !earlier.hasEnded(now) {
		return plan{}, false, err
	}
	return earlier, true, nil
}

// hasEnded reports whether the schedule has no tick after a time.
func (p plan) hasEnded(now time.Time) bool {
	if stop := p.asked.stopAt; !stop.IsZero() && !stop.After(now) {
		return true
	}
	once, ok := p.shown.(gocron.OneTimeJobSchedule)
	return ok && !slices.ContainsFunc(once.StartAt, func(at time.Time) bool {
		return at.Truncate(time.Millisecond).After(now) && p.has(at)
	})
}

// catchUpOnly prepares a job whose schedule had ended before Add. It returns the plan for gocron,
// which has no ticks.
//
// The caller of Add has named the times of a one-time job, so these are caught up even if the nodes
// never knew the job. That goes back only as far as every run is certain to have left its marks.
func (j *job) catchUpOnly() plan {
	if _, once := j.plan.shown.(gocron.OneTimeJobSchedule); once {
		j.owedSince = j.scheduler.clock.Now().Add(-min(j.catchUp.within, marksLife))
	}
	none := plan{location: j.plan.location}
	none.use(instants(nil))
	return none
}

// retireAfter is how long a finished job stays, so that a scrape sees how its last run went and an
// alert has time to fire.
const retireAfter = time.Hour

// finished is called when a check has found no tick of the job that is open or still to come. It
// retires the job once that has been so for retireAfter. The jobs of a Locker belong to its user.
func (j *job) finished(now time.Time) {
	s := j.scheduler
	switch {
	case s.gocron == nil || !j.plan.hasEnded(now) || j.active.Load() > 0:
		j.sight.finished = time.Time{}
	case j.sight.finished.IsZero():
		j.sight.finished = now
	case now.Sub(j.sight.finished) >= retireAfter:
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
