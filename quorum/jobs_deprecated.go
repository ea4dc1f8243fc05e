package quorum

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// This file has the names under which released versions offer the methods of JobStore.

// A ResultWrite is a [JobResult], or an [Announcement] if Tick is 0.
//
// Deprecated: Use those types.
type ResultWrite struct {
	Job        string
	Schedule   script.StoredSchedule
	Tick       int64
	Result     script.RunResult
	Unlisted   bool
	Refresh    bool
	Started    int64
	Announcer  script.Announcer
	OnConflict func()
	OnWatch    func()
}

func (w ResultWrite) result() JobResult {
	return JobResult{Job: w.Job, Schedule: w.Schedule, Tick: w.Tick, Result: w.Result}
}

// Deprecated: Use WriteResult or Announce of [Engine.Jobs].
func (e *Engine) WriteResult(w ResultWrite) (sent <-chan struct{}) {
	if w.Tick != 0 {
		return e.jobs.WriteResult(w.result())
	}
	return e.jobs.Announce(Announcement{Job: w.Job, Schedule: w.Schedule, Announcer: w.Announcer,
		Unlisted: w.Unlisted, Refresh: w.Refresh, Started: w.Started,
		OnConflict: w.OnConflict, OnWatch: w.OnWatch})
}

// Deprecated: Use [Engine.CommitResult].
func (e *Engine) ConfirmResult(ctx context.Context, w ResultWrite) (confirmed bool, err error) {
	return e.CommitResult(ctx, w.result())
}

// Deprecated: Use [Engine.Jobs].
func (e *Engine) ReadJob(ctx context.Context, job string) (ledger.Snapshot, error) {
	return e.jobs.ReadJob(ctx, job)
}

// Deprecated: Use [Engine.Jobs].
func (e *Engine) WasScheduled(ctx context.Context, job, description string, at int64) bool {
	return e.jobs.WasScheduled(ctx, job, description, at)
}

// Deprecated: Use [Engine.Jobs].
func (e *Engine) ReadTicks(
	ctx context.Context, job string, newest int, at ...int64,
) (h ledger.JobHistory, errs []NodeErr, err error) {
	return e.jobs.ReadTicks(ctx, job, newest, at...)
}

// Deprecated: Use [Engine.Jobs].
func (e *Engine) ReadStatus(ctx context.Context, job string) (ledger.JobHistory, []NodeErr, error) {
	return e.jobs.ReadStatus(ctx, job)
}

// Deprecated: Use [Engine.Jobs].
func (e *Engine) JobNames(
	ctx context.Context,
) (seen map[string]time.Time, errs []NodeErr, err error) {
	return e.jobs.JobNames(ctx)
}

// Deprecated: Use [Engine.Jobs].
func (e *Engine) ReadJobs(ctx context.Context) (jobs []JobSummary, errs []NodeErr, err error) {
	return e.jobs.ReadJobs(ctx)
}

// Deprecated: Use [Engine.Jobs].
func (e *Engine) PollControls(ctx context.Context) (ledger.Controls, []NodeErr, error) {
	return e.jobs.PollControls(ctx)
}

// Deprecated: Use [Engine.Jobs].
func (e *Engine) ReadControls(
	ctx context.Context, keys ...script.ControlKey,
) (ledger.Controls, []NodeErr, error) {
	return e.jobs.ReadControls(ctx, keys...)
}

// Deprecated: Use [Engine.Jobs].
func (e *Engine) WriteControls(
	ctx context.Context, records ...script.Control,
) (errs []NodeErr, err error) {
	return e.jobs.WriteControls(ctx, records...)
}

// Deprecated: Use [Engine.Jobs].
func (e *Engine) RepairControls(ctx context.Context, records []script.Control) {
	e.jobs.RepairControls(ctx, records)
}

// Deprecated: Use [Engine.Jobs].
func (e *Engine) WatchControls(wake func()) (stop func()) { return e.jobs.WatchControls(wake) }

// Deprecated: Use [Engine.Jobs].
func (e *Engine) ReadAnswer(ctx context.Context, req script.Control) ledger.Answer {
	return e.jobs.ReadAnswer(ctx, req)
}

// Deprecated: Use [Engine.Jobs].
func (e *Engine) ReadStatuses(ctx context.Context, jobs []string, take func(int, HistoryRead)) {
	e.jobs.ReadStatuses(ctx, jobs, take)
}

// Deprecated: Use [Engine.Jobs].
func (e *Engine) JoinRoster(
	ctx context.Context, id, summary string, lifetime time.Duration,
) (others map[string]string, answered bool) {
	return e.jobs.JoinRoster(ctx, id, summary, lifetime)
}

// Deprecated: Use [Engine.Jobs].
func (e *Engine) LeaveRoster(id string) { e.jobs.LeaveRoster(id) }

// Deprecated: Use [Engine.Jobs].
func (e *Engine) Peek(
	ctx context.Context, node int, ticks []TickID, locks bool,
) ([]script.Peek, error) {
	return e.jobs.Peek(ctx, node, ticks, locks)
}

// Deprecated: Use [Engine.Jobs].
func (e *Engine) CopyJobList(ctx context.Context, to vote.Set) (complete vote.Set) {
	return e.jobs.CopyJobList(ctx, to)
}

// Deprecated: Use [Engine.Jobs].
func (e *Engine) LacksAppendOnlyFile(ctx context.Context) bool {
	return e.jobs.LacksAppendOnlyFile(ctx)
}

// Deprecated: Use [Engine.Jobs].
func (e *Engine) WriteWaiting(job string, ticks []time.Time, forRun ...time.Time) {
	e.jobs.WriteWaiting(job, ticks, forRun...)
}

// Deprecated: Use [Engine.Jobs].
func (e *Engine) WriteRetry(job string, tick int64, retry script.Retry) {
	e.jobs.WriteRetry(job, tick, retry)
}
