package claim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// MinAttemptDelay is how long a run must have neither a run lock nor a result before the tick's
// next attempt may start. Suppose that a run finishes during an outage of the nodes, and that its
// run lock expires. When the nodes are back, the run's replica needs this time to store the result;
// see Grant.ConfirmResult. Without the delay, another replica could repeat the finished run.
const MinAttemptDelay = 5 * time.Second

// startOnTime starts a tick that no other replica can have run, unless the job is paused. It
// releases the claim lock.
func (c *Claimer) startOnTime(
	ctx context.Context, t Tick, out jobstore.Outcome, ttl time.Duration,
) result {
	if err := ctx.Err(); err != nil {
		out.Abandon()
		return result{err: c.NoQuorumError(ErrTickUndecided, t,
			quorum.Failure{Votes: out.Votes, Err: err}, "")}
	}
	ctx = context.WithoutCancel(ctx) // no other replica can start a tick that this one has committed
	pause := c.Controls.Pause(c.Job, out.Pause)
	if t.InSlot && pause.InForce() && !pause.Covers(t.local.Add(spec.MaxDefaultGrace).UnixMilli()) {
		// A tick that needs a slot gets no record if the pause began more than MaxDefaultGrace
		// (30 s) after the tick was due. Suppose that the tick of 03:00 waits for a slot until
		// 03:20, and that the job is paused at 03:10. The tick must not start during the pause. But
		// if the tick were committed as paused, it would never be caught up or reported, although
		// it was due long before the pause.
		out.Abandon()
		return result{final: true, err: &Error{Kind: ErrTickUndecided, Job: c.Job, At: t.At,
			Cause: redlock.ErrHeld, Detail: "the job was paused while the tick waited for a slot"}}
	}
	// Suppose that the tick of 03:00 is claimed at 03:00:10. A pause that began at 03:00:05 stops
	// the tick, because that pause is in force. A pause from 02:00 to 03:00:05 stops the tick too,
	// because the tick was due during that pause.
	if pause.InForce() || pause.Covers(t.local.UnixMilli()) {
		defer out.Abandon()
		return c.commitPaused(ctx, t, out, ttl)
	}
	if t.OwnRun != nil {
		defer out.Abandon()
		r := c.yieldToOwnRun(ctx, t, out, ttl)
		c.noteBlockingRun(t, r.err)
		return r
	}
	r := c.start(ctx, t, out, ttl, skipOnOverlap)
	c.noteBlockingRun(t, r.err)
	if r.grant != nil && r.grant.Lock != nil {
		// AbandonSoon delays the release of the claim lock by a few milliseconds. After a short run,
		// one command can then release both the claim lock and the run lock. The delay holds up no
		// other replica, because a replica that finds the tick record does not need the lock.
		out.AbandonSoon()
	} else {
		out.Abandon()
	}
	return r
}

// commitPaused commits a tick as paused. The caller holds the claim lock.
func (c *Claimer) commitPaused(
	ctx context.Context, t Tick, out jobstore.Outcome, ttl time.Duration,
) result {
	if err := c.commit(ctx, t, out, ttl, jobscript.StatePause); err != nil {
		return result{err: err}
	}
	newGrant(t, out).recordPaused()
	return result{err: c.takenError(t, out.Token, jobscript.StatePause), final: true}
}

// commitSkipped commits a tick as skipped. held says which replica has the run lock.
func (c *Claimer) commitSkipped(
	ctx context.Context, t Tick, out jobstore.Outcome, ttl time.Duration, held error,
) result {
	if err := c.commit(ctx, t, out, ttl, jobscript.StateSkip); err != nil {
		return result{err: err}
	}
	// Also store a run result, so that every node shows the tick as skipped. A result goes to all
	// nodes. The commit has reached only the nodes that granted the claim, which may be a bare
	// majority.
	newGrant(t, out).RecordResult(jobscript.OutcomeSkip, t.At.UTC(), 0, nil)
	return result{final: true, err: &Error{Kind: ErrTickOverlap, Job: c.Job, At: t.At,
		Detail: overlapDetail, Cause: held}}
}

