package main

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// pausedJob is the job that the operator acts on.
const pausedJob = "invoices"

// leaveActions pauses a running job, reruns its first paused tick, and starts a manual run. From
// stored format 11 on, that also leaves the list of changes beside the control records.
func leaveActions(ctx context.Context, client *redlock.Client) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	err := retry(ctx, func() error { return schedule.Pause(ctx, client, pausedJob, "audit") })
	if err != nil {
		return err
	}
	err = retry(ctx, func() error {
		history, err := schedule.ReadHistory(ctx, client, pausedJob)
		if len(history.Ticks) == 0 || history.Ticks[0].Fate != schedule.FatePaused {
			return errors.Join(err, errors.New("no paused tick"))
		}
		_, err = schedule.Rerun(ctx, client, pausedJob, history.Ticks[0].Tick.At)
		return err
	})
	if err != nil {
		return err
	}
	return retry(ctx, func() error {
		_, err := schedule.Trigger(ctx, client, pausedJob)
		return err
	})
}

// retry calls f until it succeeds or ctx ends.
func retry(ctx context.Context, f func() error) error {
	for {
		if err := f(); err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}
