package oracle

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
	"github.com/jonboulle/clockwork"

	"github.com/quorumlock/quorumlock/schedule"
)

func (p program) schedulerOptions(m monitor) []gocron.SchedulerOption {
	opts := []gocron.SchedulerOption{gocron.WithLocation(p.Origin.Location()),
		gocron.WithClock(lateClock{clockwork.NewRealClock()})}
	if p.Limit > 0 {
		opts = append(opts, gocron.WithLimitConcurrentJobs(p.Limit, p.LimitMode))
	}
	var global []gocron.JobOption
	if p.Singleton != 0 {
		global = append(global, gocron.WithSingletonMode(p.Singleton))
	}
	if p.Repeats {
		global = append(global, schedule.RepeatUnfinished(true))
	}
	opts = append(opts, gocron.WithGlobalJobOptions(global...))
	if p.Monitors {
		opts = append(opts, gocron.WithMonitor(m), gocron.WithMonitorStatus(m),
			gocron.WithSchedulerMonitor(m))
	}
	if p.Extras {
		opts = append(opts, gocron.WithLogger(m.logger("gocron", nil)),
			gocron.WithStopTimeout(time.Minute))
	}
	return opts
}

// A lateClock fires its timers a moment late, as a real one does. While virtual time stands at a
// singleton's tick, gocron can take that tick for the next one, and fire it again.
type lateClock struct{ clockwork.Clock }

func (c lateClock) AfterFunc(d time.Duration, f func()) clockwork.Timer {
	return c.Clock.AfterFunc(d+time.Nanosecond, f)
}

func (p program) definition(j job) gocron.JobDefinition {
	switch j.Kind {
	case duration:
		return gocron.DurationJob(j.Every)
	case atEvery:
		return gocron.CronJob(fmt.Sprint("@every ", j.Every), false)
	case random:
		return gocron.DurationRandomJob(j.Every, j.Every+time.Millisecond)
	case crontab:
		return gocron.CronJob(fmt.Sprintf("*/%v * * * *", j.Every.Minutes()), false)
	case zonedCrontab:
		return gocron.CronJob(fmt.Sprintf("CRON_TZ=Europe/Berlin %v */%v * * * *",
			j.Offset.Seconds(), j.Every.Minutes()), true)
	case immediate:
		return gocron.OneTimeJob(gocron.OneTimeJobStartImmediately())
	case oneTime:
		return p.oneTimeDefinition(j)
	}
	return p.calendarDefinition(j)
}

func (p program) oneTimeDefinition(j job) gocron.JobDefinition {
	var times []time.Time
	for _, offset := range j.Times {
		times = append(times, p.at(offset))
	}
	if len(times) == 1 {
		return gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(times[0]))
	}
	return gocron.OneTimeJob(gocron.OneTimeJobStartDateTimes(times...))
}

func (p program) calendarDefinition(j job) gocron.JobDefinition {
	var list []gocron.AtTime
	for _, offset := range j.Times {
		hour, minute, second := p.at(offset).Clock()
		list = append(list, gocron.NewAtTime(uint(hour), uint(minute), uint(second)))
	}
	times, day := gocron.NewAtTimes(list[0], list[1:]...), p.at(j.Times[0])
	switch j.Kind {
	case weekly:
		return gocron.WeeklyJob(j.Stride, gocron.NewWeekdays(day.Weekday()), times)
	case monthly:
		return gocron.MonthlyJob(j.Stride, gocron.NewDaysOfTheMonth(day.Day(), -1), times)
	}
	return gocron.DailyJob(j.Stride, times)
}

// jobOptions returns all options of a job but its listeners.
func (p program) jobOptions(ctx context.Context, j job, lock mutex) []gocron.JobOption {
	opts := []gocron.JobOption{gocron.WithTags("all", j.Name)}
	addIf := func(wanted bool, option gocron.JobOption) {
		if wanted {
			opts = append(opts, option)
		}
	}
	start := p.startOption(j)
	addIf(start != nil, gocron.WithStartAt(start))
	addIf(!j.Unnamed, gocron.WithName(j.Name))
	addIf(j.StopAt != 0, gocron.WithStopAt(gocron.WithStopDateTime(p.at(j.StopAt))))
	addIf(j.Runs > 0, gocron.WithLimitedRuns(j.Runs))
	addIf(j.Singleton != 0, gocron.WithSingletonMode(j.Singleton))
	addIf(j.DST != 0, gocron.WithDaylightSavingsTimePolicy(j.DST))
	addIf(j.OwnCron, gocron.WithCronImplementation(ownCron{p.at(j.Offset), p.Beat}))
	addIf(j.OwnID, gocron.WithIdentifier(j.id()))
	addIf(j.OwnContext, gocron.WithContext(ctx))
	addIf(j.Local, gocron.WithDisabledDistributedJobLocker(true))
	addIf(j.Repeats, schedule.RepeatUnfinished(true))
	addIf(j.FromCompletion, gocron.WithIntervalFromCompletion())
	addIf(j.StartGrace, gocron.WithStartAtGrace(time.Second))
	addIf(j.keepsLimit, gocron.WithDistributedJobLocker(pauser{}))
	addIf(j.OwnLocker || j.exclusive, gocron.WithDistributedJobLocker(lock))
	return opts
}

func (j job) id() uuid.UUID { return uuid.NewSHA1(uuid.Nil, []byte(j.Name)) }

func (p program) startOption(j job) gocron.StartAtOption {
	start := p.at(j.StartAt)
	if j.StartInUTC {
		start = start.UTC()
	}
	switch {
	case j.aligned:
		last := time.Now().Truncate(j.Every)
		if time.Since(last) == 0 {
			last = last.Add(j.Every)
		}
		return gocron.WithStartDateTimePast(last)
	case j.AtStart && !j.startsByRunNow:
		return gocron.WithStartImmediately()
	case j.StartPast:
		return gocron.WithStartDateTimePast(start)
	case j.StartAt != 0:
		return gocron.WithStartDateTime(start)
	}
	return nil
}

// An ownCron is a gocron.Cron that is due in each beat but one, like a calendar with a holiday.
type ownCron struct {
	first time.Time
	beat  time.Duration
}

func (ownCron) IsValid(string, *time.Location, time.Time) error { return nil }

func (c ownCron) Next(last time.Time) time.Time {
	const holiday = 6
	next := (last.Sub(c.first) + c.beat).Truncate(c.beat)
	if next == holiday*c.beat {
		next += c.beat
	}
	return c.first.Add(next)
}

// A pauser is a gocron.Locker that locks nothing, and pauses after each run. gocron removes a job
// from another goroutine after its last limited run. Without the pause, a call that waits in a
// queue would usually come first, and run beyond the limit.
type pauser struct{}

func (p pauser) Lock(context.Context, string) (gocron.Lock, error) { return p, nil }

func (pauser) Unlock(context.Context) error {
	time.Sleep(time.Nanosecond)
	return nil
}

// A mutex is a gocron.Locker for one job in one process. It has a capacity of 1.
type mutex chan struct{}

// Lock waits only for a run that is just ending.
func (m mutex) Lock(context.Context, string) (gocron.Lock, error) {
	select {
	case m <- struct{}{}:
		return m, nil
	case <-time.After(time.Microsecond):
		return nil, errors.New("the job is running")
	}
}

func (m mutex) Unlock(context.Context) error {
	<-m
	return nil
}
