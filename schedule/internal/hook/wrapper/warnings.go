package wrapper

import (
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// maxReloadTime is how long two started schedulers may share a name without a warning.
const maxReloadTime = time.Minute

// longInterval is the interval from which a lost run is worth a warning. With a shorter interval,
// the next run follows soon.
const longInterval = time.Hour

// refuse returns the error for a job that gocron would have accepted. It also logs it, because a
// program that has never seen an error of NewJob may drop it.
func (s *lockedScheduler) refuse(name string, err error) error {
	s.group.adviser.Warn("schedule: job refused", name, safetext.Error(err).Error())
	return jobError(name, err)
}

func (j *lockedJob) warn(message, advice string) {
	j.scheduler.group.adviser.Warn(message, j.Name, advice)
}

// warnOfPlan logs the likely mistakes in a new job.
func (j *lockedJob) warnOfPlan() {
	j.scheduler.warnIfUnaligned(j)
	if j.hasTicks() && j.hasLiteralName() { // a one-time job, because checkName refuses the others
		j.warn("schedule: the job's name can change with each build",
			"a deploy can then repeat its run: give each function literal a name with gocron.WithName")
	}
	if stray := safetext.Stray(j.Name); j.hasTicks() && j.Named && stray != "" {
		j.warn("schedule: the job's name "+stray,
			"remove that, because a replica without it runs each tick too")
	}
	if j.sharesName.Load() {
		j.warn("schedule: one-time jobs share a name", "of two with the same time, only one runs, even"+
			" if different replicas add them: give each a name of its own with gocron.WithName")
	}
	j.warnOfOwnBounds()
	if j.repeatRemedy != "" {
		j.warn("schedule: the job does not get the global RepeatUnfinished",
			j.repeatRemedy+", or give the job RepeatUnfinished(false)")
	}
}

// warnOfOwnBounds warns of a recurring job whose start or end differs between the replicas.
func (j *lockedJob) warnOfOwnBounds() {
	switch {
	case !j.hasTicks(), j.isOneTime():
	case j.LimitedRuns:
		j.warn("schedule: gocron.WithLimitedRuns counts on each replica", "three replicas run the job"+
			" three times as often: for one limit, use gocron.OneTimeJob or gocron.WithStopAt with"+
			" fixed times")
	case !isChosen(j.Start) && j.startLeavesTicksOut(j.scheduler.traits.Clock.Now()):
		j.warn("schedule: the job's start time seems to come from time.Now", "each deploy then misses"+
			" ticks: remove gocron.WithStartAt, or pass the same whole second in every process")
	}
}

// warnOfSchedule logs the likely mistakes in a new job's schedule, as a Scheduler does.
func (j *lockedJob) warnOfSchedule(when gocron.JobDefinition) {
	if j.hasOwnCron() { // the user's parser may read the crontab in another way
		return
	}
	traits := j.scheduler.traits
	sp := spec.Spec{Schedule: j.Schedule, Location: traits.Location,
		CronZone: spec.ZoneOfCrontabs(traits.Location), Bounds: spec.Bounds{StopAt: j.Stop}}
	for _, warning := range sp.GocronWarnings(when, traits.Clock.Now()) {
		j.scheduler.group.adviser.WarnOfEach("schedule: the job may not run at the intended times",
			j.Name, safetext.Text(warning))
	}
}

// warnIfUnaligned warns of the scheduler's first long interval that is not aligned. A job with
// limited runs is left out, because it is meant to count from NewJob.
func (s *lockedScheduler) warnIfUnaligned(j *lockedJob) {
	if j.unaligned < longInterval || j.LimitedRuns {
		return
	}
	s.unalignedWarning.Do(func() {
		s.config.Access.Logger.Warn("schedule: an interval that is not aligned can miss runs",
			"job", safetext.Text(j.Name), "interval", j.unaligned,
			"advice", "a restart of Redis can cost a run, and so can a deploy unless all replicas"+
				" have the same start time: for all such jobs, use a crontab without @every, or remove"+
				" the start time, and give gocron.WithLimitConcurrentJobs the mode LimitModeWait")
	})
}

// warnIfNameIsShared warns if another scheduler of the Locker keeps firing the job's ticks.
func (j *lockedJob) warnIfNameIsShared() {
	if !j.isInOtherScheduler() {
		return
	}
	time.AfterFunc(maxReloadTime, func() {
		if j.canRun() && j.isInOtherScheduler() {
			j.warn("schedule: two schedulers have a job with this name, and only one runs each tick",
				"set unique names with gocron.WithName, or shut the old scheduler down")
		}
	})
}

func (j *lockedJob) isInOtherScheduler() bool {
	return slices.ContainsFunc(j.scheduler.group.all(), func(s *lockedScheduler) bool {
		return s != j.scheduler && s.isActive() && s.table.byKey(j.key()) != nil
	})
}

func (j *lockedJob) warnOfLongWait() {
	j.warn("schedule: a manual run is still waiting", "it needs Redis, and runs of one name take"+
		" turns on all replicas: for work that each replica does by itself, use"+
		" gocron.WithDisabledDistributedJobLocker(true)")
}
