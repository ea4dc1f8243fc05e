package redlock

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// resumeSpread spreads the calls that wait for the same quarantine. Several deliveries of one
// handle would otherwise split the nodes between them, and all fail.
const resumeSpread = 200 * time.Millisecond

// The limits of a pause between two swaps. A node's clock can be slightly slow, and an operator can
// end a quarantine early.
const minResumePause, maxResumePause = 10 * time.Millisecond, time.Second

// awaitSwap swaps the handle's owner token, and repeats that while only a quarantine prevents it.
// Each try extends the keys.
//
// Suppose that Redis saves a snapshot at 03:00:00, a first client resumes the handle at 03:00:01,
// and Redis crashes at 03:00:02. The key comes back with the handle's token, just as after a clean
// restart without that client. So Resume can neither refuse the handle, nor return before that
// client's lock has ended.
func (c *Client) awaitSwap(
	ctx context.Context, h handle, o lockOptions, voters vote.Set,
) quorum.Extension {
	name, began := string(h.Name), time.Now()
	for {
		token := vote.NewToken(c.cfg.Identity) // a late undo must not take a later swap back
		swap := c.engine.Swap(ctx, name, h.Token, token, o.ttl, time.Duration(h.TTL), h.Fencing,
			voters)
		left := c.untilSwapCounts(swap)
		patience := cmp.Or(o.maxWait, never) - time.Since(began)
		if left == 0 || patience <= 0 {
			return swap
		}
		c.nodeLog.QuarantineWait(name, left, o.reserved)
		pause := min(left+rand.N(resumeSpread), patience, o.ttl/3, maxResumePause)
		if !clock.SleepUnless(ctx, pause, c.closing) {
			swap.Err = cmp.Or(ctx.Err(), member.ErrStopped)
			return swap
		}
	}
}

// untilSwapCounts returns the time until enough nodes have left their quarantine for a swap. It
// returns 0 if the swap is decided, or if waiting would not help.
func (c *Client) untilSwapCounts(swap quorum.Extension) time.Duration {
	if swap.Err != nil || swap.Verdict != vote.HoldUnknown {
		return 0
	}
	var waits []time.Duration
	for _, failed := range swap.Errs {
		if wait, ok := errors.AsType[*WaitError](failed.Err); ok {
			waits = append(waits, wait.Left)
		} else if errors.Is(failed.Err, fault.ErrRestarted) {
			waits = append(waits, 0) // the next try shows its quarantine
		}
	}
	missing := c.nodes.Quorum() - swap.Tally.Ours
	if missing > len(waits) {
		return 0
	}
	slices.Sort(waits)
	return max(waits[missing-1], minResumePause)
}