// An overlapPolicy says what happens to a committed tick if the previous run has the run lock.
//
// Suppose that a run lasts from 03:00 to 03:02. The tick of 03:01 is due during that run, so it is
// skipped. A catch-up run for the missed tick of 02:00 may also try to start at 03:01. That
// catch-up run must not be skipped, but is tried again later.
type overlapPolicy int

const (
	skipOnOverlap  overlapPolicy = iota // an on-time tick is committed again as skipped
	retryOnOverlap                      // a late tick is left for a retry
)

// start starts an attempt of a scheduled tick. The caller holds the claim lock.
func (c *Claimer) start(
	ctx context.Context, t Tick, out jobstore.Outcome, ttl time.Duration, policy overlapPolicy,
) (r result) {
	// Package locker sets t.WaitsForRun, for example for a gocron job in singleton mode with
	// LimitModeWait. Suppose that the tick of 03:00 is due during a run that ends at 03:00:05. The
	// locker claims the tick again and again until that run has ended. With commitThenLock, the
	// first claim would close the tick as skipped.
	if (c.WaitForRun || t.WaitsForRun) && t.Retry.Number == 0 {
		r = c.lockThenCommit(ctx, t, out, ttl, c.startState(t), ErrTickWaits)
	} else {
		r = c.commitThenLock(ctx, t, out, ttl, policy)
	}
	if r.grant != nil {
		r.grant.Repeatable = c.MaxAttempts > 1
	}
	return r
}

// commitThenLock commits a tick and then acquires the run lock.
//
// The order matters. Suppose that a replica took the run lock first, and died before its commit.
// The next replica to claim the tick would find the run lock held. It would assume that the
// previous run is still in progress, and skip the tick.
func (c *Claimer) commitThenLock(
	ctx context.Context, t Tick, out jobstore.Outcome, ttl time.Duration, policy overlapPolicy,
) result {
	if err := c.commit(ctx, t, out, ttl, c.startState(t)); err != nil {
		return result{err: err} // not final: the tick is claimed again
	}
	lock, overlaps, err := c.acquireRunLock(ctx, out, ttl)
	switch {
	case err == nil:
		g := newGrant(t, out)
		g.Lock = lock
		return result{grant: g}
	case overlaps && policy == skipOnOverlap:
		return c.commitSkipped(ctx, t, out, ttl, err)
	}
	c.Abandoned.add(out.Token, t) // the tick is committed, so only this replica can retry it
	return c.notStarted(t, err)
}

// lockThenCommit acquires the run lock and then commits the given state. If another run holds the
// run lock, lockThenCommit writes nothing, and returns an error of the kind onOverlap.
//
// This order is for a tick that may wait for a run. Suppose that the tick of 03:00 waits for a run
// that ends at 03:10, and that the waiting replica stops at 03:05. If the tick had a record, no
// other replica could start the tick.
//
// With this order, a replica that dies before its commit leaves a run lock behind. That lock only
// delays the tick, because the next replica waits for the lock too.
func (c *Claimer) lockThenCommit(
	ctx context.Context, t Tick, out jobstore.Outcome, ttl time.Duration, state string,
	onOverlap error,
) result {
	lock, overlaps, err := c.acquireRunLock(ctx, out, ttl)
	switch {
	case overlaps:
		return result{final: true, err: &Error{Kind: onOverlap, Job: c.Job, At: t.At,
			Detail: runInProgress, Cause: err}}
	case err != nil:
		return c.notStarted(t, err)
	}
	ctx = context.WithoutCancel(ctx) // to other clients, a commit means that the run has begun
	if err := c.commit(ctx, t, out, ttl, state); err != nil {
		if lock != nil {
			_ = lock.Unlock(ctx) // if this fails, the release continues in the background
		}
		return result{err: err}
	}
	g := newGrant(t, out)
	g.Lock = lock
	return result{grant: g}
}

// notStarted returns the result of a claim that was won but could not get the run lock.
func (c *Claimer) notStarted(t Tick, cause error) result {
	return result{final: errors.Is(cause, redlock.ErrClosed),
		err: &Error{Kind: ErrTickUndecided, Job: c.Job, At: t.At,
			Detail: "the run could not be started", Cause: cause}}
}

