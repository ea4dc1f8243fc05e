package schedule

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// It is over before the lookout first reads the jobs, so Lock has to notice the Update by itself.
func TestTheFirstTickAfterAnUpdateGoesByTheNewSchedule(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const interval = firstPassDelay / 2
		f := newFleet(t, 3)
		var runs atomic.Int64
		f.untilMinute(1)
		for _, name := range names(2) { // their first instants differ, and lie in one interval
			p := f.bound(f.client(name, 0), everyHour())
			defer p.stop()
			if _, err := p.Update(p.Jobs()[0].ID(), gocron.DurationJob(interval),
				gocron.NewTask(func() { runs.Add(1) }), gocron.WithName("job")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(interval / 3)
		}
		time.Sleep(interval)
		if got := runs.Load(); got != 1 {
			t.Errorf("%d runs, want 1", got)
		}
	})
}

func TestABoundLockerTellsTheTicksOfAListOfInstants(t *testing.T) {
	t.Parallel()
	once := func(minutes ...time.Duration) func(time.Time) gocron.JobDefinition {
		return func(began time.Time) gocron.JobDefinition {
			var all []time.Time
			for _, m := range minutes {
				all = append(all, began.Truncate(time.Minute).Add(m*time.Minute+time.Microsecond))
			}
			return gocron.OneTimeJob(gocron.OneTimeJobStartDateTimes(all...))
		}
	}
	for name, when := range map[string]func(time.Time) gocron.JobDefinition{
		"all of a one-time job": once(3, 4),
		"its last ones":         once(2, 3, 4),
		"some in its middle":    once(2, 3, 4, 5, 6, 30, 40),
		"more times of day than the nodes keep in words": func(time.Time) gocron.JobDefinition {
			var more []gocron.AtTime
			for minute := range uint(40) {
				more = append(more, gocron.NewAtTime(0, 3+minute, 0))
			}
			return gocron.DailyJob(1, gocron.NewAtTimes(gocron.NewAtTime(0, 2, 0), more...))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t, 3)
				c := f.client("a", 0)
				defer f.bound(c, when(f.began)).stop()
				f.cutBetween(2.5, 4.75, c)
				f.untilMinute(7.5)
				if told := strings.Join(f.told(), ", "); f.countTold() != 2 || strings.Contains(told, "lost") {
					t.Errorf("told: %s; want 2 missed ticks", told)
				}
			})
		})
	}
}
