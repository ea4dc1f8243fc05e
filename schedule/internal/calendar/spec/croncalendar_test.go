package spec

import (
	"archive/zip"
	"errors"
	"fmt"
	"go/build"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/missing"
	"github.com/quorumlock/quorumlock/internal/testing/testzone"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
)

const runAfter = gocron.DaylightSavingsTimeRunAfterTransition

func loadZone(t *testing.T, name string) *time.Location {
	t.Helper()
	zone, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return zone
}

// timesAfterStart returns the scheduled times before end of a replica that starts at start.
func timesAfterStart(
	t *testing.T, when gocron.JobDefinition, zone *time.Location, bounds Bounds, start, end time.Time,
) []time.Time {
	t.Helper()
	s, err := New(when, zone, start, bounds)
	if err != nil {
		t.Fatal(err)
	}
	when, options := s.GocronJob()
	return gocronTimes(t, when, zone, bounds.DSTPolicy, start, end, options...)
}

// gocronTimes returns the times before end at which a gocron scheduler would run a job.
func gocronTimes(
	t *testing.T, when gocron.JobDefinition, zone *time.Location,
	policy gocron.DaylightSavingsTimePolicy, start, end time.Time, options ...gocron.JobOption,
) (times []time.Time) {
	t.Helper()
	askGocron(t, when, zone, policy, start, options, func(list gocronx.Lister) {
		found, _ := gocronx.FindDue(list, end)
		times = between(found.All, start, end)
	})
	return times
}

func between(times []time.Time, start, end time.Time) []time.Time {
	return slices.DeleteFunc(slices.Clone(times), func(at time.Time) bool {
		return !at.After(start) || !at.Before(end)
	})
}

func TestCrontabsOnTheDayOfAClockChange(t *testing.T) {
	t.Parallel()
	const skip = gocron.DaylightSavingsTimeSkip
	for _, c := range []struct {
		zone, day, crontab string
		policy             gocron.DaylightSavingsTimePolicy
		want               []string // local times
	}{
		{"Europe/Berlin", "2021-03-28", "30 2 * * *", runAfter, []string{"03:30+02"}},
		{"America/New_York", "2021-03-14", "0 2 * * *", 0, []string{"03:00-04"}},
		{"America/New_York", "2021-03-14", "0 2,3 * * SUN#2", 0, []string{"03:00-04"}},
		{"America/Santiago", "2025-09-07", "@daily", 0, []string{"01:00-03"}},
		{"Europe/Berlin", "2021-03-28", "30 2 * * *", skip, nil},
		{"Europe/Berlin", "2021-03-28", "30 2 1 * *", runAfter, nil},
		{"Europe/Berlin", "2021-03-28", "30 2 28 3 *", runAfter, []string{"03:30+02"}},
		{"Europe/Berlin", "2021-03-28", "30 2,14 * * *", runAfter, []string{"03:30+02", "14:30+02"}},
		{"Europe/Berlin", "2021-03-28", "15,45 2 * * *", runAfter, []string{"03:15+02", "03:45+02"}},
		{"Europe/Berlin", "2021-03-28", "30 1-3 * * *", runAfter, []string{"01:30+01", "03:30+02"}},
		{"UTC", "2021-03-28", "TZ=Europe/Berlin 30 2 * * *", runAfter, []string{"01:30+00"}},
		{"America/Havana", "2025-03-09", "@daily", runAfter, []string{"01:00-04"}},
		{"Australia/Lord_Howe", "2026-10-04", "0 12 * * *", skip, []string{"12:00+11"}},
		{"Europe/Berlin", "2026-10-25", "30 2 * * *", runAfter, []string{"02:30+02"}},
		{"Europe/Berlin", "2026-10-25", "0,30 2 * * *", skip,
			[]string{"02:00+02", "02:30+02", "02:00+01", "02:30+01"}},
		{"Europe/Berlin", "2026-10-25", "TZ=UTC 0 0,1 * * *", skip, []string{"02:00+02", "02:00+01"}},
		{"UTC", "2026-10-25", "TZ=Europe/Berlin 30 2 * * *", skip, []string{"00:30+00"}},
		{"UTC", "2026-10-25", "TZ=Europe/Berlin 30 2,3 * * *", skip, []string{"00:30+00", "02:30+00"}},
	} {
		zone := loadZone(t, c.zone)
		day, err := time.ParseInLocation(time.DateOnly, c.day, zone)
		if err != nil {
			t.Fatal(err)
		}
		for _, startAt := range []time.Time{{}, day.Add(-time.Minute)} {
			var got []string
			for _, at := range timesAfterStart(t, gocron.CronJob(c.crontab, false), zone,
				Bounds{DSTPolicy: c.policy, StartAt: startAt}, day.Add(-time.Hour), day.Add(20*time.Hour)) {
				got = append(got, at.In(zone).Format("15:04-07"))
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%+v, WithStartAt(%v): got %v", c, startAt, got)
			}
		}
	}
}