// startState returns the state to commit for a tick that is about to run. For a further attempt,
// the state is the attempt's number.
//
// StateOnce tells a scan that the run will store a result, and StateRun does not. A scan reports a
// tick with StateOnce as lost if the tick has neither a result nor a run lock. Under AllowOverlap
// there is no run lock, so a long run would look lost. Under AllowOverlap the state is therefore
// StateRun, even if the run stores a result.
func (c *Claimer) startState(t Tick) string {
	switch {
	case t.Retry.Number > 0:
		return strconv.Itoa(t.Retry.Number)
	case c.MaxAttempts > 1:
		return jobscript.StateTry
	case t.Recorder.KeepsResults() && !c.AllowOverlap:
		return jobscript.StateOnce
	}
	return jobscript.StateRun
}

// acquireRunLock acquires the run lock for a claim that was won. After an error the run must not
// start. The second result is true if the error means that another run of the job is in progress.
//
// Under AllowOverlap, acquireRunLock returns a nil lock, because the commit alone makes a tick run
// once. The price is that the job's ticks get no further attempts. A separate run lock for each
// tick would be possible, but would cost ten commands and a fencing counter.
func (c *Claimer) acquireRunLock(
	ctx context.Context, out jobstore.Outcome, ttl time.Duration,
) (lock *redlock.Lock, overlaps bool, err error) {
	// A run in progress on this replica counts as an overlap, even if the run lock is free. Suppose
	// that a run starts here at 03:00, loses its run lock in an outage, and goes on until 03:03.
	// The tick of 03:02 could get the lock, and this replica would run the job twice at once.
	if c.RunsHere != nil {
		if run := c.RunsHere(c.Job); run != nil {
			return nil, true, c.Access.Error("lock", keyspace.RunLock+c.Job,
				quorum.Failure{Kind: redlock.ErrHeld, Holder: run.owner})
		}
	}
	if !c.AllowOverlap {
		lock, err = c.Access.TryLock(ctx, keyspace.RunLock+c.Job)
		switch {
		case errors.Is(err, redlock.ErrHeld):
			return nil, true, err
		case errors.Is(err, redlock.ErrNoQuorum):
			return nil, false, err
		case err != nil: // ErrClosed, or ctx ended before the first message
			failure := quorum.Failure{Err: ctx.Err()}
			if errors.Is(err, redlock.ErrClosed) { // otherwise the error would say "no quorum"
				failure.Err = member.ErrStopped
			}
			return nil, false, c.Access.Error("tick", c.Job, failure)
		}
	}
	if err := c.checkNotOvertaken(ctx, out, ttl); err != nil {
		if lock != nil {
			_ = lock.Unlock(ctx)
		}
		return nil, false, err
	}
	return lock, false, nil
}

// checkNotOvertaken returns an error if another claim of the job may have been won after this one.
//
// Suppose that this replica commits 03:00, and stalls until 03:01:30. Another replica has run 03:01
// by then, with a larger fencing token. If 03:00 started now, a later run would have a smaller
// token.
//
// While this claim still has the claim lock, no other claim can have been won. If the claim lock
// has expired, checkNotOvertaken reads the nodes' fencing counters, which every claim raises. If a
// majority of the counters still equal this claim's fencing token, there was no later claim. A
// claim that is won after this check cannot start a run first, because the caller already holds the
// run lock, if the job has one.
//
// Claiming the tick again, instead of reading the counters, would also be safe. But it would take
// three times as long on a busy machine, where many ticks stall at once.
func (c *Claimer) checkNotOvertaken(
	ctx context.Context, out jobstore.Outcome, ttl time.Duration,
) error {
	if c.Access.Engine.Validity(ttl, out.Started) > 0 {
		return nil
	}
	seen, err := c.Access.Engine.Inspect(ctx, c.lockName())
	found := quorum.Failure{Err: err}
	for i, s := range seen {
		switch {
		case s.Err != nil:
			found.Errs = append(found.Errs, member.NodeErr{Node: i, Err: s.Err})
		case s.Counter == out.Fencing:
			found.Votes++
		}
	}
	if found.Votes >= c.Access.Nodes.Quorum() {
		return nil
	}
	return fmt.Errorf("this replica stalled, and a later run may have started in the meantime: %w",
		c.Access.Error("tick", c.Job, found))
}

