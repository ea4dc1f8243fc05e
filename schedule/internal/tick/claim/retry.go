package claim

import (
	"context"
	"errors"
	"runtime"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/window"
	"github.com/quorumlock/quorumlock/quorum"
)

// A result is the result of one try to claim a tick.
type result struct {
	grant *Grant
	err   error         // set if grant is nil
	final bool          // a retry would not help
	wait  time.Duration // delay before the retry; 0 selects the usual backoff

	winner        string // identity of the replica that has the tick, if it was found taken
	mayHaveRecord bool   // a node has shown a record of the tick, or this try may have written one
	split         bool   // contenders split the votes, and this replica has released its nodes
	unfinished    bool   // the try has sent a commit, but not started the tick; see unfinished.go
	cutOff        bool   // the tick had less time left than the nodes are known to need

	halfCommit *halfCommit // set if only another replica can start the tick
}

// A tryFunc claims a tick once, with a new owner token. The tick's time ends at deadline.
type tryFunc func(deadline time.Time) result

// retry calls the function try until a try succeeds, a failure is final, timeLeft has passed, or
// ctx ends. After a failure, retry returns the error of the last try. Each try first waits for a
// permit from c.Window, which limits how many tries this replica makes at once.
func (c *Claimer) retry(
	ctx context.Context, t Tick, timeLeft time.Duration, try tryFunc,
) (*Grant, error) {
	tries := retryTiming{total: timeLeft, deadline: time.Now().Add(timeLeft)}
	var last result
	var firstTry time.Time
	for {
		permit, err := c.Window.Enter(ctx, window.Wait{Deadline: tries.deadline,
			Closed: c.Access.Done, Offset: tries.queueOffset()})
		if err != nil {
			if last.err == nil {
				return nil, c.notSentError(t, err)
			}
			return nil, last.err
		}
		if firstTry.IsZero() {
			awaitBurst(tries.deadline, runtime.Gosched)
			firstTry = time.Now()
		}
		sentAt := time.Now()
		last = c.tryInWindow(permit, tries.deadline, try)
		if last.grant != nil {
			last.grant.Took = time.Since(firstTry)
			return last.grant, nil
		}
		pause := tries.pauseAfter(last, time.Since(sentAt), c.latestRound())
		// A stuck claim gives up early to free its slot, unless the claim has sent a commit without
		// starting the tick. The record of that commit can keep all other replicas from starting
		// the tick. If this replica gave up too, the tick would not run on time.
		givesWay := !tries.unfinished && t.blocksSlot(time.Since(firstTry), last.err)
		if last.final || ctx.Err() != nil || givesWay {
			return nil, last.err
		}
		if time.Until(tries.deadline) <= pause || !c.sleep(ctx, pause) {
			return nil, last.err
		}
	}
}

// tryInWindow calls try, and then gives the permit back with feedback on the Window's size.
func (c *Claimer) tryInWindow(permit window.Permit, deadline time.Time, try tryFunc) (r result) {
	defer func() { permit.Leave(r.feedback()) }()
	timeLeft := time.Until(deadline)
	r = try(deadline)
	r.cutOff = timeLeft > 0 && timeLeft < c.latestRound()
	return r
}

// notSentError returns the error for a claim that never got a permit from the Window.
func (c *Claimer) notSentError(t Tick, err error) error {
	switch {
	case errors.Is(err, window.ErrClosed):
		err = member.ErrStopped
	case errors.Is(err, window.ErrQueueTimeout):
		return c.NoQuorumError(ErrTickUndecided, t, quorum.Failure{},
			"not sent to the nodes: too many other ticks were queued")
	}
	return c.NoQuorumError(ErrTickUndecided, t, quorum.Failure{Err: err}, "")
}

// sleep waits for d. It returns false if ctx ends or the client is closed first.
func (c *Claimer) sleep(ctx context.Context, d time.Duration) bool {
	return clock.SleepUnless(ctx, d, c.Access.Done)
}