// time.Time.ZoneBounds is a day short at the end of a leap year, in a zone that follows a rule.
func TestACrontabRunsOnTheLastDayOfALeapYear(t *testing.T) {
	t.Parallel()
	day := time.Date(2040, 12, 31, 0, 0, 0, 0, testzone.Berlin)
	want := []time.Time{day.Add(12 * time.Hour)}
	for _, startAt := range []time.Time{{}, day.Add(-time.Minute)} {
		got := timesAfterStart(t, gocron.CronJob("0 12 * * *", false), testzone.Berlin,
			Bounds{StartAt: startAt}, day.Add(-time.Hour), day.Add(20*time.Hour))
		if !slices.EqualFunc(got, want, time.Time.Equal) {
			t.Errorf("WithStartAt(%v): got %v, want %v", startAt, got, want)
		}
	}
}

func TestScheduledTimesDoNotDependOnWhenAReplicaStarted(t *testing.T) {
	t.Parallel()
	times := gocron.NewAtTimes(gocron.NewAtTime(0, 30, 0), gocron.NewAtTime(1, 30, 0),
		gocron.NewAtTime(2, 30, 0))
	schedules := []gocron.JobDefinition{
		gocron.CronJob("30 0 * * *", false), gocron.CronJob("30 1 * * *", false),
		gocron.CronJob("30 2 * * *", false), gocron.CronJob("30 * * * *", false),
		gocron.DailyJob(1, times), gocron.WeeklyJob(1, gocron.NewWeekdays(time.Sunday), times),
		gocron.MonthlyJob(1, gocron.NewDaysOfTheMonth(1, 14, 25, -4), times),
	}
	for _, name := range []string{"America/New_York", "Europe/Berlin", "America/Havana"} {
		zone := loadZone(t, name)
		for _, before := range []int{1, 4} { // months before the change: autumn and spring
			_, change := time.Date(2020, time.Month(8+before), 1, 0, 0, 0, 0, zone).ZoneBounds()
			for _, when := range schedules {
				for _, bounds := range []Bounds{{}, {DSTPolicy: runAfter},
					{DSTPolicy: gocron.DaylightSavingsTimeSkip, StartAt: change.Add(-time.Hour)},
					{DSTPolicy: runAfter, StartAt: change.Add(-time.Hour)}} {
					checkStartsAround(t, when, zone, bounds, change)
				}
			}
		}
	}
}

// checkStartsAround compares replicas that start around a clock change, and their lists of past
// ticks, with a replica that started days before.
func checkStartsAround(
	t *testing.T, when gocron.JobDefinition, zone *time.Location, bounds Bounds, change time.Time,
) {
	t.Helper()
	end := change.Add(30 * time.Hour)
	all := timesAfterStart(t, when, zone, bounds, change.Add(-72*time.Hour), end)
	for _, minutes := range []time.Duration{-100, -10, 10, 40} {
		start := change.Add(minutes * time.Minute)
		want := between(all, start, end)
		got := timesAfterStart(t, when, zone, bounds, start, end)
		if !slices.EqualFunc(got, want, time.Time.Equal) {
			t.Errorf("%v, %+v, started at %v: got %v, want %v", when, bounds, start, got, want)
		}
		s, err := New(when, zone, end, bounds)
		if err != nil {
			t.Fatal(err)
		}
		list := s.PastTimes(start, end)
		if got := between(list.all, start, end); !slices.EqualFunc(got, want, time.Time.Equal) {
			t.Errorf("%v, %+v, past ticks after %v: got %v, want %v", when, bounds, start, got, want)
		}
	}
}

