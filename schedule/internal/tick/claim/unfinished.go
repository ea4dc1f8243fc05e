package claim

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A commit is unfinished if this replica has sent the commit, but has not started the tick. Either
// no majority answered in time, or the replica could not get the run lock. The record may be on any
// number of nodes, and only this replica knows that the tick has not started. For a tick that is
// due, the replica then takes these steps:
//
//  1. The try adds its owner token to the set Claimer.Abandoned, and releases the claim lock. An
//     answer that arrives later does not start the tick.
//  2. Claimer.retry claims the tick again with a new token, ahead of this replica's other claims,
//     and keeps the tick's slot. The new try ignores records whose token is in Abandoned. If no
//     other replica can have committed the tick, the try replaces those records. The tick then runs
//     late, but only once.
//  3. If the claim's context is canceled, as in a shutdown, finishCommit continues those tries.
//
// Meanwhile a rival can find the record. What the rival does depends on where the record is:
//
//   - If the record is on a majority, the rival gives up with ErrTickTaken.
//   - If the nodes with the record and the nodes that the rival cannot read are a majority
//     together, the tick may have run. The rival only keeps asking; see halfCommit.
//   - Otherwise the rival may replace the record and run the tick. This replica's next try then
//     finds the tick taken.
//
// If a node fails again, the commit of a second replica can stay unfinished too. Each replica must
// then assume that the other may have run the tick, until all nodes answer. In principle, the
// replica with the later commit could go on, because its commit proves that the earlier commit had
// no majority. But only the fencing tokens show which commit is later. Those tokens come from
// clocks, and "at most once" must not depend on clocks.
//
// If no try succeeds in time, the claim fails, usually with ErrTickUndecided, and package recovery
// takes over. This replica treats the tick as missed, and can catch it up. To the other replicas, a
// record on a majority looks like a run that crashed. They treat the tick as lost if the record
// says that the run would store a result; see startState.

// finishCommit continues to claim a tick after ctx was canceled while the tick's commit was
// unfinished. It gives up when no majority answers, or when c.Abort ends, as when the context of
// Shutdown expires. If no time is left for a try, finishCommit returns lastErr.
//
// finishCommit ignores the cancellation of ctx, but obeys the deadline of ctx. For a job from a
// Source, that deadline says how long the job's row is known to be current. After the deadline, the
// row may have been edited or deleted.
func (c *Claimer) finishCommit(ctx context.Context, t Tick, lastErr error) (*Grant, error) {
	timeLeft := min(t.TimeLeft(c.Now()), maxFinishTime)
	if deadline, ok := ctx.Deadline(); ok {
		timeLeft = min(timeLeft, time.Until(deadline))
	}
	if timeLeft <= 0 {
		return nil, lastErr
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeLeft)
	defer cancel()
	if c.Abort != nil {
		defer context.AfterFunc(c.Abort, cancel)()
	}
	return c.retry(ctx, t, timeLeft, func(deadline time.Time) result {
		r := c.try(ctx, t, deadline, examineRecord) // the record is this replica's own
		r.unfinished = true
		r.final = r.final || lacksMajority(r.err)
		return r
	})
}

// failedNodes returns the nodes that have an error.
func failedNodes(errs []member.NodeErr) (failed vote.Set) {
	for _, e := range errs {
		failed |= 1 << e.Node
	}
	return failed
}
