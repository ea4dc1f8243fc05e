package spec

import (
	"slices"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
)

func TestForeseenInstantsAreThoseThatGocronLists(t *testing.T) {
	t.Parallel()
	newYork, err := time.LoadLocation("America/New_York")
	if err != nil {
		t.Fatal(err)
	}
	moment := time.Date(2026, 10, 31, 20, 30, 0, 0, time.UTC) // before the clocks go back there
	schedules := []gocron.JobSchedule{
		gocron.CronJobSchedule{Crontab: "30 * * * *"},
		gocron.CronJobSchedule{Crontab: "30 1 * * *"},
		gocron.CronJobSchedule{Crontab: "TZ=America/New_York 30 1 * * *"},
		gocron.DurationJobSchedule{Duration: time.Hour},
		gocron.OneTimeJobSchedule{StartAt: []time.Time{moment.Add(time.Hour), moment.Add(9 * time.Hour)}},
	}
	for _, zone := range []*time.Location{time.UTC, time.FixedZone("CET", 5*3600+900), newYork} {
		var plans []Spec
		unused := make(map[int]Spec)
		for _, o := range []Bounds{{}, {StartAt: moment.Add(3 * time.Hour)},
			{StopAt: moment.Add(30 * time.Hour)}, {DSTPolicy: gocron.DaylightSavingsTimeRunAfterTransition}} {
			for _, s := range schedules {
				p, err := New(define(s, 1), zone, moment, o)
				if err != nil {
					t.Fatal(err)
				}
				unused[len(plans)], plans = p, append(plans, p)
			}
		}
		got, want := make([][]time.Time, len(plans)), make([][]time.Time, len(plans))
		into := func(lists [][]time.Time) func(int, gocronx.Lister) {
			return func(i int, next gocronx.Lister) {
				listed, _ := next(40)
				lists[i] = gocronx.Split(listed, moment).All
			}
		}
		for i, p := range plans {
			got[i] = gocronx.Split(p.NextTimes(moment, 40), moment).All
		}
		askGocron(unused, zone, moment, into(want))
		for i, p := range plans {
			if len(want[i]) == 0 || !slices.EqualFunc(got[i], want[i], time.Time.Equal) {
				t.Errorf("%v in %v with %+v: got %v, want %v", p.Schedule, zone, p.Bounds, got[i], want[i])
			}
		}
	}
}

// askGocron is foresee by a scheduler that is thrown away afterwards.
func askGocron(
	plans map[int]Spec, location *time.Location, moment time.Time, look func(i int, next gocronx.Lister),
) {
	_ = gocronx.WithScratchScheduler(location, moment, func(s gocron.Scheduler) error {
		jobs := make(map[int]gocron.Job)
		for i, p := range plans {
			policy := gocron.WithDaylightSavingsTimePolicy(p.Bounds.DSTPolicy)
			jobs[i], _ = s.NewJob(p.definition, gocron.NewTask(func() {}),
				append([]gocron.JobOption{policy}, p.options...)...)
		}
		s.Start()
		for i, j := range jobs {
			if j != nil {
				look(i, j.NextRuns)
			}
		}
		return nil
	})
}

func TestAGridThatStartsAfter2262HasNoTimes(t *testing.T) {
	t.Parallel()
	for _, year := range []int{2263, 9999} {
		far := time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)
		if at := (grid{interval: time.Second, from: far}).after(time.Now()); !at.Equal(gocronx.Never) {
			t.Fatalf("from %v on: %v comes next, want none", far, at)
		}
	}
}

func noon() gocron.AtTimes { return gocron.NewAtTimes(gocron.NewAtTime(12, 0, 0)) }
