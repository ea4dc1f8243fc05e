package spec

import (
	"slices"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
)

// timesUntil returns a schedule's times from after to now, and the first time after now.
func timesUntil(
	t *testing.T, when gocron.JobDefinition, zone *time.Location, after, now time.Time,
) ([]time.Time, time.Time) {
	t.Helper()
	s, err := New(when, zone, after, Bounds{})
	if err != nil {
		t.Fatal(err)
	}
	all := s.PastTimes(after, now)
	if !all.Covers(after, now) {
		t.Errorf("after %v: the next time is not listed", after)
	}
	i := 0
	for i < len(all.all) && !all.all[i].After(now) {
		i++
	}
	return all.all[:i], all.all[i]
}

// Any window in the night of a clock change has the same times as the list for the whole week.
func TestPastTimesAreTheSameInAnyWindow(t *testing.T) {
	t.Parallel()
	long.Test(t)
	zone, err := time.LoadLocation("America/New_York")
	if err != nil {
		t.Fatal(err)
	}
	for _, night := range []time.Time{
		time.Date(2026, 3, 8, 5, 0, 0, 0, time.UTC), time.Date(2026, 11, 1, 4, 0, 0, 0, time.UTC),
	} {
		for name, when := range map[string]func() gocron.JobDefinition{
			"30 * * * *": func() gocron.JobDefinition { return gocron.CronJob("30 * * * *", false) },
			"30 1 * * *": func() gocron.JobDefinition { return gocron.CronJob("30 1 * * *", false) },
			"30 2 * * *": func() gocron.JobDefinition { return gocron.CronJob("30 2 * * *", false) },
			"daily": func() gocron.JobDefinition {
				return gocron.DailyJob(1, gocron.NewAtTimes(gocron.NewAtTime(1, 30, 0)))
			},
			"every 20 minutes": func() gocron.JobDefinition { return gocron.DurationJob(20 * time.Minute) },
		} {
			week, _ := timesUntil(t, when(), zone, night.AddDate(0, 0, -4), night.AddDate(0, 0, 1))
			if len(week) < 4 {
				t.Fatalf("%s: only %d times in five days", name, len(week))
			}
			for now := night; now.Before(night.Add(6 * time.Hour)); now = now.Add(23 * time.Minute) {
				after := now.Add(-firstWindow * windowGrowth) // where the second window starts
				want := slices.DeleteFunc(slices.Clone(week), func(at time.Time) bool {
					return !at.After(after) || at.After(now)
				})
				got, _ := timesUntil(t, when(), zone, after, now)
				if !slices.EqualFunc(got, want, time.Time.Equal) {
					t.Fatalf("%s, after %v: got %v, want %v", name, after, got, want)
				}
			}
		}
	}
}

func TestPastTimesKeepTheNewestIfThereAreTooMany(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 6, 1, 12, 0, 0, 500, time.UTC)
	got, next := timesUntil(t, gocron.DurationJob(time.Second), time.UTC, now.AddDate(0, 0, -7), now)
	if n := len(got); n < 600 || n > gocronx.MaxTimes || !got[n-1].Equal(now.Truncate(time.Second)) {
		t.Errorf("got %d times, want at least the newest 600, and not all of them", n)
	}
	if want := now.Truncate(time.Second).Add(time.Second); !next.Equal(want) {
		t.Errorf("next: got %v, want %v", next, want)
	}
}

func TestPastTimesOfAYearlyJob(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)
	got, next := timesUntil(t, gocron.CronJob("0 3 1 1 *", false), time.UTC, now.AddDate(-3, 0, 0),
		now)
	if len(got) != 3 || got[0].Year() != 2024 || next.Year() != 2027 {
		t.Errorf("got %v and %v, want those of 2024 to 2026, and 2027", got, next)
	}
}

// The first, short windows start after the schedule has ended, so they find no times.
func TestPastTimesIncludeTheLastTimeBeforeStopAt(t *testing.T) {
	t.Parallel()
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	for _, zone := range []*time.Location{time.UTC, berlin} {
		last := time.Date(2026, 6, 1, 12, 0, 0, 0, zone) // a Monday
		for _, when := range []gocron.JobDefinition{
			gocron.CronJob("0 12 * * *", false), gocron.DailyJob(1, noon()),
			gocron.WeeklyJob(1, gocron.NewWeekdays(time.Monday), noon()),
			gocron.MonthlyJob(1, gocron.NewDaysOfTheMonth(1), noon()),
		} {
			after := last.Add(-time.Hour)
			s, err := New(when, zone, after, Bounds{StopAt: last.Add(12 * time.Hour)})
			if err != nil {
				t.Fatal(err)
			}
			for _, later := range []time.Duration{time.Minute, time.Hour, 5 * time.Hour, 20 * time.Hour} {
				got := s.PastTimes(after, last.Add(later))
				if len(got.all) != 1 || !got.all[0].Equal(last) {
					t.Errorf("%T in %v, %v later: got %v, want %v", s.Schedule, zone, later, got.all, last)
				}
			}
		}
	}
}
