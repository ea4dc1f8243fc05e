package once

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/slots"
)

// try waits for a slot, reads the job's records from the nodes, and calls decide again with those
// records. If t should still run, try runs it. It returns when the loop should take its next step.
func (l *loop) try(ctx context.Context, t claim.Tick) time.Time {
	held := l.takePlaces(ctx, t.At)
	if held == nil {
		return atOnce
	}
	defer held.release()
	read, _ := l.driver.config.Access.Store.ReadJob(ctx, l.name)
	if !read.Answered() {
		l.inStep = false
		l.noteProblem(t.At, ledger.OwedByNodes, errNoQuorum.Error())
		return l.nextPoll()
	}
	runs := read.Runs()
	last := runs.Find(t.At)
	holder, _ := read.RunLockHolder(0)
	switch left := l.runLockLeft(read, last); {
	case l.inStep && last.HasCheckpoint && last.Status == ledger.StatusDone:
		return l.follow(t.At)
	case holder != "":
		return l.nextLook(read.RunLockTTL(holder))
	case last.Status == ledger.StatusRunning && left > 0:
		return l.nextLook(left)
	}
	c, _ := l.checkpoint()
	// The job stays in step only if the nodes show that no tick after c.Done has a run. Suppose
	// that this replica's copy c is done through 09:00, and that another replica has claimed 10:00.
	// That replica may have moved the stored checkpoint, so the copy cannot be relied on.
	l.inStep = l.inStep && runs.NoneAfter(c.Done, t.At) && l.driver.loads.failure.Load() == nil
	if runs.NewestToken(time.Time{}) > l.ownToken {
		l.ownToken = 0 // another replica has had a turn
	}
	if !l.inStep && l.ownToken == 0 && !l.reload(ctx) {
		return l.nextPoll()
	}
	l.countAttempt(last)
	f := l.facts(read.Pause().Pause(), runs)
	// Store a success for the tick that the checkpoint's Done names. That tick's replica may have
	// died after its commit, before it stored the result. Do not do this if an operator has set
	// Done, because Done then proves no commit. The run of that tick may have failed, and would
	// wrongly be shown as a success.
	if !f.checkpoint.isSetByOperator() {
		l.config.Ticks.Recorder.RecordCommitted(runs.Find(f.checkpoint.Done))
	}
	switch d := decide(f); {
	case !d.at.Equal(t.At), d.action == run && len(l.pools()) > len(held):
		l.justRead = true
		return atOnce
	case d.action != run:
		held.release()
		return l.act(ctx, f, d)
	case !l.canCommit(ctx, f, t.At):
		l.inStep = false
		return l.nextPoll()
	}
	l.announceBacklog(f, t.At)
	l.held.Store(new(slices.Clone(held)))
	return l.run(ctx, t, runs, held[len(held)-1])
}

// runLockLeft returns how long the run lock of the given run can last without a renewal. The result
// is the longer of two times:
//
//   - The time that the lock's key has left. A key counts only if a majority of the nodes may have
//     it; see ledger.Snapshot.RunLockHolder.
//   - The time until ledger.RunLockDelay after the run's claim, or until one TTL after the claim if
//     that is sooner. A read just after a claim may not show the run lock yet.
//
// The run's fencing token gives the time of the claim, in microseconds. But a node whose clock was
// set back can issue tokens that lie in the future. So the second time is not used if the token is
// more than MaxTTL in the future.
func (l *loop) runLockLeft(read ledger.Snapshot, run ledger.Run) (left time.Duration) {
	access := l.driver.config.Access
	if _, mayBeHeld := read.RunLockHolder(access.MaxTTL); mayBeHeld {
		left = read.RunLockTTL(run.Replica)
	}
	if ahead := time.UnixMicro(int64(run.Token)).Sub(l.now()); ahead <= access.MaxTTL {
		left = max(left, ahead+min(access.TTL, ledger.RunLockDelay))
	}
	return left
}

