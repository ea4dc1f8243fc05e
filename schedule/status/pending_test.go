package status_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

func TestRetryingRunShowsItsLastErrorAndNextRetry(t *testing.T) {
	for _, overlap := range []schedule.Overlap{schedule.OverlapSkip, schedule.OverlapAllow} {
		t.Run(fmt.Sprint(overlap), func(t *testing.T) {
			inBubble(t, func(f *fixture) {
				a := f.replica("web-1")
				a.add("sync", nightly, func(ctx context.Context, t schedule.Tick) error {
					if t.Retry < 3 {
						return fmt.Errorf("<b>refusal %d", t.Retry+1)
					}
					return takes(10*time.Minute, nil)(ctx, t)
				}, schedule.WithRetry(5, time.Minute), schedule.WithOverlap(overlap),
					schedule.WithTimeout(time.Hour))
				a.Start()
				page, metrics := status.Page(a.Scheduler), status.Metrics(a.Scheduler)
				f.until("03:04:00")
				for _, target := range []string{"/", "/?job=sync"} {
					get(f, page, target).lacks("<b>refusal").says("is retrying its run of 03:00",
						"3 calls failed, next retry at 03:07", "Last error: <b>refusal 3")
					get(f, status.Page(a.Scheduler, status.WithoutErrors()), target).lacks("refusal")
				}
				get(f, metrics, "/").has(sample("run_limit_seconds", "sync", 3600))
				f.until("03:08:00")
				get(f, page, "/").says("current retry started at 03:07")
				get(f, metrics, "/").has(sample("run_limit_seconds", "sync", 3600+7*60))
				f.until("03:18:00")
				get(f, page, "/?job=sync").lacks("refusal", "etrying")
			})
		})
	}
}

func TestQuickFailureDoesNotShortenTheLimitOfARun(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", minutely, func(ctx context.Context, t schedule.Tick) error {
			if t.At.Minute() != 2 {
				return errors.New("broken")
			}
			return takes(20*time.Second, nil)(ctx, t)
		})
		a.Start()
		f.until("00:01:30")
		get(f, status.Metrics(a.Scheduler), "/").lacks("run_limit_seconds{")
		f.until("00:03:30")
		get(f, status.Metrics(a.Scheduler), "/").has(sample("run_limit_seconds", "sync", 40))
	})
}

// withBacklog leaves a paused job whose ticks from 00:10 to 01:00 wait for their catch-up runs.
// start starts another replica, and runs counts the catch-up runs of all replicas.
func withBacklog(f *fixture) (waits *replica, start func() *replica, runs *atomic.Int32) {
	runs = new(atomic.Int32)
	start = func() *replica {
		p := f.replica("web-1")
		p.add("sync", "*/10 * * * *", func(_ context.Context, t schedule.Tick) error {
			if t.Missed {
				runs.Add(1)
			}
			return nil
		}, schedule.WithCatchUp(24, 24*time.Hour))
		p.Start()
		return p
	}
	old := start()
	f.until("00:05:00")
	old.stop()
	f.until("01:02:00")
	must(f, schedule.Pause(f.Context(), old.client, "sync", ""))
	waits = start()
	f.until("01:03:00")
	return waits, start, runs
}

func TestWaitingTicksAreShownAndDropped(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, start, runs := withBacklog(f)
		page := controls(a)
		const backlog = "has 6 missed ticks waiting for catch-up, from 00:10 to 01:00"
		get(f, page, "/").says("needs attention", backlog)
		get(f, page, "/?job=sync").says(backlog, "Waiting for catch-up", "Drop waiting ticks")
		get(f, page, "/?job=sync&do=resume").says(backlog)
		get(f, page, "/?job=sync&do=drop").says(backlog, "Drop them")
		get(f, status.Metrics(a.Scheduler), "/").has(sample("failures", "sync", 0))
		post(f, status.Page(a.Scheduler, onlyRuns()), "do=drop").is(403)

		get(f, page, act(f, page, "do=drop")).says("No tick is waiting", "web-1 dropped its catch-up run")
		get(f, page, "/?job=sync&do=drop").lacks("Drop them")
		act(f, page, "do=resume")
		f.until("01:09:00")
		get(f, page, "/").says("The job is on time")
		if got := runs.Load(); got != 0 {
			f.Errorf("got %d catch-up runs of dropped ticks", got)
		}

		a.stop()
		f.until("01:12:00")
		start()
		f.until("01:13:00")
		if got := runs.Load(); got != 1 {
			f.Errorf("got %d catch-up runs, want one for the tick that was missed after the drop", got)
		}
	})
}

