package ticksim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// counts holds the totals of all simulations in a test. It is safe for concurrent use.
type counts struct {
	simulations, due, ran         atomic.Int64
	twice, missed, missedInOutage atomic.Int64
	caughtUp, attempts, read      atomic.Int64
	reported, unreported          atomic.Int64
	claims, claimsCut, commitsCut atomic.Int64
	commitsLost                   atomic.Int64
	crashes, freezes, redeploys   atomic.Int64
	nodesFailed, nodesLostData    atomic.Int64
	duePaused, canceled           atomic.Int64

	failedSimulations atomic.Int64

	// Of the ticks in due, these were checked for a report and fell within the life of their job.
	reportable atomic.Int64
	excused    unreportedTicks

	mu      sync.Mutex // guards the fields below
	reasons map[string]int
	excuses map[string]int         // by excuse.what
	seeds   map[*excuse][]uint64   // of TestProgress that needed each excuse
	actions map[string]actionCount // by operation and outcome
}

// An actionCount counts the actions with one operation and one outcome.
type actionCount struct{ all, duringFault int }

func actionKey(op operation, outcome string) string { return string(op) + ": " + outcome }

// action counts the outcome of an action.
func (c *counts) action(op operation, outcome string, duringFault bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.actions == nil {
		c.actions = make(map[string]actionCount)
	}
	n := c.actions[actionKey(op, outcome)]
	n.all++
	if duringFault {
		n.duringFault++
	}
	c.actions[actionKey(op, outcome)] = n
}

func (c *counts) reason(why string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.reasons == nil {
		c.reasons = make(map[string]int)
	}
	c.reasons[why]++
}

// excuse counts one use of an excuse.
func (c *counts) excuse(e *excuse) {
	c.reason("excused: " + e.what)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.excuses == nil {
		c.excuses = make(map[string]int)
	}
	c.excuses[e.what]++
}

// excuseSeed records that a seed has needed an excuse. A seed with two scenarios counts once.
func (c *counts) excuseSeed(e *excuse, seed uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seeds == nil {
		c.seeds = make(map[*excuse][]uint64)
	}
	if !slices.Contains(c.seeds[e], seed) {
		c.seeds[e] = append(c.seeds[e], seed)
	}
}

// excuseUnreported counts a tick that has no result and no report, and its excuse.
func (c *counts) excuseUnreported(tick unreportedTick) {
	c.excuse(tick.why)
	c.excused.add(tick)
}

// missedShare returns the share of due ticks that did not run, excluding ticks during outages.
func (c *counts) missedShare() float64 {
	return float64(c.missed.Load()-c.missedInOutage.Load()) / float64(max(c.due.Load(), 1))
}

// cutShare returns the share of won claims whose replica was disconnected before its commit.
func (c *counts) cutShare() float64 {
	return float64(c.claimsCut.Load()) / float64(max(c.claims.Load(), 1))
}

func (c *counts) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "simulations=%d ticks due=%d runs=%d twice=%d missed=%d"+
		" (%.3f %% excluding outages)\n",
		c.simulations.Load(), c.due.Load(), c.ran.Load(), c.twice.Load(), c.missed.Load(),
		100*c.missedShare())
	fmt.Fprintf(&b, "caught up=%d retries=%d reported=%d unreported without an excuse=%d;"+
		" history entries checked=%d\n", c.caughtUp.Load(), c.attempts.Load(), c.reported.Load(),
		c.unreported.Load(), c.read.Load())
	if due := c.reportable.Load(); due > 0 {
		b.WriteString(c.excused.summary(due))
	}
	fmt.Fprintf(&b, "claims=%d cut off before the commit=%d (%.1f %%), of these during the commit=%d;"+
		" commits lost on a majority=%d\n", c.claims.Load(), c.claimsCut.Load(), 100*c.cutShare(),
		c.commitsCut.Load(), c.commitsLost.Load())
	fmt.Fprintf(&b, "replicas: crashes=%d freezes=%d redeploys=%d;"+
		" nodes: failed=%d restarted empty=%d\n", c.crashes.Load(), c.freezes.Load(),
		c.redeploys.Load(), c.nodesFailed.Load(),
		c.nodesLostData.Load())
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.actions) > 0 {
		fmt.Fprintf(&b, "ticks due during a pause=%d runs canceled=%d\n", c.duePaused.Load(),
			c.canceled.Load())
	}
	for _, key := range slices.Sorted(maps.Keys(c.actions)) {
		n := c.actions[key]
		fmt.Fprintf(&b, "%6d  %s (%d during a fault)\n", n.all, key, n.duringFault)
	}
	for _, why := range slices.Sorted(maps.Keys(c.reasons)) {
		fmt.Fprintf(&b, "%6d  %s\n", c.reasons[why], why)
	}
	return b.String()
}
