package status_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

var (
	errTimeout = errors.New("timed out")
	allow      = schedule.WithOverlap(schedule.OverlapAllow)
)

func TestANewReplicaSeesThatAJobNeverSucceeds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		crontab string
		takes   time.Duration
		option  schedule.JobOption
	}{
		"behind skipped ticks":        {minutely, 30*time.Minute + time.Second, schedule.WithHistory(8)},
		"behind 100 skipped ticks":    {"@every 15s", 30*time.Minute + time.Second, schedule.WithHistory(100)},
		"behind a run":                {minutely, 90 * time.Second, allow},
		"behind more runs than shown": {minutely, 50 * time.Minute, allow},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(r *rig) {
				a := r.replica("web-1")
				a.add("sync", c.crontab, takes(c.takes, errTimeout), c.option)
				a.Start()
				r.until("02:00:05")
				b := r.replica("web-2")
				b.add("sync", c.crontab, takes(c.takes, errTimeout), c.option)
				b.Start()
				got := get(r, status.Metrics(b.Scheduler), "/").has("quorumlock_job_failures{")
				for few := range 3 {
					got.lacks(sample("failures", "sync", few))
				}
				get(r, status.Page(b.Scheduler), "/").says("1 of 1 job needs attention", "timed out")
			})
		})
	}
}

func TestANewReplicaSeesThatASlowJobSucceeds(t *testing.T) {
	t.Parallel()
	for name, option := range map[string]schedule.JobOption{"skip": schedule.WithHistory(8), "allow": allow} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(r *rig) {
				a := r.replica("web-1")
				a.add("sync", minutely, takes(45*time.Minute+time.Second, nil), option)
				a.Start()
				for _, at := range []string{"00:46:30", "01:30:30", "01:32:30"} {
					r.until(at)
					b := r.replica("web-2")
					b.add("sync", minutely, takes(0, nil), option)
					b.Start()
					get(r, status.Page(b.Scheduler), "/").says("The job is on time")
					get(r, status.Metrics(b.Scheduler), "/").has("last_success_time_seconds{")
					b.stop()
				}
			})
		})
	}
}

func TestOverlappingRunsThatNeverEndNeedALook(t *testing.T) {
	inBubble(t, func(r *rig) {
		a := r.replica("web-1")
		a.add("sync", minutely, hangsAfter(2*time.Minute), allow)
		a.Start()
		page := status.Page(a.Scheduler)
		r.until("00:03:10")
		get(r, page, "/").says("The job is on time")
		r.until("00:05:10")
		get(r, page, "/").says("sync has 3 unfinished runs")
		get(r, status.Metrics(a.Scheduler), "/").has(sample("ticks_behind", "sync", 2))
		r.until("01:30:10")
		get(r, page, "/").says("1 of 1 job needs attention")
	})
}

func TestAnOldSuccessDoesNotHideAManualRunThatHangs(t *testing.T) {
	inBubble(t, func(r *rig) {
		a := r.replica("web-1")
		a.add("sync", minutely, hangsAfter(time.Minute))
		a.Start()
		page := status.Page(a.Scheduler, status.WithActions(anybody))
		r.until("00:01:30")
		send(r, page, "POST", "/?job=sync", "do=run").is(303)
		r.until("00:50:10")
		get(r, page, "/").says("sync has skipped all its recent ticks")
	})
}

func TestFailuresDuringAGoodRunAreNotInARow(t *testing.T) {
	inBubble(t, func(r *rig) {
		a := r.replica("web-1")
		a.add("sync", minutely, failsEveryThirdAtOnce(10*time.Minute+time.Second), allow)
		a.Start()
		r.until("00:29:30")
		get(r, status.Metrics(a.Scheduler), "/").has(sample("failures", "sync", 0))
	})
}

// hangsAfter succeeds at once up to a time of the first day, and then never ends.
func hangsAfter(d time.Duration) task {
	return func(ctx context.Context, t schedule.Tick) error {
		if t.At.After(time.Unix(midnight, 0).Add(d)) {
			<-ctx.Done()
		}
		return ctx.Err()
	}
}

// failsEveryThirdAtOnce succeeds after d. Once a run has succeeded, it fails at every third minute.
func failsEveryThirdAtOnce(d time.Duration) task {
	return func(ctx context.Context, t schedule.Tick) error {
		if t.At.Minute()%3 == 0 && t.At.After(time.Unix(midnight, 0).Add(d)) {
			return errTimeout
		}
		return takes(d, nil)(ctx, t)
	}
}
