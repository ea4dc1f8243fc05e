package wrapper_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"
	_ "time/tzdata" // so that no test depends on what zones the machine knows

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

// In 2024, Lord Howe changed its clocks by half an hour, Santiago at midnight, and Nuuk at 23:00.
var changingZones = []string{"Europe/Berlin", "America/New_York", "Australia/Lord_Howe",
	"America/Santiago", "Pacific/Auckland", "America/Nuuk"}

func loadZone(t *testing.T, name string) *time.Location {
	t.Helper()
	zone, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return zone
}

// changesOf returns when a zone changed its clocks in 2024.
func changesOf(zone *time.Location) [2]time.Time {
	_, first := time.Date(2024, 1, 1, 0, 0, 0, 0, zone).ZoneBounds()
	_, second := first.ZoneBounds()
	return [2]time.Time{first, second}
}

// withFleetAt runs a test on one node in virtual time, which begins at the given time.
func withFleetAt(t *testing.T, begin time.Time, test func(*fleet)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(begin))
		test(newFleet(t, 1))
	})
}

func crontab(text string) gocron.JobDefinition { return gocron.CronJob(text, false) }

// randomSchedule returns a schedule whose times are near those at which clocks change.
func randomSchedule(r *rand.Rand, zone string) (when gocron.JobDefinition, text string) {
	pick := func(values ...string) string { return values[r.IntN(len(values))] }
	if r.IntN(3) > 0 {
		text = fmt.Sprintf("%s%s %s * * %s", pick("", "", "CRON_TZ=UTC ", "CRON_TZ="+zone+" "),
			pick("0", "15", "30", "0,30"), pick("*", "*", "*/2", "0", "1", "2", "3", "23", "1-3"),
			pick("*", "*", "SUN", "SAT"))
		return crontab(text), text
	}
	var times []gocron.AtTime
	for _, i := range r.Perm(18)[:1+r.IntN(4)] {
		minute := uint(23*60+15*i) % (24 * 60) // from 23:00 to 03:15
		times = append(times, gocron.NewAtTime(minute/60, minute%60, 0))
		text += fmt.Sprintf(" %02d:%02d", minute/60, minute%60)
	}
	at := gocron.NewAtTimes(times[0], times[1:]...)
	switch r.IntN(3) {
	case 0:
		return gocron.WeeklyJob(1, gocron.NewWeekdays(time.Saturday, time.Sunday), at), "weekly" + text
	case 1:
		return gocron.MonthlyJob(1, gocron.NewDaysOfTheMonth(-1, 3, 6, 8, 10), at), "monthly" + text
	}
	return gocron.DailyJob(1, at), "daily" + text
}

// yearOf returns a job's ticks in the year from now, in UTC.
func (f *fleet) yearOf(job gocron.Job) (ticks []time.Time) {
	end := time.Now().AddDate(1, 0, 0)
	for n := 400; ; n *= 8 {
		listed, err := job.NextRuns(n)
		f.Must(err)
		if i := slices.IndexFunc(listed, end.Before); i >= 0 {
			for _, at := range listed[:i] {
				ticks = append(ticks, at.UTC())
			}
			return ticks
		}
	}
}

// Both schedulers start within two hours of a change, so that their first tick is in that night.
func TestBothSchedulersHaveTheSameTicksAllYear(t *testing.T) {
	t.Parallel()
	first, count := seeded.Range(t, long.Size[uint64](300, 18))
	for seed := first; seed < first+count; seed++ {
		r := rand.New(rand.NewPCG(seed, 0))
		zone := loadZone(t, changingZones[seed%uint64(len(changingZones))])
		begin := changesOf(zone)[r.IntN(2)].Add(time.Duration(r.IntN(240)-120)*time.Minute + time.Second)
		policy := gocron.WithGlobalJobOptions(
			gocron.WithDaylightSavingsTimePolicy(gocron.DaylightSavingsTimePolicy(r.IntN(3))))
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			withFleetAt(t, begin, func(f *fleet) {
				p := f.program("a", gocron.WithLocation(zone), policy)
				s, err := schedule.New(p.Client, schedule.WithLocation(zone), schedule.WithGocron(policy))
				f.Must(err)
				defer s.Shutdown(f.Context())
				s.Start()
				for i := range 6 {
					when, text := randomSchedule(r, zone.String())
					own, err := s.Add(fmt.Sprint("own ", i), when,
						func(context.Context, schedule.Tick) error { return nil })
					f.Must(err)
					got, want := f.yearOf(p.Job(fmt.Sprint(i), when, time.Second, 0)), f.yearOf(own)
					if !slices.Equal(got, want) {
						t.Errorf("%s in %v from %v: NewScheduler has %d ticks and lacks %v; the Scheduler"+
							" has %d and lacks %v", text, zone, begin, len(got), missingFrom(got, want),
							len(want), missingFrom(want, got))
					}
				}
			})
		})
	}
}

