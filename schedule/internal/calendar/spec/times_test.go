package spec

import (
	"slices"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
)

func TestNextTimesMatchWhatGocronLists(t *testing.T) {
	t.Parallel()
	newYork := loadZone(t, "America/New_York")
	now := time.Date(2026, 10, 31, 20, 30, 0, 0, time.UTC) // before the clocks go back in New York
	schedules := []gocron.JobSchedule{
		gocron.CronJobSchedule{Crontab: "30 * * * *"},
		gocron.CronJobSchedule{Crontab: "30 1 * * *"},
		gocron.CronJobSchedule{Crontab: "TZ=America/New_York 30 * * * *"},
		gocron.DurationJobSchedule{Duration: time.Hour},
		gocron.OneTimeJobSchedule{StartAt: []time.Time{now.Add(time.Hour), now.Add(9 * time.Hour)}},
	}
	for _, zone := range []*time.Location{time.UTC, time.FixedZone("CET", 5*3600+900), newYork} {
		for _, bounds := range []Bounds{{}, {StartAt: now.Add(3 * time.Hour)},
			{StopAt: now.Add(30 * time.Hour)}, {DSTPolicy: runAfter}} {
			for _, schedule := range schedules {
				s, err := New(definitionOf(schedule, 1), zone, now, bounds)
				if err != nil {
					t.Fatal(err)
				}
				var want []time.Time
				when, options := s.GocronJob()
				askGocron(t, when, zone, bounds.DSTPolicy, now, options, func(list gocronx.Lister) {
					listed, _ := list(40)
					want = gocronx.Split(listed, now).All
				})
				for _, s := range []Spec{s, {Schedule: s.Schedule, Location: zone, Bounds: bounds}} {
					got := gocronx.Split(s.NextTimes(now, 40), now).All
					if len(want) == 0 || !slices.EqualFunc(got, want, time.Time.Equal) {
						t.Errorf("%v in %v with %+v: got %v, want %v", schedule, zone, bounds, got, want)
					}
				}
			}
		}
	}
}

func TestAOneTimeJobListsTimesThatPassedBeforeNew(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)
	want := []time.Time{now.Add(-time.Hour), now.Add(time.Hour)}
	when := gocron.OneTimeJob(gocron.OneTimeJobStartDateTimes(want[1], want[0]))
	s, err := New(when, time.UTC, now, Bounds{})
	if err != nil {
		t.Fatal(err)
	}
	got := s.PastTimes(now.AddDate(0, 0, -1), now).All()
	if !slices.EqualFunc(got, want, time.Time.Equal) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAGridThatStartsAfter2262HasNoTimes(t *testing.T) {
	t.Parallel()
	for _, year := range []int{2263, 9999} {
		far := time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)
		if at := (grid{interval: time.Second, from: far}).after(time.Now()); !at.Equal(gocronx.Never) {
			t.Fatalf("starting at %v: got next time %v, want none", far, at)
		}
	}
}

// askGocron adds a job to a temporary gocron scheduler that starts at now, and passes the job's
// NextRuns to read.
func askGocron(
	t *testing.T, when gocron.JobDefinition, zone *time.Location,
	policy gocron.DaylightSavingsTimePolicy, now time.Time, options []gocron.JobOption,
	read func(gocronx.Lister),
) {
	t.Helper()
	options = append([]gocron.JobOption{gocron.WithDaylightSavingsTimePolicy(policy)}, options...)
	err := gocronx.WithScratchScheduler(zone, now, func(s gocron.Scheduler) error {
		job, err := s.NewJob(when, gocron.NewTask(func() {}), options...)
		if err == nil {
			s.Start()
			read(job.NextRuns)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func noon() gocron.AtTimes { return gocron.NewAtTimes(gocron.NewAtTime(12, 0, 0)) }

func TestLongestIntervalDoesNotDependOnThePresent(t *testing.T) {
	t.Parallel()
	for crontab, want := range map[string]time.Duration{
		"* 9 * * *": time.Hour, "* * * 1-11 *": time.Hour, "0-50 * * * *": 10 * time.Minute,
		"*/20 * * ? * *": 20 * time.Second, "TZ=Asia/Tokyo */7 * * * *": 7 * time.Minute,
		"@every 90s": 90 * time.Second, "@every 2h": time.Hour, "@hourly": time.Hour,
	} {
		now := time.Date(2026, 3, 2, 9, 5, 0, 0, time.UTC)
		s, err := New(gocron.CronJob(crontab, true), time.UTC, now, Bounds{Offset: time.Second})
		if got := s.LongestInterval(time.Hour); got != want || err != nil {
			t.Errorf("%s: got %v, %v; want %v", crontab, got, err, want)
		}
	}
}
