package inspect

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A nodeCheck is the result of the last health check of a node.
type nodeCheck struct {
	report guard.NodeReport
	sentAt time.Time // when the check in flight was sent; zero: none
}

func (c nodeCheck) lastLatency() time.Duration {
	if !c.report.Reachable {
		return 0
	}
	return c.report.Latency
}

// Nodes returns the last known state of each node. A node whose check is overdue counts as not
// answering.
func (c *Cache) Nodes() []guard.NodeReport {
	c.mu.Lock()
	checks := slices.Clone(c.checks)
	c.mu.Unlock()
	var all []guard.NodeReport
	for i, n := range checks {
		switch state := c.store.Nodes().CachedReport(i); {
		case state.Joining:
			n.report = state
		// Half the limit, because the check is sent a little after the HTTP request starts to wait.
		case !n.sentAt.IsZero() && time.Since(n.sentAt) >= max(unresponsiveAfter/2, 2*n.lastLatency()):
			n.report = guard.NodeReport{Err: fault.Unreachable.New("does not answer")}
		case n.report.Err == nil && (!n.report.Reachable || state.Err != nil):
			n.report = state // the node was never checked, or has failed since
		}
		all = append(all, n.report)
	}
	return all
}

// hasQuorum reports whether a majority of the nodes votes.
func (c *Cache) hasQuorum() bool {
	return c.isMajority(func(n guard.NodeReport) bool { return n.Err == nil })
}

// majorityAnswers reports whether a majority of the nodes answers, whether or not they vote.
func (c *Cache) majorityAnswers() bool {
	return c.isMajority(func(n guard.NodeReport) bool { return n.Reachable })
}

func (c *Cache) isMajority(counts func(guard.NodeReport) bool) bool {
	all, n := c.Nodes(), 0
	for _, report := range all {
		if counts(report) {
			n++
		}
	}
	return n >= vote.Majority(len(all))
}

// startChecks calls checkNodes in the background, and blocks for at most checkHeadStart. The channel
// is closed when all checks have ended.
func (c *Cache) startChecks() <-chan struct{} {
	checked := make(chan struct{})
	go func() {
		defer close(checked)
		c.checkNodes()
	}()
	await(context.Background(), checked, checkHeadStart)
	return checked
}

// checkNodes checks each node separately, so that the page can show which nodes are slow. It
// skips a node whose previous check is still in flight.
func (c *Cache) checkNodes() {
	var all sync.WaitGroup
	defer all.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.checks {
		if !c.checks[i].sentAt.IsZero() {
			continue
		}
		c.checks[i].sentAt = time.Now()
		all.Go(func() {
			report := c.store.CheckNode(context.Background(), i)
			c.mu.Lock()
			defer c.mu.Unlock()
			c.checks[i] = nodeCheck{report: report}
		})
	}
}

// Probe checks the nodes in the background, so that the client notices a node that has stopped
// answering. It does not block.
func (c *Cache) Probe() { c.probeRefresh.start(c.probe) }

func (c *Cache) probe() {
	var all sync.WaitGroup
	for i := range c.store.Nodes().Len() {
		all.Go(func() { c.store.CheckNode(context.Background(), i) })
	}
	all.Wait()
}