func missingFrom(sorted, others []time.Time) []time.Time {
	return slices.DeleteFunc(slices.Clone(others), func(at time.Time) bool {
		_, found := slices.BinarySearchFunc(sorted, at, time.Time.Compare)
		return found
	})
}

// A nightJob has its ticks in the four hours around each change in Berlin, in minutes from the
// change. The clocks go from 02:00 to 03:00 in spring, and from 03:00 to 02:00 in autumn.
type nightJob struct {
	when           gocron.JobDefinition
	options        []gocron.JobOption
	spring, autumn []int
}

func nightJobs(berlin *time.Location) map[string]nightJob {
	halfPastTwo, three := gocron.NewAtTime(2, 30, 0), gocron.NewAtTime(3, 0, 0)
	skip := []gocron.JobOption{gocron.WithDaylightSavingsTimePolicy(gocron.DaylightSavingsTimeSkip)}
	start := []gocron.JobOption{
		gocron.WithStartAt(gocron.WithStartDateTimePast(time.Date(2024, 1, 1, 0, 0, 0, 0, berlin)))}
	hours := []int{-60, 0, 60, 120}
	return map[string]nightJob{
		"hourly":             {crontab("0 * * * *"), nil, hours, hours},
		"hourly in UTC":      {crontab("CRON_TZ=UTC 0 * * * *"), nil, hours, hours},
		"aligned interval":   {crontab("@every 1h"), nil, hours, hours},
		"unaligned interval": {crontab("@every 1h"), start, hours, hours},
		"nightly":            {crontab("30 2 * * *"), nil, []int{30}, []int{-30}},
		"weekly":             {crontab("30 2 * * SUN"), nil, []int{30}, []int{-30}},
		"nightly that skips": {crontab("30 2 * * *"), skip, nil, []int{-30}},
		"daily that skips":   {gocron.DailyJob(1, gocron.NewAtTimes(halfPastTwo)), skip, nil, []int{30}},
		"twice daily": {gocron.DailyJob(1, gocron.NewAtTimes(halfPastTwo, three)), nil,
			[]int{0, 30}, []int{30, 60}},
	}
}

// deployAround replaces the only replica every half hour, until 130 minutes after a change. So
// replicas start in both of the hours that autumn repeats. It returns the last one.
func deployAround(change time.Time, running *program, deploy func() *program) *program {
	for at := change.Add(-75 * time.Minute); at.Before(change.Add(2 * time.Hour)); {
		time.Sleep(time.Until(at))
		next := deploy()
		time.Sleep(5 * time.Minute)
		running.Stop()
		running.Fleet.Must(running.Client.Close())
		running = next
		at = at.Add(30 * time.Minute)
	}
	time.Sleep(time.Until(change.Add(130 * time.Minute)))
	return running
}

// minutesOfRuns returns when a job has run, in minutes from a time.
func (f *fleet) minutesOfRuns(job string, from time.Time) (minutes []int) {
	for _, run := range f.Record.Runs(job) {
		minutes = append(minutes, int(run.At.Sub(from)/time.Minute))
	}
	slices.Sort(minutes)
	return minutes
}

func TestDeploysInTheNightOfAChangeLoseAndRepeatNoTick(t *testing.T) {
	t.Parallel()
	berlin := loadZone(t, "Europe/Berlin")
	for _, change := range changesOf(berlin) {
		t.Run(change.Month().String(), func(t *testing.T) {
			withFleetAt(t, change.Add(-100*time.Minute), func(f *fleet) {
				deploy := func() *program {
					p := f.program("web", gocron.WithLocation(berlin))
					for name, j := range nightJobs(berlin) {
						p.Job(name, j.when, time.Minute, 0, j.options...)
					}
					return p
				}
				deployAround(change, deploy(), deploy)
				for name, j := range nightJobs(berlin) {
					want := j.autumn
					if change.Month() == time.March {
						want = j.spring
					}
					if got := f.minutesOfRuns(name, change); !slices.Equal(got, want) {
						t.Errorf("%s: got runs at the minutes %v from the change, want %v", name, got, want)
					}
				}
				f.WantReports()
			})
		})
	}
}

