package otelquorumlock_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
)

func TestOwedTicksAreReportedUntilTheyCommit(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		store, first := checkpointtest.New(), time.Now().Add(30*time.Second)
		s, err := schedule.New(f.client(), schedule.WithCheckpoints(store),
			schedule.WithObserver(f.telemetry.Ticks()))
		f.must(err)
		defer func() { f.must(s.Shutdown(f.Context())) }()
		_, err = s.Add("bill", gocron.DurationJob(time.Minute), f.telemetry.Run(takes(0, nil)),
			schedule.WithExactlyOnce())
		f.must(err)
		_, err = f.telemetry.WatchJobs(s)
		f.must(err)
		store.Fail(errors.New("down"))
		s.Start()
		synctest.Sleep(2 * time.Minute)
		f.want(series{"job.owed.ticks{job.name=bill}": 2,
			"job.owed.time{job.name=bill}":                      float64(first.Unix()),
			"job.owed.error{error.type=database,job.name=bill}": 1})
		store.Fail(nil)
		synctest.Sleep(time.Minute)
		f.wantNo("job.owed")
		f.span("claim bill")
	})
}
