package status_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

func TestEveryReplicaShowsTheRunsOfAllReplicas(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.until("02:59:00")
		a, b := f.replica("web-1"), f.replica("web-2")
		for _, p := range []*replica{a, b} {
			p.add("invoices", nightly, takes(42*time.Second, errors.New("the bank is closed")))
			p.add("report", nightly, takes(65*time.Second, nil))
		}
		a.Start()
		get(f, status.Page(a.Scheduler), "/").is(200).
			says("All 2 jobs are on time", "Next is invoices, in 60 s", "No ticks recorded")
		f.until("03:05:00")
		b.Start()
		f.nodes[2].Restart()
		time.Sleep(time.Second)
		page := status.Page(b.Scheduler, status.WithTitle("billing"))
		get(f, page, "/").is(200).says("billing schedule", "1 of 2 jobs needs attention",
			"invoices failed at 03:00 on web-1, after 42 s. the bank is closed",
			"report every day at 03:00 Succeeded at 03:00 on web-1, took 1 min 5 s in 24 h tomorrow 03:00",
			"2 of 3 nodes vote", "node-2:6379 new or restarted, ready in")
		get(f, page, "/?job=invoices").is(200).
			says("Next: tomorrow 03:00", "03:00 Failed the bank is closed web-1 42 s").lacks("Run now")
		get(f, page, "/?view=day").has(`class="failed h8" title="03:00 to 03:30: 1 failed"></i></a>`)
		get(f, page, "/?job=other").is(404)
	})
}

func TestMissedAndLostTicksNeedAttention(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, b := f.replica("web-1"), f.replica("web-2")
		for _, p := range []*replica{a, b} {
			p.add("long", "1 0 * * *", takes(time.Hour, nil))
			p.add("later", "2 0 * * *", takes(0, nil))
		}
		a.Start()
		f.until("00:01:10")
		for _, link := range a.links {
			link.Faults().Partition(true)
		}
		f.until("00:04:00")
		b.Start()
		f.until("00:07:00")
		page := status.Page(b.Scheduler)
		get(f, page, "/").says("2 of 2 jobs need attention", "later missed its tick at 00:02",
			"long lost its run at 00:01", "Lost at 00:01 on web-1")
		get(f, page, "/?job=later").says("Runs by replica No replica", "00:02 Missed No replica ran")
		get(f, status.Metrics(b.Scheduler), "/").
			has(sample("failures", "later", 1), sample("failures", "long", 1))
	})
}

func TestAHangingRunNeedsAttention(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("import", minutely, func(ctx context.Context, t schedule.Tick) error {
			if t.At.Minute() > 2 {
				<-ctx.Done()
			}
			return takes(4*time.Second, nil)(ctx, t)
		})
		a.Start()
		page := status.Page(a.Scheduler)
		f.until("00:03:20")
		get(f, page, "/").says("The job is on time", "Running for ", "in 40 s 00:04")
		f.until("00:05:20")
		get(f, page, "/").says("import has been running for 2 min", "usually takes 4 s",
			"2 ticks skipped")
		get(f, status.Metrics(a.Scheduler), "/").has(sample("skipped", "import", 2),
			sample("failures", "import", 0), sample("running", "import", 1))
		f.until("00:45:20") // more skipped ticks than the history holds
		get(f, page, "/").says("import has been running for 42 min")
	})
}

func TestARunThatHangsBeyondTheHistoryNeedsAttention(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("import", "@every 2s", takes(time.Hour, nil), schedule.WithHistory(100))
		a.Start()
		f.until("00:04:01")
		get(f, status.Page(a.Scheduler), "/").says("1 of 1 job needs attention")
	})
}

func TestAttemptsAreShown(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, b := f.replica("web-1"), f.replica("web-2")
		a.add("long", "1 0 * * *", takes(time.Hour, context.Canceled), schedule.WithAttempts(3))
		b.add("long", "1 0 * * *", takes(time.Second, nil), schedule.WithAttempts(3))
		a.Start()
		f.until("00:01:10")
		a.stop()
		f.until("00:01:30")
		page := status.Page(b.Scheduler)
		get(f, page, "/?job=long").says("00:01 Interrupted The tick will be retried", "up to 3 attempts")
		b.Start()
		f.until("00:04:00")
		get(f, page, "/?job=long").says("00:01 Succeeded, attempt 2, started", "late web-2 1 s")
	})
}

