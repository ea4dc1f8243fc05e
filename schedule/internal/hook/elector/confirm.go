package elector

import (
	"context"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// gocron asks its hooks only once for each tick, so an Elector asks stalled nodes again. It does
// not wait for nodes that refuse connections, or that may not vote.
const (
	// stallRetryDelay is the pause before the next request.
	stallRetryDelay = 50 * time.Millisecond
	// maxStallWait keeps the ticks of a long outage from piling up under a long TTL.
	maxStallWait = 10 * time.Second
)

// storeMark records on the nodes that the leader of a term runs the tick of the given time. The
// nodes refuse if an earlier leader has recorded a time that is not at least the guard before it.
// While nodes time out, storeMark asks again until the term ends. That is safe however late the
// answer comes, because each request carries the same time.
//
// A tick can still run twice:
//   - The earlier leader's clock was ahead of the nodes' by more than a minute.
//   - The process pauses between the confirmation and the run.
//   - It waits in gocron's queue while an Elector loses and regains the lease.
func (e *Elector) storeMark(ctx context.Context, t *term, at time.Time) quorum.Confirmation {
	timedOut := func(n member.NodeErr) bool { return member.IsTimeout(n.Err) }
	for began := time.Now(); ; {
		got := e.sendMark(ctx, t, at)
		undecided := got.Verdict == vote.HoldUnknown && !got.TooNear
		stalled := undecided && slices.ContainsFunc(got.Errs, timedOut)
		if !stalled || time.Since(began) >= maxStallWait {
			return got
		}
		if got.Err = ctx.Err(); got.Err != nil {
			return got
		}
		if !clock.Sleep(t.ctx, stallRetryDelay) || t.lock.Remaining() <= 0 {
			return got
		}
	}
}

// sendMark asks the nodes once, unless ctx has ended. A cancellation does not end the wait.
//
// Suppose that the leader asks slow nodes for the tick of 03:00:00, and that a deploy calls gocron's
// Shutdown at 03:00:00.1. The nodes store the mark anyway, so the next leader will not start that
// tick. If this leader did not wait for their answer at 03:00:00.6, no replica would.
func (e *Elector) sendMark(ctx context.Context, t *term, at time.Time) quorum.Confirmation {
	if err := ctx.Err(); err != nil {
		return quorum.Confirmation{Err: err}
	}
	request, cancel := detach(ctx)
	defer cancel()
	return e.access.Engine.ConfirmLease(request, e.access.Hold(t.lock), at.UnixMilli(), e.guard)
}

// detach returns a context with the values and the deadline of ctx, which a cancellation of ctx
// does not end.
func detach(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithDeadline(context.WithoutCancel(ctx), deadline)
	}
	return context.WithCancel(context.WithoutCancel(ctx))
}