// Morocco's changes of 2024 were only five weeks apart: from 03:00 to 02:00 on March 10, and from
// 02:00 to 03:00 on April 14. Both days were Sundays.
func TestAFleetRunsThroughBothChangesOfAYear(t *testing.T) {
	long.Test(t)
	morocco := loadZone(t, "Africa/Casablanca")
	changes := changesOf(morocco)
	withFleetAt(t, changes[0].Add(-100*time.Minute), func(f *fleet) {
		deploy := func() *program {
			p := f.program("web", gocron.WithLocation(morocco))
			p.Job("hourly", lockertest.EveryHour(), time.Minute, 0)
			p.Job("nightly", crontab("30 2 * * *"), time.Minute, 0)
			p.Job("weekly", crontab("30 2 * * SUN"), time.Minute, 0)
			return p
		}
		deployAround(changes[1], deployAround(changes[0], deploy(), deploy), deploy)

		const day, between = 24 * 60, 35 * 24 * 60
		every := func(step, first, last int) (minutes []int) {
			for minute := first; minute <= last; minute += step {
				minutes = append(minutes, minute)
			}
			return minutes
		}
		for job, want := range map[string][]int{
			"hourly":  every(60, -60, between+120),
			"nightly": append([]int{-30}, every(day, day+30, between+30)...),
			"weekly":  append([]int{-30}, every(7*day, 7*day+30, between+30)...),
		} {
			if got := f.minutesOfRuns(job, changes[0]); !slices.Equal(got, want) {
				t.Errorf("%s: got runs at the minutes %v from the first change, want %v", job, got, want)
			}
		}
		f.WantReports()
	})
}

func TestATickThatTheClocksHaveMovedIsReportedIfItIsMissed(t *testing.T) {
	berlin := loadZone(t, "Europe/Berlin")
	withFleetAt(t, changesOf(berlin)[0], func(f *fleet) {
		p := f.program("a", gocron.WithLocation(berlin))
		p.add(crontab("30 2 * * *"), 0)
		f.CutBetween(29, 32, p.Client)
		f.UntilMinute(40)
		f.WantReports("30 missed")
	})
}

func TestAHandleShowsTheUsersScheduleAndZone(t *testing.T) {
	berlin := loadZone(t, "Europe/Berlin")
	withFleetAt(t, changesOf(berlin)[1].Add(-90*time.Minute), func(f *fleet) {
		p := f.program("a", gocron.WithLocation(berlin))
		next, err := p.Job("hourly", lockertest.EveryHour(), time.Minute, 0).NextRuns(3)
		f.Must(err)
		for i, want := range []string{"02:00:00 CEST", "02:00:00 CET", "03:00:00 CET"} {
			if got := next[i].Format("15:04:05 MST"); got != want {
				t.Errorf("run %d: got %s, want %s", i, got, want)
			}
		}

		plain, err := gocron.NewScheduler(gocron.WithLocation(berlin))
		f.Must(err)
		defer plain.Shutdown()
		for name, j := range nightJobs(berlin) {
			want, err := plain.NewJob(j.when, emptyTask())
			f.Must(err)
			got := p.Job("the "+name, j.when, time.Minute, 0).Schedule()
			if !reflect.DeepEqual(got, want.Schedule()) {
				t.Errorf("%s: got the schedule %v, want %v", name, got, want.Schedule())
			}
		}
	})
}

// A zonedCron is a custom cron that is due each hour, and returns its times in its own zone.
type zonedCron struct{ zone *time.Location }

func (zonedCron) IsValid(string, *time.Location, time.Time) error { return nil }

func (c zonedCron) Next(last time.Time) time.Time {
	return last.Truncate(time.Hour).Add(time.Hour).In(c.zone)
}

func TestAHandleKeepsTheZoneOfACustomCron(t *testing.T) {
	tokyo := loadZone(t, "Asia/Tokyo")
	withFleet(t, func(f *fleet) {
		job := f.program("a").add(crontab("own"), 0, gocron.WithCronImplementation(zonedCron{tokyo}))
		next, err := job.NextRun()
		f.Must(err)
		if next.Location() != tokyo {
			t.Errorf("got %v, want a time in %v", next, tokyo)
		}
	})
}

// No replica runs for 80 minutes from 01:50, in the night without a 02:30 and in the next one.
func TestACatchUpFollowsTheDaylightSavingPolicy(t *testing.T) {
	t.Parallel()
	berlin := loadZone(t, "Europe/Berlin")
	for day, want := range map[int]int{31: 0, 32: 1} {
		stopAt := time.Date(2024, time.March, day, 1, 50, 0, 0, berlin)
		night := func(f *fleet) {
			deploy := func() *program {
				p := f.program("web", gocron.WithLocation(berlin))
				for _, name := range []string{"nightly that skips", "daily that skips"} {
					j := nightJobs(berlin)[name]
					p.Job(name, j.when, time.Minute, 0, append(j.options, schedule.RepeatUnfinished(true))...)
				}
				return p
			}
			old := deploy()
			time.Sleep(time.Until(stopAt))
			old.Stop()
			time.Sleep(80 * time.Minute)
			deploy()
			time.Sleep(5 * time.Minute)
			for _, name := range []string{"nightly that skips", "daily that skips"} {
				if got := len(f.Record.Runs(name)); got != want {
					f.Errorf("%s, %v: got %d runs, want %d", name, stopAt, got, want)
				}
			}
		}
		t.Run(fmt.Sprint(day), func(t *testing.T) { withFleetAt(t, stopAt.Add(-time.Minute), night) })
	}
}