func TestDropWithoutAReplicaHoldsForTheNextOne(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, start, runs := withBacklog(f)
		a.stop()
		ticks, err := schedule.DropCatchUp(f.Context(), a.client, "sync")
		if len(ticks) > 0 || !errors.Is(err, context.DeadlineExceeded) {
			f.Errorf("got %v and %v, want no ticks and DeadlineExceeded", ticks, err)
		}
		must(f, schedule.Resume(f.Context(), a.client, "sync"))
		start()
		f.until("01:09:00")
		h, err := schedule.ReadHistory(f.Context(), a.client, "sync")
		must(f, err)
		if runs.Load() != 0 || len(h.Ticks) != 6 || h.Ticks[0].DroppedBy != "web-1" {
			f.Errorf("got %d runs and %v, want 6 dropped ticks", runs.Load(), h.Ticks)
		}
	})
}

// Short catch-up runs on two replicas race with the drop.
func TestDroppedTicksAreExactlyThoseThatDoNotRun(t *testing.T) {
	inBubble(t, func(f *fixture) {
		var ran [61]atomic.Bool
		start := func(name string) *replica {
			p := f.replica(name)
			p.add("sync", "0 * * * *", func(ctx context.Context, t schedule.Tick) error {
				ran[(t.At.Unix()-midnight)/3600].Store(true)
				return takes(5*time.Millisecond, nil)(ctx, t)
			}, schedule.WithCatchUp(100, 100*time.Hour))
			p.Start()
			return p
		}
		old := start("old")
		f.until("00:05:00")
		old.stop()
		time.Sleep(60 * time.Hour)
		for _, n := range f.nodes {
			n.Faults().DelayRequests(func() time.Duration { return time.Millisecond })
		}
		a, _ := start("web-1"), start("web-2")
		for i := 0; i < 10_000 && !ran[3].Load(); i++ {
			time.Sleep(7 * time.Millisecond)
		}
		ticks, err := schedule.DropCatchUp(f.Context(), a.client, "sync")
		must(f, err)
		time.Sleep(10 * time.Minute)
		if len(ticks) == 0 {
			f.Fatal("no tick was dropped")
		}
		for hour := 1; hour <= 60; hour++ {
			if dropped := hour > 60-len(ticks); ran[hour].Load() == dropped {
				f.Errorf("tick %d: got ran = dropped = %v", hour, dropped)
			}
		}
	})
}

func TestATickThatWaitsForASlotIsQueuedAndHealthy(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1", schedule.WithConcurrency(1))
		a.add("first", "1 * * * *", takes(10*time.Minute, nil))
		a.add("second", "2 * * * *", takes(0, nil))
		a.Start()
		f.until("00:09:00")
		page, metrics := status.Page(a.Scheduler), status.Metrics(a.Scheduler)
		get(f, page, "/").says("All 2 jobs are on time", "1 tick is queued for a free slot",
			"Queued for 7 min waits for a free slot, due 00:02")
		get(f, page, "/?job=second").says("00:02 Queued The tick waits for a free slot.")
		get(f, metrics, "/").has(sample("queued_time_seconds", "second", midnight+120),
			sample("failures", "second", 0), "\nquorumlock_slots_queued_ticks 1\n")
		f.until("00:12:00")
		get(f, page, "/").says("Succeeded at 00:11", "due 00:02").lacks("Queued")
		get(f, metrics, "/").lacks("queued_time_seconds{")
	})
}

// The tick of 00:10 is skipped, but the tick of 00:20 does its work.
func TestATickThatWaitsForARunIsQueuedAndHealthy(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", "*/10 * * * *", takes(25*time.Minute, nil),
			schedule.WithOverlap(schedule.OverlapWait))
		a.Start()
		_, err := schedule.Trigger(f.Context(), a.client, "sync")
		must(f, err)
		f.until("00:24:00")
		page, metrics := status.Page(a.Scheduler), status.Metrics(a.Scheduler)
		get(f, page, "/").says("the tick of 00:20 is queued")
		get(f, page, "/?job=sync").says("00:20 Queued The tick waits for the previous run.",
			"the tick waits for it")
		get(f, metrics, "/").has(sample("queued_time_seconds", "sync", midnight+20*60),
			sample("skipped", "sync", 1), sample("failures", "sync", 0))
		f.until("00:26:00")
		get(f, page, "/").says("The job is on time").lacks("is queued")
	})
}
