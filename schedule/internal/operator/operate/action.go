package operate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/control"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
	"github.com/quorumlock/quorumlock/schedule/internal/validate"
)

const (
	// askTimeout is how long replicas have to say that they have a job, apart from the round trips.
	// After a restart of the nodes, a replica reconnects within a second.
	askTimeout = 2 * time.Second
	// minAskTimeout is how long they have at least, if the caller's deadline is near.
	minAskTimeout = 500 * time.Millisecond
	// The bounds of the backoff between two questions.
	minAskInterval = 20 * time.Millisecond
	maxAskInterval = 500 * time.Millisecond
)

// An Action is one call of Pause, Resume, Trigger, Rerun, Cancel or Forget. It reads the job from a
// majority of the nodes, and then writes one control record.
type Action struct {
	backend.Access
	Job string
	op  string // names the action in errors

	Now      time.Time // by the nodes' clocks, from before the job was read
	Snapshot ledger.Snapshot
	History  ledger.JobHistory // merged from Snapshot
}

// Do checks the arguments, reads the job, and calls do if the job is known. It adds op and the
// job's name to any error.
func Do(ctx context.Context, c *redlock.Client, op, job string, do func(*Action) error) error {
	access, err := Open(ctx, c)
	if err == nil {
		err = validate.JobName(job)
	}
	a := &Action{Access: access, op: op, Job: job}
	if err == nil {
		err = a.Read(ctx)
	}
	if err == nil && !a.jobIsStored() {
		err = a.askReplicas(ctx)
	}
	switch {
	case err == nil:
		err = do(a)
	case !errors.Is(err, redlock.ErrInvalid) && !errors.Is(err, ErrUnknownJob):
		err = fmt.Errorf("nothing was changed: %w", err)
	}
	return Error(op, job, err)
}

// Read reads the nodes' time and then the job. It fails unless a majority answers.
func (a *Action) Read(ctx context.Context) error {
	nodes, errs, err := a.Store.PollControls(ctx)
	if err := a.ReadError(a.op, a.Job, errs, err); err != nil {
		return err
	}
	a.Now = nodes.Now()
	if a.Snapshot, err = a.Store.ReadJob(ctx, a.Job); err != nil || !a.Snapshot.Answered() {
		return a.Error(a.op, a.Job, quorum.Failure{Err: err})
	}
	a.History = a.Snapshot.History()
	return nil
}

// jobIsStored reports whether the nodes have a schedule, a tick, a pause or the run lock of the job.
func (a *Action) jobIsStored() bool {
	holder, _ := a.Snapshot.RunLockHolder(0)
	hasRun := a.Snapshot.LastToken() != 0 || holder != ""
	return a.History.Schedule != "" || a.History.Pause.Version != 0 || hasRun
}

// askReplicas waits until a replica says that it has the job, or the nodes store the job. Otherwise
// it returns ErrUnknownJob. The question is repeated, because a replica may still be reconnecting.
func (a *Action) askReplicas(ctx context.Context) error {
	// If ctx leaves the replicas too little time to answer, a read fails with the error of ctx.
	giveUp := time.Now().Add(max(WithinDeadline(ctx, askTimeout+a.NodeTimeout), minAskTimeout))
	for wait := minAskInterval; time.Now().Before(giveUp); wait = min(2*wait, maxAskInterval) {
		_ = a.Write(ctx, control.NewQuestion(a.Job, a.Now)) // the reads report failing nodes
		clock.Sleep(ctx, min(wait, time.Until(giveUp)))
		answers, _, _ := a.Store.ReadControls(ctx, control.AnswerKey(a.Job))
		if err := a.Read(ctx); err != nil || a.jobIsStored() || len(answers.Newest()) > 0 {
			return err
		}
	}
	return ErrUnknownJob
}

// WithinDeadline shortens a wait to three quarters of the time that ctx has left, which leaves time
// to read the result.
func WithinDeadline(ctx context.Context, wait time.Duration) time.Duration {
	if end, ok := ctx.Deadline(); ok {
		return min(wait, time.Until(end)/4*3)
	}
	return wait
}

// Key returns the key of the job's control record of a kind.
func (a *Action) Key(kind jobscript.ControlKind) jobscript.ControlKey {
	return jobscript.ControlKey{Kind: kind, Job: a.Job}
}

// NextPauseRecord returns an empty pause record that wins over the job's current one, even if the
// nodes' clocks have gone back.
func (a *Action) NextPauseRecord() jobscript.Control {
	return jobscript.Control{ControlKey: a.Key(jobscript.ControlPause),
		Version: max(a.Now.UnixMicro(), a.History.Pause.Version+1)}
}

// Write stores a record under the client's Identity. It fails unless a majority has confirmed.
func (a *Action) Write(ctx context.Context, record jobscript.Control) error {
	record.By = a.Identity
	errs, err := a.Store.WriteControls(ctx, record)
	if errors.Is(err, jobstore.ErrControlsFull) {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if err := a.ReadError(a.op, a.Job, errs, err); err != nil {
		return OutcomeUnknown(err)
	}
	return nil
}

// Open checks the arguments of a read, and returns access to the client.
func Open(ctx context.Context, c *redlock.Client) (backend.Access, error) {
	access := backend.Open(c)
	switch {
	case access.Engine == nil:
		return access, validate.Errorf("the client is nil")
	case ctx == nil:
		return access, validate.Errorf("the context is nil")
	}
	return access, ctx.Err()
}
