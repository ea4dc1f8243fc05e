package sim

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

const rateLimit = "ERR rate limit exceeded"

// A briefFault starts a fault of a node, and returns the function that ends it.
type briefFault func(*fakenode.Node) (what string, end func())

// injectBriefFaults runs until the actors have ended. Its faults overlap, and some hit all nodes.
func (cl *cluster) injectBriefFaults() {
	r := cl.rand(briefFaultStream)
	if cl.Replays {
		cl.injectReplays(r)
		return
	}
	// With only a few kinds in a scenario, each combination of them is frequent in some scenarios.
	all := cl.briefFaults(r)
	kinds := []briefFault{cl.restartLater, pick(r, all...), pick(r, all...), pick(r, all...)}
	if cl.Admits {
		kinds = append(kinds, cl.flushLater)
	}
	if cl.Nodes > 1 && r.IntN(4) > 0 {
		// This stands for a fault that falls between a node's vote and a later step.
		n, step := pick(r, cl.nodes...), pick(r, "raise", "extend", "swap", "release")
		cl.checker.record("faults", n.Name()+" refuses each "+step, nil)
		n.Refuse(rateLimit, step)
		defer n.Refuse("", step)
	}
	var running sync.WaitGroup
	defer running.Wait()
	for cl.pause(upTo(r, cl.TTL)) {
		start, length := pick(r, kinds...), upTo(r, cl.TTL)
		// Clients are idle most of the time, so a random moment rarely falls into a round.
		nextCall := pick(r, nil, cl.calling, cl.calling)
		nodes := cl.nodes
		if r.IntN(8) > 0 {
			nodes = []*fakenode.Node{pick(r, nodes...)}
		}
		for _, n := range nodes {
			what, end := start(n)
			cl.counts.FaultChanges.Add(1)
			cl.checker.record("faults", n.Name()+" begins: "+what, nil)
			running.Go(func() {
				select {
				case <-time.After(length):
				case <-nextCall:
				}
				cl.checker.record("faults", n.Name()+" ends: "+what, nil)
				end()
				cl.checker.Check()
			})
		}
	}
}

// announce ends a fault that waits on this channel for an actor's next call, if there is one.
func announce(call chan<- struct{}) {
	select {
	case call <- struct{}{}:
	default:
	}
}

// briefFaults returns the kinds of brief faults that the scenario allows.
func (cl *cluster) briefFaults(r *rand.Rand) []briefFault {
	kinds := []briefFault{
		cl.restartLater,
		refuseInfo,
		func(n *fakenode.Node) (string, func()) {
			return "the time before a new replication ID", n.ChangeReplicationID
		},
		func(n *fakenode.Node) (string, func()) {
			n.Faults().LoseRequests(fakenode.Chance(r.Uint64(), 0.5))
			return "losing requests", func() { n.Faults().LoseRequests(nil) }
		},
		func(n *fakenode.Node) (string, func()) {
			n.Faults().LoseReplies(fakenode.Chance(r.Uint64(), pick(r, 0.5, 1)))
			return "losing replies", func() { n.Faults().LoseReplies(nil) }
		},
		cl.partition,
	}
	if !cl.LateMessages {
		return kinds
	}
	return append(kinds, func(n *fakenode.Node) (string, func()) {
		n.Faults().Repeat(fakenode.Repeats(r.Uint64(), 1, 0, 2*cl.TTL))
		return "late copies of all requests", func() { n.Faults().Repeat(nil) }
	})
}

// restartLater is a briefFault that ends with a restart. With LateMessages, the node loads an older
// snapshot. Other scenarios check that a used handle fails, and a snapshot can restore its key.
func (cl *cluster) restartLater(n *fakenode.Node) (what string, end func()) {
	if !cl.LateMessages {
		return "the time before a restart", func() { cl.restart(n) }
	}
	snapshot := n.Snapshot()
	return "the time that a restart will forget", func() {
		cl.beforeLoss(n)
		n.RestartFromSnapshot(snapshot)
	}
}

// flushLater is a briefFault that ends with a flush.
func (cl *cluster) flushLater(n *fakenode.Node) (what string, end func()) {
	return "the time before a flush", func() {
		cl.beforeLoss(n)
		n.Flush()
	}
}

// refuseInfo is a briefFault that voids a node's votes.
func refuseInfo(n *fakenode.Node) (what string, end func()) {
	n.Refuse(rateLimit, "info")
	return "refusing INFO", func() { n.Refuse("", "info") }
}

// partition is a briefFault that cuts a node off from all clients.
func (cl *cluster) partition(n *fakenode.Node) (what string, end func()) {
	cl.counts.Outages.Add(1)
	n.Faults().Partition(true)
	return "a partition", func() { n.Faults().Partition(false) }
}

// pause waits for d, and reports whether the actors are still running.
func (cl *cluster) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-cl.done:
		return false
	}
}
