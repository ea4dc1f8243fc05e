package main

import (
	"bytes"
	"context"
	"slices"
	"testing"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// wantHistories checks that the library and the command read the job list and the histories as the
// release did.
func (s *stored) wantHistories(ctx context.Context, t *testing.T, client *redlock.Client) {
	t.Helper()
	if len(s.Jobs) == 0 { // the first release stored none
		return
	}
	jobs, err := answered(ctx, func() ([]schedule.JobRecord, error) {
		return schedule.ReadJobs(ctx, client)
	})
	if err != nil || !slices.EqualFunc(jobs, s.Jobs, sameJob) {
		t.Errorf("ReadJobs returns %+v, %v; want %+v", jobs, err, s.Jobs)
	}
	if out := s.run(ctx, t, "jobs"); bytes.Count(out, []byte("\n")) != len(s.Jobs) {
		t.Errorf("the command lists:\n%s\nwant %d jobs", out, len(s.Jobs))
	}
	for job, want := range s.Histories {
		history, err := answered(ctx, func() (schedule.History, error) {
			return schedule.ReadHistory(ctx, client, job)
		})
		if err != nil || !slices.EqualFunc(history.Ticks, want, sameTick) {
			t.Errorf("ReadHistory(%s) returns %v, %v; want %v", job, history.Ticks, err, want)
		}
		for _, tick := range want {
			got, err := answered(ctx, func() (schedule.TickRecord, error) {
				return schedule.Why(ctx, client, job, tick.Tick.At)
			})
			if err != nil || !sameTick(got, tick) {
				t.Errorf("Why(%s) returns %#v, %v; want %#v", job, got, err, tick)
			}
		}
	}
	out := s.run(ctx, t, "history", "reports")
	if want := len(s.Histories["reports"]); bytes.Count(out, []byte(`"error":"disk full"`)) != want {
		t.Errorf("the command shows:\n%s\nwant %d failed ticks", out, want)
	}
}

// wantPaused checks that the release's pause holds back a new tick, and that Resume ends it.
func (s *stored) wantPaused(ctx context.Context, t *testing.T, client *redlock.Client) {
	t.Helper()
	if s.Histories[pausedJob] == nil { // the first two releases had no pauses
		return
	}
	scheduler, err := schedule.New(client)
	must(t, err)
	defer func() { must(t, scheduler.Shutdown(context.Background())) }()
	_, err = scheduler.Add(pausedJob, gocron.CronJob("* * * * * *", true),
		func(context.Context, schedule.Tick) error { return nil })
	must(t, err)
	scheduler.Start()
	await := func(fate schedule.Fate) error {
		return awaitTick(ctx, client, pausedJob, func(r schedule.TickRecord) bool {
			return r.Fate == fate && r.Tick.At.After(s.Tick)
		})
	}
	must(t, await(schedule.FatePaused))
	must(t, retry(ctx, func() error { return schedule.Resume(ctx, client, pausedJob) }))
	must(t, await(schedule.FateSucceeded))
}

func sameJob(a, b schedule.JobRecord) bool {
	return a.Name == b.Name && a.Schedule == b.Schedule && a.Seen.Equal(b.Seen) &&
		sameTick(a.Last, b.Last) && a.Pause.Since.Equal(b.Pause.Since) &&
		a.Pause.By == b.Pause.By && a.Pause.Reason == b.Pause.Reason
}

// sameTick compares the stored fields. It ignores Nodes, which counts the nodes that replied in
// time.
func sameTick(a, b schedule.TickRecord) bool {
	// A waiting tick has no record. Nodes that have restarted cannot infer that it was missed.
	if a.Waiting && a.Fate == schedule.FateUnknown {
		a.Fate = schedule.FateMissed
	}
	return a.Tick.Job == b.Tick.Job && a.Tick.At.Equal(b.Tick.At) && a.Tick.Token == b.Tick.Token &&
		a.Tick.Attempt == b.Tick.Attempt && a.Tick.Missed == b.Tick.Missed && a.Fate == b.Fate &&
		a.Replica == b.Replica && a.Began.Equal(b.Began) && a.Took == b.Took && a.Err == b.Err &&
		a.Tick.Manual == b.Tick.Manual && a.Tick.Rerun == b.Tick.Rerun &&
		a.FailedCalls == b.FailedCalls && a.NextRetry.Equal(b.NextRetry) && a.Waiting == b.Waiting &&
		a.WaitsForRun == b.WaitsForRun && a.DroppedBy == b.DroppedBy
}