// Under NewScheduler, replicas of older releases take their times from gocron. The calendar keeps
// all of these times, and adds those that gocron loses at a clock change. So does a Spec that is
// rebuilt from gocron's schedule, as that of NewScheduler is.
func TestCrontabTimesMatchALongRunningGocron(t *testing.T) {
	t.Parallel()
	long.Test(t)
	start := time.Date(2020, 10, 20, 12, 0, 0, 0, time.UTC)
	end := start.AddDate(0, 6, 0)
	for _, name := range []string{"UTC", "America/New_York", "Europe/Berlin", "Australia/Sydney"} {
		zone := loadZone(t, name)
		for _, text := range []string{"30 * * * *", "*/30 1,2 * * *", "30 2 * * *", "@weekly",
			"0 3 1,15 * MON", "0 2 * * SUN", "TZ=America/New_York 30 2 * * *"} {
			when := gocron.CronJob(text, false)
			want := gocronTimes(t, when, zone, gocron.DaylightSavingsTimeDefault, start, end)
			ours := timesAfterStart(t, when, zone, Bounds{}, start, end)
			for _, at := range want {
				_, kept := slices.BinarySearchFunc(ours, at, time.Time.Compare)
				if !kept || len(ours) > len(want)+2 {
					t.Fatalf("%q in %s: got %d times for gocron's %d; has %v: %v", text, name, len(ours),
						len(want), at, kept)
				}
			}
			bound := Spec{Schedule: gocron.CronJobSchedule{Crontab: text}, Location: zone}
			got := bound.NextTimes(start, len(ours))
			if len(want) == 0 || !slices.EqualFunc(got, ours, time.Time.Equal) {
				t.Errorf("%q in %s: got %d times, which differ from the Scheduler's %d", text, name,
					len(got), len(ours))
			}
		}
	}
}

func TestHourlyCrontabRunsEveryHour(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"America/New_York", "America/Santiago", "Antarctica/Troll"} {
		zone := loadZone(t, name)
		for _, month := range []time.Month{time.February, time.July} {
			_, change := time.Date(2021, month, 1, 0, 0, 0, 0, zone).ZoneBounds()
			got := timesAfterStart(t, gocron.CronJob("30 * * * *", false), zone, Bounds{},
				change.Add(-3*time.Hour), change.Add(3*time.Hour))
			if len(got) != 6 {
				t.Errorf("the six hours around %v: got %v", change, got)
			}
		}
	}
}

func TestDailyCrontabHasOneTickForEachDayInEveryZone(t *testing.T) {
	t.Parallel()
	long.Test(t)
	database, err := zip.OpenReader(filepath.Join(build.Default.GOROOT, "lib/time/zoneinfo.zip"))
	if err != nil {
		missing.Skip(t, "no list of zones: "+err.Error())
	}
	defer database.Close()
	for _, file := range database.File {
		zone := loadZone(t, file.Name)
		start := time.Date(2025, 1, 1, 0, 0, 0, -1, zone)
		for minute := 0; minute < 24*60; minute += 30 {
			text := fmt.Sprintf("%d %d * * *", minute%60, minute/60)
			s, err := New(gocron.CronJob(text, false), zone, start, Bounds{})
			if err != nil {
				t.Fatal(err)
			}
			want := time.Date(2025, 1, 1, 0, minute, 0, 0, time.UTC)
			for _, at := range s.NextTimes(start, 366) {
				// A skipped time is later by the size of the change.
				if late := wallClock(at).Sub(want); late != 0 &&
					late != utcOffset(at)-utcOffset(at.Add(-late.Abs())) {
					t.Fatalf("%q in %s: got %v for %v", text, zone, at, want)
				}
				want = want.Add(oneDay)
			}
		}
	}
	t.Logf("%d zones", len(database.File))
}

func TestCrontabThatThePolicyAlwaysSkipsIsRejected(t *testing.T) {
	t.Parallel()
	_, err := New(gocron.CronJob("30 2 * MAR SUNL", false), testzone.Berlin, dialectNow,
		Bounds{DSTPolicy: gocron.DaylightSavingsTimeSkip})
	if !errors.Is(err, gocron.ErrCronJobInvalid) {
		t.Errorf("got %v, want %v", err, gocron.ErrCronJobInvalid)
	}
}
