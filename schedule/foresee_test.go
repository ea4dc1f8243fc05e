package schedule

import (
	"slices"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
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
		var plans []plan
		unused := make(map[int]plan)
		for _, o := range []jobOptions{{}, {startAt: moment.Add(3 * time.Hour)},
			{stopAt: moment.Add(30 * time.Hour)}, {policy: gocron.DaylightSavingsTimeRunAfterTransition}} {
			for _, s := range schedules {
				p, err := newPlan(define(s, 1), zone, moment, o)
				if err != nil {
					t.Fatal(err)
				}
				unused[len(plans)], plans = p, append(plans, p)
			}
		}
		got, want := make([][]time.Time, len(plans)), make([][]time.Time, len(plans))
		into := func(lists [][]time.Time) func(int, lister) {
			return func(i int, next lister) {
				listed, _ := next(40)
				lists[i] = lookAt(listed, moment).all
			}
		}
		foresee(plans, zone, moment, into(got))
		askGocron(unused, zone, moment, into(want))
		for i, p := range plans {
			if len(want[i]) == 0 || !slices.EqualFunc(got[i], want[i], time.Time.Equal) {
				t.Errorf("%v in %v with %+v: got %v, want %v", p.shown, zone, p.asked, got[i], want[i])
			}
		}
	}
}

// askGocron is foresee by a scheduler that is thrown away afterwards.
func askGocron(
	plans map[int]plan, location *time.Location, moment time.Time, look func(i int, next lister),
) {
	_ = withScratch(location, moment, func(s gocron.Scheduler) error {
		jobs := make(map[int]gocron.Job)
		for i, p := range plans {
			policy := gocron.WithDaylightSavingsTimePolicy(p.asked.policy)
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
