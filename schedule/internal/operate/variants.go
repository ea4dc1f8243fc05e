package operate

import (
	"context"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// This file has the variants of Trigger and Rerun that the status page and the command use.

// BulkReason marks a request that is part of a rerun of many ticks. It names the stored schedule
// against which the sender has checked the tick. A single rerun has no reason.
func BulkReason(description string) string {
	return fmt.Sprintf("bulk-%08x", crc32.ChecksumIEEE([]byte(description)))
}

// TriggerOnce is like schedule.Trigger, and returns Tick.At. While the nodes have a request with
// the same key, it waits for the answer to that request, and starts no further run. All calls with
// one key must have the same timeout.
func TriggerOnce(ctx context.Context, c *redlock.Client, job, key string) (time.Time, error) {
	var tick Run
	maxTTL := WithinDeadline(ctx, RequestTTL) + time.Second // of an earlier call, with a margin
	err := Do(ctx, c, "trigger", job, func(a *Action) error {
		nodes, errs, err := a.Engine.Jobs().ReadControls(ctx)
		if err := a.ReadError(a.op, job, errs, err); err != nil {
			return err
		}
		for _, req := range nodes.Newest() {
			if req.Kind == script.ControlRun && req.Job == job && req.Reason == key {
				tick, err = a.follow(ctx, req, maxTTL)
				return err
			}
		}
		req := claim.NewManualRequest(job, a.Now)
		req.Reason = key
		tick, err = a.Request(ctx, req)
		return err
	})
	return tick.At, err
}

// follow waits for the answer to another caller's request for a manual run. That caller may still
// extend the request, up to maxTTL after its time.
func (a *Action) follow(
	ctx context.Context, req script.Control, maxTTL time.Duration,
) (Run, error) {
	req.Expires = max(req.Expires, req.At+maxTTL.Milliseconds())
	answer, err := a.awaitAnswer(ctx, req, time.Now().Add(maxTTL))
	return requestResult(Run{At: time.UnixMilli(req.At).UTC()}, answer, err)
}

// RerunUnchanged is like schedule.Rerun, but refuses a paused job, and a tick that no longer has the
// given fencing token. After an error, mayStart means that the outcome is unknown.
func RerunUnchanged(
	ctx context.Context, c *redlock.Client, job string, at time.Time, token uint64,
) (mayStart bool, err error) {
	var tick Run
	err = Do(ctx, c, "rerun", job, func(a *Action) error {
		req, err := a.RerunRequest(ctx, at)
		switch {
		case err != nil:
			return err
		case req.Replaces != token:
			return claim.ErrTickTaken
		case a.History.Pause.Pause().InForce():
			return ErrJobPaused
		case !spec.NewStored(a.History.Schedule, a.History.Former).Keeps(at):
			return ErrNotStarted // the job was edited after the caller's check
		}
		req.Reason = BulkReason(a.History.Schedule)
		tick, err = a.Request(ctx, req)
		return err
	})
	return !tick.At.IsZero(), err
}