// countAttempt takes over the backoff and the error of an attempt that the nodes show.
func (l *loop) countAttempt(last ledger.Run) {
	if last.Began.IsZero() || last.Status == ledger.StatusDone || last.Token == l.attempts.token {
		return
	}
	interrupted := last.Status != ledger.StatusFailed
	if interrupted && last.Attempt > 1 {
		last.Took = l.config.Timeout // it may have run until now, and have killed its replica
	}
	ended := clock.Earlier(last.Began.Add(last.Took), l.now())
	counted := l.attempts.after(last.Attempt, last.Token, ended)
	if interrupted && counted.count == 1 {
		counted.retryAt = ended // one crash or deploy says nothing about the tick
	}
	if interrupted && last.Replica == l.driver.config.Access.Identity { // before a restart
		counted = counted.asOwn(l.config.Claimer.Rank.Peers())
	}
	l.setAttempts(counted)
	l.noteProblem(last.At, ledger.OwedByRun,
		cmp.Or(last.Err, "the run on "+last.Replica+" was interrupted"))
}

func (l *loop) setAttempts(a attempts) {
	l.attempts = a
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tried = a
}

// run claims a tick, and blocks until its run has ended or ctx ends.
func (l *loop) run(
	ctx context.Context, t claim.Tick, runs ledger.Runs, slot *slots.Slot,
) time.Time {
	attempt := l.attempts.count + 1
	token := uint64(0)
	cause := ledger.OwedBySource
	l.ownToken = 0
	l.neverCalled.Store(0)
	if runs.NeverCalled(t.At) {
		l.neverCalled.Store(t.At.UnixMilli())
	}
	done, err := l.config.Host.Start(ctx, func(ctx context.Context) (*claim.Grant, error) {
		cause = ledger.OwedByNodes
		g, err := l.config.Claimer.ClaimOwed(ctx, t, attempt, runs, !l.inStep)
		l.driver.config.Clock.Correct()
		if err == nil {
			slot.Share() // the run may outlast the loop
			g.Slot = slot
			token = g.Fencing
			g.Missed = attempt == 1 && l.now().Sub(l.plan().due(t.At)) > t.Grace
		}
		return g, err
	})
	if err != nil {
		return l.afterFailedStart(t.At, cause, err)
	}
	l.warnIfInterrupted(t.At, runs)
	select {
	case err = <-done:
	case <-l.driver.config.Claims.Done(): // not ctx: the run of a removed job keeps its places
		return atOnce
	}
	l.justRead = true
	if err == nil {
		l.settled = t.At
		l.ownToken = token
		l.delayIdleLoad()
		return atOnce
	}
	l.inStep = false
	l.setAttempts(l.attempts.after(attempt, token, l.now()).asOwn(l.config.Claimer.Rank.Peers()))
	l.noteProblem(t.At, ledger.OwedByRun, err.Error())
	return atOnce
}

// afterFailedStart notes why a tick's run has not started, and returns the time of the next step.
func (l *loop) afterFailedStart(at time.Time, cause string, err error) time.Time {
	switch {
	case errors.Is(err, claim.ErrOutdated):
		return atOnce
	case errors.Is(err, claim.ErrTickTaken):
		return l.nextLook(0)
	}
	l.inStep = false
	l.noteProblem(at, cause, err.Error())
	if round, ok := errors.AsType[*redlock.RoundError](err); ok && round.Remaining > 0 {
		return l.nextLook(round.Remaining)
	}
	return l.nextPoll()
}

// warnIfInterrupted warns if the last attempt of a tick has begun, but has no result.
func (l *loop) warnIfInterrupted(at time.Time, runs ledger.Runs) {
	last := runs.Find(at)
	hasResult := last.Status == ledger.StatusDone || last.Status == ledger.StatusFailed
	if !last.Began.IsZero() && !hasResult {
		l.warn("schedule: a run was interrupted before its commit; running the tick again",
			"at", at, "replica", safetext.Text(last.Replica))
	}
}
