package quorum

import (
	"context"

	"github.com/quorumlock/quorumlock/quorum/internal/command"
	"github.com/quorumlock/quorumlock/quorum/internal/jobstore"
)

// The store of job records, and its types. Package quorum/internal/jobstore documents them.
type (
	JobStore     = jobstore.Store
	JobResult    = jobstore.Result
	Announcement = jobstore.Announcement
	JobSummary   = jobstore.JobSummary
	HistoryRead  = jobstore.HistoryRead
	TickID       = jobstore.TickID
)

// ControlRetention is how long a node keeps the control records after the last poll or write.
const ControlRetention = command.ControlTTL

// ErrControlsFull says that a node refused a pause or a request, because it has too many of them.
var ErrControlsFull = jobstore.ErrControlsFull

// Jobs returns the store of job records on the engine's nodes.
func (e *Engine) Jobs() *JobStore { return e.jobs }

// CommitResult sends a result to all nodes. It reports whether a majority has the result, or has a
// later attempt in its place. It blocks until that is decided, for at most NodeTimeout, or until
// ctx ends.
func (e *Engine) CommitResult(ctx context.Context, w JobResult) (confirmed bool, err error) {
	write := e.commands.Result(w.Job, w.Schedule, w.Tick, w.Result)
	r := &round{engine: e, kind: resultKind}
	if err := r.run(ctx, write, 1<<len(e.nodes)-1, 0, e.limits.RequestTimeout); err != nil {
		return false, err
	}
	tally, _ := r.result()
	return tally.Ours >= e.Quorum(), nil
}
