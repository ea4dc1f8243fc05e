package otelquorumlock_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
)

func TestLaterOneTimeJobsShareAName(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		ticks := f.telemetry.Ticks()
		for n := range 101 {
			e := schedule.TickEvent{Tick: schedule.Tick{Job: fmt.Sprint("order-", n)}, OneTime: true}
			ticks.Started(e)
			ticks.Ended(e)
		}
		ticks.Missed(schedule.TickEvent{Tick: schedule.Tick{Job: "order-0"}, OneTime: true})
		s := f.replica(takes(0, nil))
		for _, name := range []string{"reminder", "paused reminder"} {
			at := gocron.OneTimeJobStartDateTime(time.Now().Add(20 * time.Second))
			_, err := s.Add(name, gocron.OneTimeJob(at), takes(0, nil))
			f.must(err)
		}
		synctest.Sleep(10 * time.Second)
		f.must(schedule.Pause(f.Context(), f.client(), "paused reminder", ""))
		synctest.Sleep(50 * time.Second)
		f.want(series{
			"tick.duration.count{job.name=order-99}":              1,
			"tick.missed{job.name=order-0}":                       1,
			"tick.duration.count{job.name=(other one-time jobs)}": 2,
			"tick.active{job.name=(other one-time jobs)}":         0,
			"tick.paused{job.name=(other one-time jobs)}":         1,
			"tick.duration.count{job.name=report}":                1,
		})
	})
}
