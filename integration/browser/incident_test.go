package browser

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
)

// dailyAt returns a schedule with one tick a day, at the time of day of at.
func dailyAt(at time.Time) gocron.JobDefinition {
	return gocron.CronJob(at.UTC().Format("5 4 15 * * *"), true)
}

func TestAnOutageOfTheSourceIsOneIncidentWithOneRerun(t *testing.T) {
	b := openTab(t)
	var runs [6]atomic.Int64
	due := sync.OnceValue(func() time.Time { return time.Now().Add(5 * time.Second) })
	source := func(context.Context, ...string) ([]schedule.Job, error) {
		if late := time.Since(due()); late > -2*time.Second && late < 5*time.Second {
			return nil, errors.New("connection refused")
		}
		rows := []schedule.Job{{Name: "report-x", Options: []schedule.JobOption{
			schedule.WithTags("hooli"), schedule.WithRowError(errors.New("unknown time zone Berlim"))}}}
		for i := range runs {
			rows = append(rows, schedule.Job{Name: fmt.Sprint("report-", i), When: dailyAt(due()),
				Options: []schedule.JobOption{schedule.WithGrace(4 * time.Second)},
				Run: func(context.Context, schedule.Tick) error {
					if runs[i].Add(1); i == 3 {
						return errors.New("the mailbox is full")
					}
					return nil
				}})
		}
		return rows, nil
	}
	v := startService(t, schedule.WithSource(source, time.Second))
	b.open(v.url + "?q=hooli")
	b.awaitText("unknown time zone Berlim")
	b.awaitText("Only invalid rows match")
	b.screenshot("search-invalid")

	b.open(v.url)
	b.awaitText("6 jobs missed 6 ticks")
	b.awaitText("The source of jobs could not be read.")
	b.awaitNoText("has been failing")
	b.screenshot("incident")
	b.click("See the ticks")
	b.click("Rerun 6 ticks")
	b.awaitText("Rerun 6 ticks?")
	b.click("Rerun them")
	b.awaitText("Reruns: 1 failed, 5 succeeded")
	b.awaitText("the mailbox is full")
	b.screenshot("incident-result")
	for i := range runs {
		if n := runs[i].Load(); n != 1 {
			t.Errorf("report-%d ran %d times, want once", i, n)
		}
	}
}
