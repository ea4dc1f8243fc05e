package spec

import (
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
)

func TestATimeMovedByAClockChangeDoesNotHideAnother(t *testing.T) {
	t.Parallel()
	zone := loadZone(t, "Europe/Berlin")
	day := time.Date(2021, 3, 28, 0, 0, 0, 0, zone)
	when := gocron.DailyJob(1, gocron.NewAtTimes(gocron.NewAtTime(2, 30, 0),
		gocron.NewAtTime(3, 0, 0)))
	got := timesAfterStart(t, when, zone, Bounds{DSTPolicy: runAfter}, day, day.Add(12*time.Hour))
	want := []time.Time{day.Add(2 * time.Hour), day.Add(150 * time.Minute)} // 03:00 and 03:30
	if !slices.EqualFunc(got, want, time.Time.Equal) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// In Nuuk the clocks go from 23:00 to midnight.
func TestATimeThatIsMovedToTheNextDayIsKnownToEveryReplica(t *testing.T) {
	t.Parallel()
	zone := loadZone(t, "America/Nuuk")
	_, change := time.Date(2025, 1, 1, 0, 0, 0, 0, zone).ZoneBounds()
	when := gocron.DailyJob(1, gocron.NewAtTimes(gocron.NewAtTime(23, 30, 0)))
	checkStartsAround(t, when, zone, Bounds{DSTPolicy: runAfter}, change)
}

// Replicas of older releases, and schedulers with a Locker, take their times from gocron.
func TestDailyWeeklyAndMonthlyTimesMatchGocron(t *testing.T) {
	t.Parallel()
	long.Test(t)
	times := gocron.NewAtTimes(gocron.NewAtTime(0, 30, 0), gocron.NewAtTime(2, 30, 0),
		gocron.NewAtTime(23, 0, 5))
	from := time.Date(2020, 10, 17, 23, 45, 0, 0, time.UTC)
	start, end := from.AddDate(0, 0, 3), from.AddDate(1, 6, 0)
	for _, name := range []string{"America/New_York", "Europe/Berlin", "America/Havana"} {
		zone := loadZone(t, name)
		for _, define := range []func(uint) gocron.JobDefinition{
			func(n uint) gocron.JobDefinition { return gocron.DailyJob(n, times) },
			func(n uint) gocron.JobDefinition {
				return gocron.WeeklyJob(n, gocron.NewWeekdays(time.Sunday, time.Friday), times)
			},
			func(n uint) gocron.JobDefinition {
				return gocron.MonthlyJob(n, gocron.NewDaysOfTheMonth(14, 31, -4, -30), times)
			},
		} {
			for n, policy := range []gocron.DaylightSavingsTimePolicy{gocron.DaylightSavingsTimeDefault,
				gocron.DaylightSavingsTimeSkip, runAfter} {
				bounds := Bounds{DSTPolicy: policy, StartAt: from}
				first := gocronTimes(t, define(1), zone, policy, from, from.AddDate(0, 2, 0))[0]
				for _, stride := range []uint{1, uint(n) + 2} {
					want := gocronTimes(t, define(stride), zone, policy, start, end,
						gocron.WithStartAt(gocron.WithStartDateTimePast(first)))
					got := timesAfterStart(t, define(stride), zone, bounds, start, end)
					if len(want) == 0 || !slices.EqualFunc(got, want, time.Time.Equal) {
						t.Errorf("%T every %d in %s, policy %d: got %d times, which differ from gocron's %d",
							define(1), stride, name, policy, len(got), len(want))
					}
				}
			}
		}
	}
}

func TestAnIntervalOfTooManyDaysHasOneTick(t *testing.T) {
	t.Parallel()
	from := time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)
	got := timesAfterStart(t, gocron.DailyJob(math.MaxUint, noon()), time.UTC,
		Bounds{StartAt: from}, from, gocronx.Never)
	if len(got) != 1 || !got[0].Equal(from.Add(12*time.Hour)) {
		t.Errorf("got %v, want only %v", got, from.Add(12*time.Hour))
	}
}

func TestAScheduleWithoutTimesOrDaysIsRejected(t *testing.T) {
	t.Parallel()
	for _, when := range []gocron.JobDefinition{
		gocron.DailyJob(1, func() []gocron.AtTime { return nil }),
		gocron.WeeklyJob(1, func() []time.Weekday { return nil }, noon()),
		gocron.WeeklyJob(1, gocron.NewWeekdays(-1), noon()),
	} {
		if _, err := New(when, time.UTC, time.Now(), Bounds{}); !errors.Is(err, redlock.ErrInvalid) {
			t.Errorf("%T: got %v", when, err)
		}
	}
}

// Beirut, Santiago and Havana skip midnight when daylight saving time starts.
func TestADailyJobRunsEveryDayInZonesThatSkipMidnight(t *testing.T) {
	t.Parallel()
	now := time.Date(2021, 1, 10, 23, 30, 0, 0, time.UTC)
	for _, name := range []string{"UTC", "Europe/Berlin", "Asia/Beirut", "America/Santiago",
		"America/Havana"} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, when := range []gocron.JobDefinition{
			gocron.DailyJob(1, noon()), gocron.CronJob("0 12 * * *", false),
		} {
			s, err := New(when, zone, now, Bounds{})
			if err != nil {
				t.Fatal(err)
			}
			days := len(gocronx.Split(s.NextTimes(now, 365), now).All)
			if days != 365 {
				t.Errorf("%T in %s: got runs on %d days of a year, want 365", s.Schedule, name, days)
			}
		}
	}
}