func TestJobsOfOtherReplicasAreShownAndRemovedJobsRaiseNoAlarm(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("old", minutely, takes(0, errors.New("broken")))
		a.Start()
		f.until("00:02:10")
		a.stop()
		b := f.replica("web-2")
		page := status.Page(b.Scheduler, onlyRuns())
		get(f, page, "/").says("old has not succeeded in any of its 2 recorded ticks", "every minute",
			"not a job of this replica")
		get(f, status.Metrics(b.Scheduler), "/").lacks(`"old"`)
		f.until("03:00:00")
		b.Start()
		get(f, page, "/").says("There are no jobs", "Removed last seen 00:02")
		get(f, page, "/?job=old").is(200).says("broken").lacks("Run now")
	})
}

func TestAJobWithoutHistoryIsNotShownAsSuccessful(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("quiet", minutely, takes(0, errors.New("broken")), schedule.WithHistory(0))
		a.Start()
		f.until("00:02:10")
		get(f, status.Page(a.Scheduler), "/").says("No result at 00:02 on web-1")
		get(f, status.Page(a.Scheduler), "/?job=quiet").says("failures are not recorded")
		get(f, status.Metrics(a.Scheduler), "/").lacks("last_success_time_seconds{")
	})
}

func TestTimesAreInTheSchedulersLocation(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1", schedule.WithLocation(time.FixedZone("EST", -5*60*60)))
		a.add("tick", "@every 1m", takes(0, nil))
		a.add("far", "@every 6h", takes(0, nil))
		a.Start()
		f.until("00:01:10")
		get(f, status.Page(a.Scheduler), "/").
			says("Fri 31 Dec, 19:01:10 EST", "Succeeded at 19:01 EST", "tomorrow 01:00 EST")
	})
}

func TestJobsAreFoundByNameAndTag(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("invoices", nightly, takes(0, nil), schedule.WithTags("money"))
		a.add("report", nightly, takes(0, nil))
		page := status.Page(a.Scheduler)
		get(f, page, "/?q=MONEY+inv").says("invoices", "The scheduler is not started").lacks("report")
		get(f, page, "/?q=nothing").says("No job has that name or tag")
	})
}

func TestProblemsBeyondTheLimitAreListedByName(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		for i := range 8 {
			a.add(fmt.Sprint("job-", i), minutely, takes(0, fmt.Errorf("error %d", i)))
		}
		a.Start()
		f.until("00:01:10")
		get(f, status.Page(a.Scheduler), "/").says("8 of 8 jobs", "And 2 more: job-6, job-7.")
	})
}

func TestWithoutErrorsHidesTheErrorTextInEveryView(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", minutely, takes(0, errors.New("token hunter2")))
		a.Start()
		page := status.Page(a.Scheduler, status.WithoutErrors(), status.WithControls(allowAll))
		f.until("00:00:05")
		outcome := act(f, page, "do=run")
		f.until("00:01:10")
		for _, target := range []string{"/", "/?view=day", "/?job=sync"} {
			get(f, status.Page(a.Scheduler), target).says("hunter2")
			get(f, page, target).says("has not succeeded").lacks("hunter2")
		}
		get(f, page, outcome).says("requested at 00:00:05.001 failed").lacks("hunter2")
		get(f, page, "/?job=sync&do=rerun&at="+firstTick).says("The tick failed").lacks("hunter2")
	})
}

func TestWithLinkLinksEachRunAndRunsNoScript(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", minutely, takes(0, nil))
		a.Start()
		f.until("00:03:10")
		page := status.Page(a.Scheduler, status.WithLink(func(t schedule.Tick, replica string) string {
			return map[int]string{1: "/logs/" + t.Job + "/" + replica, 2: "javascript:go()"}[t.At.Minute()]
		}))
		body := get(f, page, "/?job=sync").has(`href="/logs/sync/web-1"`).lacks("javascript:").Body
		if n := strings.Count(body.String(), ">Logs<"); n != 2 {
			f.Errorf("got %d links, want 2", n)
		}
	})
}

func TestALateRunIsListedWithItsStartAndItsDueTime(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1", schedule.WithConcurrency(1))
		grace := schedule.WithGrace(time.Hour)
		a.add("first", "1 0 * * *", takes(4*time.Minute, nil))
		a.add("ran", "2 0 * * *", takes(time.Minute, nil), grace)
		a.add("failed", "3 0 * * *", takes(time.Minute, errTimeout), grace)
		a.add("cut", "4 0 * * *", takes(time.Hour, nil), grace, schedule.WithAttempts(2))
		a.Start()
		f.until("00:07:30")
		for _, link := range a.links {
			link.Faults().Partition(true)
		}
		f.until("00:09:00")
		get(f, f.replica("web-2").controls(), "/").lacks("due 00:01").says(
			"Succeeded at 00:05 on web-1, took 1 min, due 00:02", "Failed at 00:06",
			"failed at 00:06 on web-1, after 1 min, due 00:03",
			"Interrupted, started at 00:07 on web-1, due 00:04")
	})
}