// commit writes the tick record. It returns an error unless a majority has confirmed the write
// while the claim lock was valid. After an error, the caller must not start the tick, although any
// number of nodes may have the record. This replica can claim the tick again; see unfinished.go.
func (c *Claimer) commit(
	ctx context.Context, t Tick, out jobstore.Outcome, ttl time.Duration, state string,
) error {
	committed, errs, err := c.Access.Store.CommitTick(ctx, jobstore.Commit{
		Name: c.lockName(), Token: out.Token, Tick: t.ID(), Fencing: out.Fencing,
		State: state, Grace: t.Grace, Retention: t.RecordTTL(), From: t.coveredFrom(),
		Started: out.Started, TTL: ttl, Deadline: t.deadline,
	}, c.commitNodes(t, out))
	if committed {
		return nil
	}
	c.Abandoned.add(out.Token, t)
	// Give the next claim lock a longer TTL, because the nodes may have been too slow for this one.
	// But keep the TTL if the commit failed only because a minority of the nodes failed.
	//
	// Suppose that one of three nodes grants the claim, and then stops answering. The commit waits
	// for that node until the claim lock expires. The next claim can do without the node, so it
	// needs no more time. With a longer TTL, the next such failure would block a commit for longer,
	// perhaps until the tick has no time left.
	//
	// A node that refused the claim only because its clock is slightly behind does not count as
	// failed, because it will vote for the next claim; see soonDueOn.
	failed := failedNodes(errs) | (failedNodes(out.Errs) &^ t.soonDueOn(out.Reads, ttl))
	minorityFailed := len(errs) > 0 && failed.Len() < c.Access.Nodes.Quorum()
	if !minorityFailed {
		c.recordSlowCommit(out)
	}
	return c.NoQuorumError(ErrTickUndecided, t,
		quorum.Failure{Votes: out.Votes, Errs: errs, Err: err},
		"Redis did not confirm the commit")
}

// commitNodes returns the nodes to send a commit to. These are normally all nodes that granted the
// claim, including those that answered after the majority was reached.
//
// Nodes that have lost their data are left out if another replica may already have started attempt
// 2 of the tick. That is possible if the job allows several attempts, and either some node has a
// record of the tick, or the tick is older than MinAttemptDelay.
//
// Suppose that this replica abandons its commit of 03:00. Another replica sees the record, and
// starts attempt 2 on nodes A and B. B then restarts empty. This replica ignores its own abandoned
// record, so it finds the tick free, and commits again. Node A refuses that commit because of
// attempt 2. But B and C would accept it, and the tick would start once too often.
func (c *Claimer) commitNodes(t Tick, out jobstore.Outcome) vote.Set {
	if t.commitTo != 0 {
		return t.commitTo
	}
	if t.Retry.Number > 0 {
		// A further attempt goes only to nodes that have kept their data for the tick. A node that
		// has restarted empty may have lost a run result, and would accept another attempt of a
		// tick that has already finished.
		return t.Retry.Nodes
	}
	nodes := out.Hold.Voters()
	mayHaveRun := func(r vote.Read) bool {
		return r.Owner != "" || r.Time-t.ID() > MinAttemptDelay.Milliseconds()
	}
	if c.MaxAttempts > 1 && slices.ContainsFunc(out.Reads, mayHaveRun) {
		for i, r := range out.Reads {
			// Knows is false for a node that has restarted since the tick, even if the node has
			// reloaded its data. Under WithCatchUpAfterRestart, t.Trusted holds the nodes with
			// reloaded data, and they still get the commit. Otherwise a catch-up run could not
			// commit after a restart of all nodes.
			if !r.Knows && !t.Trusted.Has(i) {
				nodes &^= 1 << i
			}
		}
	}
	return nodes
}

// IsAbandoned reports whether an owner token belongs to a claim of this replica that may have
// committed a tick but never started it.
func (c *Claimer) IsAbandoned(token string) bool { return c.Abandoned.has(token) }
