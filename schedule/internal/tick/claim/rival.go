package claim

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// A halfCommit is another replica's commit that has reached some nodes, and may or may not have
// reached a majority. The "owner" is the replica that sent the commit. A "rival" is any other
// replica that claims the tick.
//
// Suppose that the nodes are A, B and C. The owner commits 03:00 on A, and B fails. A rival sees
// the record on A, and cannot read B. B may have the record too, so the rival must assume that the
// tick may have run. Until B is back, only the owner can start the tick.
//
// To start the tick, the owner needs the claim lock again. But on slow nodes, the claims of a few
// rivals could keep that lock busy all the time. So a rival pauses between its tries. While its
// claim would fail anyway, the rival only reads the records, which takes no lock.
//
// It would be simpler to omit the reads, and to double the pause after each try. But with ten
// replicas on distant nodes, a job that runs every second then fails to run almost twice as many
// ticks; see TestOneNodeFails in package ticksim.
type halfCommit struct {
	owner  string // the owner token of its records
	reads  []vote.Read
	failed vote.Set
}

// findHalfCommit returns the halfCommit that the replies to a claim show, or nil.
func (c *Claimer) findHalfCommit(out jobstore.Outcome) *halfCommit {
	failed := failedNodes(out.Errs)
	owner, _ := vote.BlockingRecord(out.Reads, failed, c.IsAbandoned)
	if owner == "" {
		return nil
	}
	return &halfCommit{owner: owner, reads: out.Reads, failed: failed}
}

// retryAsRival makes the next try after a try that has found a halfCommit. In two cases a claim
// would be useless, so retryAsRival only reads the tick's records:
//
//   - The failed nodes are known to be still unable to vote, and the last try has already ended
//     with a pause for the owner.
//   - A failed node may only be slow, and the owner still holds the claim lock.
//
// In both cases, the rival does send a claim if the records have changed. Suppose that the owner's
// commit reaches another node, and is then on a majority. Only a new claim tells the rival that the
// tick is taken. Without that claim, the rival would wait until Grace ends, and log the tick as
// undecided although the tick has run.
func (c *Claimer) retryAsRival(
	ctx context.Context, t Tick, deadline time.Time, last result,
) result {
	h, hasPaused := last.halfCommit, last.wait > 0
	reading, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	stillFail := c.cannotVote(h.failed)
	switch {
	case stillFail && hasPaused && c.hasSameRecords(reading, t, h):
		last.wait = c.pauseForNode(t)
		return last
	case !stillFail && c.isInProgress(reading, h) && c.hasSameRecords(reading, t, h):
		last.wait = c.pauseForOwner(t)
		return last
	case reading.Err() != nil:
		return last
	}
	r := c.try(ctx, t, deadline, examineRecord)
	if r.halfCommit != nil && hasPaused {
		r.wait = c.pauseForAbsentOwner(t)
	}
	return r
}

// isInProgress reports whether the owner of h still holds the claim lock on some node.
//
// A rival sends no claim during that time. Suppose that the owner's commit waits for a slow node,
// and that a rival claims now. The rival would get the lock on some nodes, and keep asking the
// others. When the owner's commit failed and the owner released the lock, the rival would win the
// lock at once. The owner's next try would then have to wait for the rival.
func (c *Claimer) isInProgress(ctx context.Context, h *halfCommit) bool {
	seen, _ := c.Access.Engine.Inspect(ctx, c.lockName())
	return slices.ContainsFunc(seen, func(s quorum.Inspection) bool { return s.Holder == h.owner })
}

// hasSameRecords reports whether the tick's records are unchanged since they were read into h. It
// reads all nodes except h.failed. The result is true if at least one node shows the same record,
// and no node shows a change or returns an error. For example, the result is false if one node is
// unchanged, but the owner's commit has reached another node.
//
// hasSameRecords returns at the first change or error, or when ctx ends. A node that has not
// answered within rivalTryTime does not affect the result. The wait is that short because the
// caller holds a permit from c.Window, for which the claims of other jobs may be waiting.
func (c *Claimer) hasSameRecords(ctx context.Context, t Tick, h *halfCommit) bool {
	ctx, cancel := context.WithTimeout(ctx, c.rivalTryTime())
	defer cancel()
	var confirmed atomic.Bool
	var peeks sync.WaitGroup
	for node, read := range h.reads {
		peeks.Go(func() {
			switch {
			case h.failed.Has(node):
			case c.stillShows(ctx, t, node, read):
				confirmed.Store(true)
			default:
				cancel()
			}
		})
	}
	peeks.Wait()
	return confirmed.Load() && !errors.Is(ctx.Err(), context.Canceled)
}

// stillShows reports whether a node answers with the same record of the tick, and with no result.
func (c *Claimer) stillShows(ctx context.Context, t Tick, node int, read vote.Read) bool {
	const locks = false
	ticks := []jobstore.TickID{{Job: c.Job, At: t.ID()}}
	peeks, err := c.Access.Store.Peek(ctx, node, ticks, locks)
	return err == nil && peeks[0].Record.Owner == read.Owner && peeks[0].Result.Owner == ""
}

// cannotVote reports whether each of the given nodes is known to be unreachable, or is not voting
// yet after a restart. The client watches for the end of both states, so a rival need not send
// claims to find out. If a node is only slow, the result is false, because only a claim can show
// that the node is fast again.
func (c *Claimer) cannotVote(nodes vote.Set) bool {
	for node := range c.Access.Nodes.Len() {
		report := c.Access.Nodes.CachedReport(node)
		nodeTime := c.Access.Clock.Now().Time().Add(report.Offset)
		if nodes.Has(node) && report.Reachable && !report.VotesFrom.After(nodeTime) {
			return false
		}
	}
	return true
}
