package schedule

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/control"
)

const (
	// maxReasonLen is the maximum length of the reason for a pause, in bytes.
	maxReasonLen = 200

	// askTimeout is how long replicas have to say that they have a job, apart from the round trips.
	// After a restart of the nodes, a replica reconnects within a second.
	askTimeout = 2 * time.Second
	// minAskTimeout is how long they have at least, if the caller's deadline is near.
	minAskTimeout = 500 * time.Millisecond
	// The bounds of the backoff between two questions.
	minAskInterval = 20 * time.Millisecond
	maxAskInterval = 500 * time.Millisecond
)

// A PauseRecord describes the pause of a job. It is zero if the job is not paused. Its strings are
// untrusted text, so escape them.
type PauseRecord struct {
	Since  time.Time // by the nodes' clocks, in UTC
	By     string    // Identity of the client that called Pause
	Reason string

	// IgnoredBy is the Identity of a replica that has recently run the job with an earlier version
	// of this library, or empty if the history shows none. Such a replica ignores the pause and
	// runs the ticks that it wins, so upgrade it. ReadJobs checks only the job's newest tick.
	IgnoredBy string
}

func pauseRecordOf(h ledger.JobHistory) PauseRecord {
	if !h.Pause.Pause().InForce() {
		return PauseRecord{}
	}
	return PauseRecord{Since: time.UnixMilli(h.Pause.Since).UTC(), By: h.Pause.By,
		Reason: h.Pause.Reason, IgnoredBy: h.PauseIgnoredBy()}
}

// Pause stops all replicas from starting ticks of a job until Resume. It needs only a client, not a
// Scheduler. The history shows the client's Identity and the reason, which may be empty. Pausing a
// paused job replaces both.
//
// No tick starts that is due after Pause has returned and before Resume is called. Such ticks have
// FatePaused, and are neither reported as missed nor caught up. Catch-up runs and further attempts
// of earlier ticks wait for Resume. A run in progress continues; see Cancel. Trigger, Rerun and
// RunNow still work.
//
// A Scheduler and a bound Locker obey the pause, and restore it on nodes that lose their data. An
// unbound Locker, an Elector and earlier versions of this library ignore it. The pause is lost
// after 30 days without any replica, or if the nodes lose their data and no replica that has read
// the pause is still running when they return. Pause logs a warning if no node has an append-only
// file, which prevents that. A paused job stays listed and does not retire until a day after Resume.
//
// Pause blocks for four round trips to the nodes, or until ctx ends. The error matches one of:
//
//   - redlock.ErrInvalid, for a nil argument, an invalid name, or a reason that has more than 200
//     bytes or a control character other than a line feed.
//   - ErrUnknownJob, after about two seconds in which no replica said that it has the job.
//   - redlock.ErrNoQuorum, redlock.ErrClosed, or the error of ctx. The change may still take
//     effect, unless the error says that nothing was changed. Check with ReadHistory, or repeat
//     the call.
//
// Pause also fails if about 2,500 jobs of the client's Prefix are paused already.
func Pause(ctx context.Context, c *redlock.Client, job, reason string) error {
	if err := checkReason(reason); err != nil {
		return actionError("pause", job, err)
	}
	return act(ctx, c, "pause", job, func(a *action) error {
		record := a.nextPauseRecord()
		record.Since, record.Reason = a.now.UnixMilli(), reason
		if last := a.history.Pause; last.Pause().InForce() {
			record.Since = last.Since
		}
		err := a.write(ctx, record)
		if err == nil && a.Engine.LacksAppendOnlyFile(ctx) {
			a.Logger.Warn("schedule: the pause is on no disk, and ends if the nodes restart while no"+
				" replica is running; set appendonly yes on a node", "job", safetext.Text(job))
		}
		return err
	})
}

