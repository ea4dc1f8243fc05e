package claim

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/redlock"
)

// ErrOutdated means that ClaimOwed had to wait for the claim lock, perhaps because of HoldClaims.
// The checkpoint may have moved meanwhile, so the caller should load it again.
var ErrOutdated = errors.New("schedule: the checkpoint may have moved during the claim")

// ClaimOwed claims a tick that the job's checkpoint shows as not done, even if the tick has a
// record. The caller first reads the job's runs from the nodes, and then loads the checkpoint. It
// passes those runs as the argument seen. The error matches ErrTickTaken if another run has started
// since the caller read the runs, or if the job is paused.
//
// ClaimOwed returns ErrOutdated if it had to wait for HoldClaims, and the argument late is true.
// Suppose that an operator calls Skip, which uses HoldClaims while it moves the checkpoint past
// 03:00. The claim of 03:00 waits, and then wins. The caller's copy of the checkpoint still shows
// 03:00 as owed, so the caller must load the checkpoint again.
//
// The caller sets late to false while the job is in step, that is, while the caller does not load
// the checkpoint for each tick. An operator is unlikely to skip a tick that is on time.
//
// ClaimOwed blocks for a few times NodeTimeout, or until ctx ends. On failure it holds no lock.
func (c *Claimer) ClaimOwed(
	ctx context.Context, t Tick, attempt int, seen ledger.Runs, late bool,
) (*Grant, error) {
	state := jobscript.StateTry
	if attempt > 1 {
		state = strconv.Itoa(attempt)
	}
	waited, newest := false, seen.NewestToken(t.At)
	g, err := c.retry(ctx, t, c.owedClaimTime(), func(deadline time.Time) result {
		ttl := c.claimTTL(maxBaseTTL)
		out := c.acquire(ctx, c.newRequest(t, ttl, deadline))
		defer out.Abandon()
		// mayHaveRun decides whether to call ranSince, which costs a read. A first attempt needs
		// that read only if some node has a record of the tick. Suppose that this replica loads the
		// checkpoint, and that a peer runs the tick before this claim is won. Without the read,
		// this replica would start the tick again, and its commit would delete the result of the
		// peer's run.
		mayHaveRun := attempt > 1 ||
			slices.ContainsFunc(out.Reads, func(r vote.Read) bool { return r.Owner != "" })
		switch {
		case out.Verdict != vote.Won:
			// Any failed try counts as a wait for HoldClaims, unless another replica's claim has
			// the lock. The owner token of a claim ends in ClaimSuffix. If a wait for a claim led
			// to ErrOutdated too, two replicas could keep making each other give up, and neither
			// would run the tick.
			waited = waited || !strings.HasSuffix(out.Holder, ledger.ClaimSuffix)
			return result{err: c.RoundError(ErrTickUndecided, t, out, ""), wait: out.Early,
				final: out.Err != nil, split: out.Verdict == vote.Split}
		case c.Controls.Pause(c.Job, out.Pause).InForce(), mayHaveRun && c.ranSince(ctx, t, newest):
			return result{err: ErrTickTaken, final: true}
		case waited && late:
			return result{err: ErrOutdated, final: true}
		}
		// An earlier attempt may have stored a result, such as a failure. The nodes refuse a commit
		// for a tick that has such a result, unless the commit has a deadline; see commit.lua. So
		// set a deadline.
		t.deadline = c.Now().Add(maxRequestWait).UnixMilli()
		// Add this try's own fencing token to the known runs. Suppose that the commit below is
		// confirmed too late. The try fails, but the commit stays on the nodes. In the next try,
		// ranSince would mistake that commit for another replica's run, and the claim would give
		// up.
		newest = max(newest, out.Fencing)
		return c.lockThenCommit(ctx, t, out, ttl, state, ErrTickTaken)
	})
	if err == nil {
		g.Attempt = attempt
		g.Repeatable = true
	}
	return g, err
}

// HoldClaims acquires the job's claim lock, so that no replica can start a run of the job until the
// caller releases the lock. It does not wait for the lock, and does not affect a run in progress.
func (c *Claimer) HoldClaims(ctx context.Context) (*redlock.Lock, error) {
	return c.Access.TryLock(ctx, c.lockName())
}

// ranSince reports whether a run of t, or of a later tick, may have started since the caller last
// read the job's runs. The argument token is the largest fencing token that the caller knows for
// those ticks. If no majority answers, a newer run cannot be ruled out, so the result is true.
//
// Suppose that this replica loads the checkpoint at 03:00:00, and that another replica runs the
// tick at 03:00:01. This replica's copy of the checkpoint still shows the tick as owed. Without
// this check, this replica would start the tick again.
func (c *Claimer) ranSince(ctx context.Context, t Tick, token uint64) bool {
	read, _ := c.Access.Store.ReadJob(ctx, c.Job)
	return !read.Answered() || read.Runs().NewestToken(t.At) > token
}

// RecordCommitted stores a success for a run whose transaction has committed, unless the nodes show
// a success already. It reports whether it has sent a result, and does not block.
//
// Suppose that a replica dies at 03:00:05, just after its COMMIT. The work is done, but the history
// would show the tick as lost.
func (r *Recorder) RecordCommitted(run ledger.Run) bool {
	if !run.HasCheckpoint || run.Status == ledger.StatusDone || !run.MayHaveSucceeded() {
		return false
	}
	// Give the success a larger fencing token than the run has. The run's replica may have sent a
	// failure, for example because the database's reply to COMMIT was lost. If that failure reached
	// the nodes later, and had the same token, it would replace this success.
	g := Grant{At: run.At, Attempt: max(run.Attempt, 1), Fencing: run.Token + 1, owner: run.Owner,
		recorder: r}
	g.RecordResult(jobscript.OutcomeOK, cmp.Or(run.Began, run.At), run.Took, nil)
	return true
}
