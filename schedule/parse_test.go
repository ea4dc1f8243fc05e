package schedule

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
)

func TestAStoredRowRunsWithWhatAddAndCheckRefuse(t *testing.T) {
	t.Parallel()
	for remedy, j := range map[string]Job{
		"@every 90s": {When: gocron.CronJob("*/90 * * * * *", true)},
		"the unit":   {When: gocron.DurationJob(time.Minute), Options: []JobOption{WithRetry(3, 5)}},
		"short labels": {When: gocron.DurationJob(time.Minute),
			Options: []JobOption{WithTags(strings.Repeat("x", 1<<20))}},
	} {
		t.Run(remedy, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				d := newDatabase(f)
				r := f.replica("form", 0)
				defer r.stop()
				j.Name = "job"
				j.Run = r.recordingRun(0)
				_, addErr := r.Add(j.Name, j.When, j.Run, j.Options...)
				_, checkErr := r.Check(j, 0)
				for _, err := range []error{addErr, checkErr} {
					if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), remedy) {
						f.Errorf("got %v, want ErrInvalid with %q", err, remedy)
					}
				}
				d.put(j)
				d.start()
				time.Sleep(90 * time.Second)
				if len(f.record.Runs("job")) == 0 {
					f.Error("the row did not run")
				}
			})
		})
	}
}

func TestAddRefusesALongCrontab(t *testing.T) {
	withFleet(t, func(f *fleet) {
		r := f.replica("a", 0)
		defer r.stop()
		_, err := r.Add("job", gocron.CronJob(strings.Repeat("1,", 2500)+"1 * * * *", false),
			r.recordingRun(0))
		if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), "the limit is 4096") {
			f.Errorf("got %v, want ErrInvalid with the limit", err)
		}
	})
}
