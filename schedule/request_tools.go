package schedule

import (
	"context"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// This file has the variants of Trigger and Rerun that the status page and the command use.

// bulkReason marks a request that is part of a rerun of many ticks. It names the stored schedule
// against which the sender has checked the tick. A single rerun has no reason.
func bulkReason(description string) string {
	return fmt.Sprintf("bulk-%08x", crc32.ChecksumIEEE([]byte(description)))
}

// storedSchedule implements bridge.StoredSchedule.
func storedSchedule(h ledger.JobHistory) bridge.Schedule {
	return spec.NewStored(h.Schedule, h.Former)
}

// refusesBulkRerun reports whether req belongs to a rerun of many ticks, and is for a time from
// which the row has moved without the sender's knowledge. If only the spread has changed, the
// sender asks again once it has read the new schedule.
func (j *job) refusesBulkRerun(req script.Control) bool {
	return req.Kind == script.ControlRerun && req.Reason != "" &&
		req.Reason != bulkReason(j.ticks.Recorder.Description()) && !j.spec.Has(time.UnixMilli(req.At))
}

// triggerOnce implements bridge.TriggerOnce.
func triggerOnce(ctx context.Context, client any, job, key string) (time.Time, error) {
	var tick Tick
	maxTTL := withinDeadline(ctx, requestTTL) + time.Second // of an earlier call, with a margin
	err := act(ctx, client.(*redlock.Client), "trigger", job, func(a *action) error {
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
		req := claim.NewManualRequest(job, a.now)
		req.Reason = key
		tick, err = a.request(ctx, req)
		return err
	})
	return tick.At, err
}

// follow waits for the answer to another caller's request for a manual run. That caller may still
// extend the request, up to maxTTL after its time.
func (a *action) follow(
	ctx context.Context, req script.Control, maxTTL time.Duration,
) (Tick, error) {
	req.Expires = max(req.Expires, req.At+maxTTL.Milliseconds())
	answer, err := a.awaitAnswer(ctx, req, time.Now().Add(maxTTL))
	return requestResult(Tick{At: time.UnixMilli(req.At).UTC()}, answer, err)
}
