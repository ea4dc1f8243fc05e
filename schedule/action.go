package schedule

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/control"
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

// An action is one call of Pause, Resume, Trigger, Rerun, Cancel or Forget. It reads the job from a
// majority of the nodes, and then writes one control record.
type action struct {
	bridge.Access
	op, job string

	now      time.Time // by the nodes' clocks, from before the job was read
	snapshot ledger.Snapshot
	history  ledger.JobHistory // merged from snapshot
}

// act checks the arguments, reads the job, and calls do if the job is known. It adds op and the
// job's name to any error.
func act(ctx context.Context, c *redlock.Client, op, job string, do func(*action) error) error {
	access, err := openForRead(ctx, c)
	if err == nil {
		err = checkJobName(job)
	}
	a := &action{Access: access, op: op, job: job}
	if err == nil {
		err = a.read(ctx)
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
	return actionError(op, job, err)
}

func actionError(op, job string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("schedule: %s %s: %w", op, quotedName(job), err)
}

// read reads the nodes' time and then the job. It fails unless a majority answers.
func (a *action) read(ctx context.Context) error {
	nodes, errs, err := a.Engine.Jobs().PollControls(ctx)
	if err := a.ReadError(a.op, a.job, errs, err); err != nil {
		return err
	}
	a.now = nodes.Now()
	if a.snapshot, err = a.Engine.Jobs().ReadJob(ctx, a.job); err != nil || !a.snapshot.Answered() {
		return a.Error(a.op, a.job, bridge.Failure{Err: err})
	}
	a.history = a.snapshot.History()
	return nil
}

// jobIsStored reports whether the nodes have a schedule, a tick, a pause or the run lock of the job.
func (a *action) jobIsStored() bool {
	holder, _ := a.snapshot.RunLockHolder(0)
	return a.history.Schedule != "" || a.snapshot.LastToken() != 0 || a.history.Pause.Version != 0 ||
		holder != ""
}

// askReplicas waits until a replica says that it has the job, or the nodes store the job. Otherwise
// it returns ErrUnknownJob. The question is repeated, because a replica may still be reconnecting.
func (a *action) askReplicas(ctx context.Context) error {
	// If ctx leaves the replicas too little time to answer, a read fails with the error of ctx.
	giveUp := time.Now().Add(max(withinDeadline(ctx, askTimeout+a.NodeTimeout), minAskTimeout))
	for wait := minAskInterval; time.Now().Before(giveUp); wait = min(2*wait, maxAskInterval) {
		_ = a.write(ctx, control.NewQuestion(a.job, a.now)) // the reads report failing nodes
		claim.Sleep(ctx, min(wait, time.Until(giveUp)))
		answers, _, _ := a.Engine.Jobs().ReadControls(ctx, control.AnswerKey(a.job))
		if err := a.read(ctx); err != nil || a.jobIsStored() || len(answers.Newest()) > 0 {
			return err
		}
	}
	return ErrUnknownJob
}

// withinDeadline shortens a wait to three quarters of the time that ctx has left, which leaves time
// to read the result.
func withinDeadline(ctx context.Context, wait time.Duration) time.Duration {
	if end, ok := ctx.Deadline(); ok {
		return min(wait, time.Until(end)/4*3)
	}
	return wait
}

func (a *action) key(kind script.ControlKind) script.ControlKey {
	return script.ControlKey{Kind: kind, Job: a.job}
}

// nextPauseRecord returns an empty pause record that wins over the job's current one, even if the
// nodes' clocks have gone back.
func (a *action) nextPauseRecord() script.Control {
	return script.Control{ControlKey: a.key(script.ControlPause),
		Version: max(a.now.UnixMicro(), a.history.Pause.Version+1)}
}

// write stores a record under the client's Identity. It fails unless a majority has confirmed.
func (a *action) write(ctx context.Context, record script.Control) error {
	record.By = a.Identity
	errs, err := a.Engine.Jobs().WriteControls(ctx, record)
	if errors.Is(err, quorum.ErrControlsFull) {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if err := a.ReadError(a.op, a.job, errs, err); err != nil {
		return outcomeUnknown(err)
	}
	return nil
}

// outcomeUnknown adds to err that the action may still take effect.
func outcomeUnknown(err error) error {
	return fmt.Errorf("outcome unknown; check the job's history before you retry: %w", err)
}
