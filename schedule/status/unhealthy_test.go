package status_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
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
		"behind skipped ticks": {minutely, 30*time.Minute + time.Second, schedule.WithHistory(8)},
		"behind 100 skipped ticks": {"@every 15s", 30*time.Minute + time.Second,
			schedule.WithHistory(100)},
		"behind a run":                {minutely, 90 * time.Second, allow},
		"behind more runs than shown": {minutely, 50 * time.Minute, allow},
	} {
		t.Run(name, func(t *testing.T) {
			if c.crontab != minutely {
				long.Test(t)
			}
			inBubble(t, func(f *fixture) {
				a := f.replica("web-1")
				a.add("sync", c.crontab, takes(c.takes, errTimeout), c.option)
				a.Start()
				f.until("02:00:05")
				b := f.replica("web-2")
				b.add("sync", c.crontab, takes(c.takes, errTimeout), c.option)
				b.Start()
				got := get(f, status.Metrics(b.Scheduler), "/").has("quorumlock_job_failures{")
				for few := range 3 {
					got.lacks(sample("failures", "sync", few))
				}
				get(f, status.Page(b.Scheduler), "/").says("1 of 1 job needs attention", "timed out")
			})
		})
	}
}

func TestANewReplicaSeesThatASlowJobSucceeds(t *testing.T) {
	t.Parallel()
	options := map[string]schedule.JobOption{"skip": schedule.WithHistory(8), "allow": allow}
	for name, option := range options {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(f *fixture) {
				a := f.replica("web-1")
				a.add("sync", minutely, takes(45*time.Minute+time.Second, nil), option)
				a.Start()
				for _, at := range []string{"00:46:30", "01:30:30", "01:32:30"} {
					f.until(at)
					b := f.replica("web-2")
					b.add("sync", minutely, takes(0, nil), option)
					b.Start()
					get(f, status.Page(b.Scheduler), "/").says("The job is on time")
					get(f, status.Metrics(b.Scheduler), "/").has("last_success_time_seconds{")
					b.stop()
				}
			})
		})
	}
}

func TestOverlappingRunsThatNeverEndNeedAttention(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", minutely, hangsAfter(2*time.Minute), allow)
		a.Start()
		page := status.Page(a.Scheduler)
		f.until("00:03:10")
		get(f, page, "/").says("The job is on time")
		f.until("00:05:10")
		get(f, page, "/").says("sync has 3 unfinished runs", "The oldest started on web-1")
		get(f, status.Metrics(a.Scheduler), "/").has(sample("ticks_behind", "sync", 2))
		f.until("01:30:10")
		get(f, page, "/").says("1 of 1 job needs attention")
	})
}

func TestAnOldSuccessDoesNotHideAManualRunThatHangs(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", minutely, hangsAfter(time.Minute))
		a.Start()
		page := status.Page(a.Scheduler, onlyRuns())
		f.until("00:01:30")
		send(f, page, "POST", "/?job=sync", "do=run").is(303)
		f.until("00:50:10")
		get(f, page, "/").says("sync has been running for 49 min. It runs on web-1 (manual run)")
	})
}

func TestFailuresDuringASuccessfulRunAreNotConsecutive(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", minutely, failsEveryThirdAtOnce(10*time.Minute+time.Second), allow)
		a.Start()
		f.until("00:29:30")
		get(f, status.Metrics(a.Scheduler), "/").has(sample("failures", "sync", 0))
	})
}

func TestANightlyRunThatHangsIsNamedOnEveryReplica(t *testing.T) {
	t.Parallel()
	options := map[string]schedule.JobOption{"skip": schedule.WithHistory(8), "allow": allow}
	for name, option := range options {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(f *fixture) {
				f.until("02:59:00")
				a, b := f.replica("web-1"), f.replica("web-2")
				a.add("invoices", nightly, hangsAfter(0), option)
				b.add("invoices", nightly, hangsAfter(0), option)
				a.Start()
				metrics := status.Metrics(b.Scheduler)
				get(f, metrics, "/").lacks("run_start_time_seconds{")
				f.until("04:59:00")
				get(f, status.Page(b.Scheduler), "/").lacks("needs attention")
				f.until("05:01:00")
				get(f, status.Page(b.Scheduler), "/").says("invoices has been running for 2 h. It runs on web-1")
				get(f, metrics, "/").has(sample("run_start_time_seconds", "invoices", midnight+3*3600))
			})
		})
	}
}

func TestItsOwnReplicaReportsARunThatHangsWhileLaterRunsSucceed(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", minutely, func(ctx context.Context, t schedule.Tick) error {
			if t.At.Minute() == 1 {
				<-ctx.Done()
			}
			return nil
		}, allow)
		a.Start()
		f.until("00:05:10")
		get(f, status.Page(a.Scheduler), "/").says("sync has been running for 4 min. It runs on web-1")
		get(f, status.Metrics(a.Scheduler), "/").
			has(sample("run_start_time_seconds", "sync", midnight+60))
	})
}

// hangsAfter returns a task that succeeds at once until d after midnight, and hangs afterwards.
func hangsAfter(d time.Duration) task {
	return func(ctx context.Context, t schedule.Tick) error {
		if t.At.After(time.Unix(midnight, 0).Add(d)) {
			<-ctx.Done()
		}
		return ctx.Err()
	}
}

// failsEveryThirdAtOnce returns a task that succeeds after d. Once the first run has succeeded, the
// tick of every third minute fails immediately.
func failsEveryThirdAtOnce(d time.Duration) task {
	return func(ctx context.Context, t schedule.Tick) error {
		if t.At.Minute()%3 == 0 && t.At.After(time.Unix(midnight, 0).Add(d)) {
			return errTimeout
		}
		return takes(d, nil)(ctx, t)
	}
}