// checkReason returns an error if reason is too long, or could disturb a terminal or a log.
func checkReason(reason string) error {
	forbidden := func(r rune) bool {
		return r != '\n' && unicode.In(r, unicode.Cc, unicode.Bidi_Control)
	}
	switch {
	case len(reason) > maxReasonLen:
		return invalid("the reason has %d bytes; the limit is %d", len(reason), maxReasonLen)
	case !utf8.ValidString(reason):
		return invalid("the reason is not valid UTF-8")
	case strings.ContainsFunc(reason, forbidden):
		return invalid("the reason %q contains a control character", reason)
	}
	return nil
}

// Resume ends the pause of a job, so that its next tick runs. Resuming a job that is not paused is
// not an error, and overrides a failed Pause that has reached only some nodes. Resume blocks and
// fails like Pause.
func Resume(ctx context.Context, c *redlock.Client, job string) error {
	return act(ctx, c, "resume", job, func(a *action) error {
		// The record keeps the period of the pause, for ticks that no replica has closed yet.
		last, record := a.history.Pause, a.nextPauseRecord()
		record.Since, record.Until = last.Since, last.Until
		if last.Pause().InForce() {
			record.Until = a.now.UnixMilli() + 1 // Until is exclusive
		}
		record.Expires = a.now.Add(quorum.ControlRetention).UnixMilli()
		return a.write(ctx, record)
	})
}

// Cancel cancels the context of every run of a job that has started on any Scheduler, with a cause
// that matches ErrRunCanceled. Later runs are not affected. Cancel does not wait for the runs to
// end. They are canceled within a second, or within ten if the nodes' ACL forbids Pub/Sub.
//
// A canceled run that returns an error has failed, and gets no retry or further attempt. If it
// returns nil, it is done. A run that ignores its context continues and keeps its run lock. A tick
// that awaits its next attempt is reported as lost. So is a run under OverlapAllow that stores
// no result within 25 s, because its replica has probably died. Runs under a Locker cannot be
// canceled.
//
// Cancel blocks and fails like Pause. It also returns ErrNotRunning if the history shows that all
// runs have ended, which it never does for a job with WithHistory(0). Even then it cancels a run
// under OverlapAllow whose record the nodes have lost or dropped.
func Cancel(ctx context.Context, c *redlock.Client, job string) error {
	return act(ctx, c, "cancel", job, func(a *action) error {
		err := a.write(ctx, script.Control{ControlKey: a.key(script.ControlCancel),
			Version: int64(a.snapshot.CancelToken(a.now)),
			Expires: a.now.Add(quorum.ControlRetention).UnixMilli()})
		_, locked := a.snapshot.RunLockHolder(0) // the nodes may have lost the run's tick record
		if err == nil && !locked && !a.snapshot.MayBeRunning() {
			return ErrNotRunning
		}
		return err
	})
}

// Forget removes a job from the list that ReadJobs and the status page show. Use it for a job that
// was deleted or renamed, which otherwise stays listed for a week. The job's history expires by
// itself. A replica that still has the job lists it again.
//
// Forget blocks and fails like Pause. It also returns ErrJobPaused for a paused job.
func Forget(ctx context.Context, c *redlock.Client, job string) error {
	return act(ctx, c, "forget", job, func(a *action) error {
		if a.history.Pause.Pause().InForce() {
			return fmt.Errorf("%w: resume it first", ErrJobPaused)
		}
		return a.write(ctx, script.Control{ControlKey: a.key(script.ControlForget),
			Version: max(a.now.UnixMicro(), a.history.Pause.Version), // or Resume keeps it listed
			Expires: a.now.Add(claim.MinRecordTTL).UnixMilli()})
	})
}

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
	nodes, errs, err := a.Engine.PollControls(ctx)
	if err := a.ReadError(a.op, a.job, errs, err); err != nil {
		return err
	}
	a.now = nodes.Now()
	if a.snapshot, err = a.Engine.ReadJob(ctx, a.job); err != nil || !a.snapshot.Answered() {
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
		answers, _, _ := a.Engine.ReadControls(ctx, control.AnswerKey(a.job))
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
	errs, err := a.Engine.WriteControls(ctx, record)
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
