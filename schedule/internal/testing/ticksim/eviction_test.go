package ticksim

import (
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/long"
)

// TestEviction simulates nodes that evict keys. Each seed has one simulation in which only keys
// with a TTL vanish and nothing else fails, and one in which any key can vanish during all other
// faults. It takes the same environment variables as TestDeploys.
func TestEviction(t *testing.T) {
	t.Parallel()
	first, seeds := seedsOf(t, 2)
	var scenarios []*scenario
	for i := range seeds {
		for _, policy := range []string{evictsVolatile, evictsAll} {
			sc := newDeployScenario(first+i, wholeDays())
			sc.changing, sc.evicts, sc.faultFree = false, policy, policy == evictsVolatile
			sc.length /= time.Duration(long.Size(2, 6))
			if sc.seed%2 == 1 {
				sc.nodes = 1
			}
			scenarios = append(scenarios, sc)
		}
	}
	if got := simulateAll(t, scenarios); 2*got.missed.Load() >= got.due.Load() {
		t.Errorf("%d of %d ticks did not run, want less than half", got.missed.Load(), got.due.Load())
	}
}

// The values of scenario.evicts.
const (
	evictsVolatile = "volatile-random"
	evictsAll      = "allkeys-random"
)

// evictKeys makes all nodes evict most of their keys, mostly close to a tick. Without other faults
// it spares the first second after a tick, in which an eviction can cost that tick.
func (cl *cluster) evictKeys() {
	const period = 30 * time.Second // every tick is a multiple
	r := cl.rand(evictionStream)
	for !cl.isOver() {
		offset := between(r, 0, pick(r, 8*cl.maxDelay, time.Second, period/2))
		if cl.faultFree {
			offset = pick(r, time.Second+offset, period-time.Second/10)
		}
		time.Sleep(time.Until(time.Now().Truncate(period).Add(period + offset)))
		for _, n := range cl.nodes {
			keys := n.Evict(func(k fakenode.Key) bool {
				if k.TTL == fakenode.NoExpiry {
					return cl.evicts == evictsAll && r.IntN(8) == 0
				}
				return r.IntN(4) > 0
			})
			cl.trace.Printf(n.Name(), "fault: evicts %q", keys)
		}
	}
}

// checkEvicted checks the promises that hold under eviction, and returns all violations. onRunStart
// has already checked that no tick runs twice.
func (c *checker) checkEvicted() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, j := range c.jobs() {
		for _, at := range j.due(c.from, c.start.Add(c.length)) {
			id := tickID{j.name, at.UnixMilli()}
			h := c.logOf(id)
			c.counts.due.Add(1)
			c.counts.ran.Add(int64(len(h.runs)))
			c.counts.reported.Add(int64(len(h.reports)))
			if len(h.runs) == 0 {
				c.counts.missed.Add(1)
			} else if slices.Contains(h.reports, "miss") {
				c.Errorf("%v was reported as missed, but ran: %v", id, h)
			}
			if c.faultFree && (len(h.runs) == 0 || h.runs[0].began.Sub(at) > actWithin) {
				c.Errorf("%v did not start on time: %v", id, h)
			}
		}
	}
	return c.errs
}
