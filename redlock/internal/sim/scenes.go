package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// hotName has several calls for a name in each round trip, on healthy nodes. No call may blame
// Redis, and no lock may be won without a caller that releases it.
func (s *stage) hotName() {
	s.keep(s.rand.IntN(s.Names + 1))
	time.Sleep(upTo(s.rand, s.TTL/3)) // so that a renewal can fall among the calls
	trips := time.Duration(s.Events / pick(s.rand, 2, 5, 50))
	s.serve(trips*s.trip(), pick(s.rand, allCalls...))
	s.calls.Wait()
	for _, l := range s.kept {
		s.requireProgress(s.holder.name, "cannot unlock "+l.Name(), l.Unlock(context.Background()))
	}
	time.Sleep(ampleTrips * s.trip())
	s.awaitLaggingNodes()
	s.checker.CheckNoLocks(s.nodes, "after all callers have released their locks")
}

// awaitLaggingNodes waits while nodes still execute commands for locks, for up to NodeTimeout. The
// majority sets the pace of a hot name, so a slower node can be many round trips behind.
func (s *stage) awaitLaggingNodes() {
	const quietTrips = 5
	for end := time.Now().Add(s.NodeTimeout); time.Now().Before(end); {
		before := s.traffic.count()
		time.Sleep(quietTrips * s.trip())
		if s.traffic.count() == before {
			return
		}
	}
}

// oldPrimary promotes the Redis replicas of most nodes. The holder stays connected to the old
// primaries, where its batches break. It must lose its locks before the other client wins them.
func (s *stage) oldPrimary() {
	const length = 40 * time.Second // beyond the quarantine of a promoted server
	s.keep(s.Names)
	time.Sleep(upTo(s.rand, s.TTL))
	replaced := s.rand.Perm(s.Nodes)[:pick(s.rand, s.Nodes/2+1, s.Nodes)]
	for _, i := range replaced {
		s.failOver(i)
		s.breakBatches(s.nodes[i])
	}
	s.besiege(length)
	s.serve(length, (*caller).extend)
	for end := time.Now().Add(length); time.Now().Before(end); {
		time.Sleep(upTo(s.rand, s.TTL))
		old := s.nodes[pick(s.rand, replaced...)]
		old.FlushScripts()
		s.recordFault(old.Name() + " loses its scripts")
	}
}

// failOver moves the address of node i to a promoted server. All clients but the holder reconnect.
func (s *stage) failOver(i int) {
	promoted := s.nodes[i].FailOver()
	s.checker.cover.voters[i].failOver(promoted)
	promoted.FlushScripts()
	promoted.OnExecuted(s.onExecuted)
	s.setLatency(promoted)
	for _, c := range s.clients {
		c.links[i].MoveTo(promoted)
		if c != s.holder {
			c.links[i].Reconnect()
		}
	}
	s.recordFault(s.nodes[i].Name() + " is replaced, and keeps running")
}

// breakBatches makes some round trips to a server fail before their last reply.
func (s *stage) breakBatches(n *fakenode.Node) {
	breaks := fakenode.Chance(s.rand.Uint64(), pick(s.rand, 0.2, 0.5))
	n.Faults().BreakReplies(func(calls int) int {
		if breaks() {
			return calls - 1
		}
		return calls
	})
}

// sharedServer lets an address lead to another node's server for a while, twice. Meanwhile up to a
// minority of the other addresses fails. Each valid lock must be on a majority of the servers.
func (s *stage) sharedServer() {
	s.keep(s.rand.IntN(s.Names + 1))
	s.besiege(3 * s.TTL)
	s.serve(3*s.TTL, pick(s.rand, allCalls...))
	for range 2 {
		time.Sleep(upTo(s.rand, s.TTL/2))
		c := pick(s.rand, s.holder, pick(s.rand, s.clients...))
		order := s.rand.Perm(s.Nodes)
		moved, others := order[0], order[1:]
		s.route(c, moved, s.nodes[pick(s.rand, others...)])
		time.Sleep(pick(s.rand, 0, upTo(s.rand, s.TTL/2)))
		s.breakLinks(c, others[:pick(s.rand, 0, 1, s.Nodes/2, s.Nodes/2)])
		time.Sleep(upTo(s.rand, 2*s.TTL))
		s.route(c, moved, s.nodes[moved])
		for _, link := range c.links {
			link.Faults().Clear()
		}
	}
}

// route connects a client's address of node i to a server.
func (s *stage) route(c *client, i int, to *fakenode.Node) {
	c.links[i].MoveTo(to)
	c.links[i].Reconnect()
	s.recordFault(fmt.Sprintf("%s-%s leads to %s", c.name, s.nodes[i].Name(), to.Name()))
}

// breakLinks makes these nodes refuse a client's messages, or drop them.
func (s *stage) breakLinks(c *client, nodes []int) {
	for _, i := range nodes {
		if s.rand.IntN(2) == 0 {
			c.links[i].Faults().Down(true)
		} else {
			c.links[i].Faults().Partition(true)
		}
		s.counts.Outages.Add(1)
		s.recordFault(fmt.Sprintf("%s-%s is broken", c.name, s.nodes[i].Name()))
	}
}

// rollingRestart restarts all nodes, one at a time. The kept locks must stay on a majority.
func (s *stage) rollingRestart() {
	s.keep(s.Names)
	length := time.Duration(s.Nodes) * 2 * s.TTL
	if s.rand.IntN(2) == 0 {
		s.besiege(length)
	}
	s.serve(length, pick(s.rand, allCalls...))
	time.Sleep(upTo(s.rand, s.TTL/3))
	for _, i := range s.rand.Perm(s.Nodes) {
		n := s.nodes[i]
		n.Faults().Down(true)
		s.recordFault(n.Name() + " stops")
		l := pick(s.rand, s.kept...)
		s.requireProgress(s.holder.name, "cannot extend "+l.Name(), l.Extend(context.Background()))
		time.Sleep(upTo(s.rand, s.TTL/2))
		pick(s.rand, n.RestartEmpty, n.RestartEmpty, n.Restart)()
		n.FlushScripts()
		n.Faults().Down(false)
		s.recordFault(n.Name() + " restarts")
		s.awaitVote(i)
		time.Sleep(s.TTL) // for the repairs; a contender's brief key can refuse the first
	}
}

// awaitVote waits until node i votes again. Like an operator, it does not ask through the holder.
func (s *stage) awaitVote(i int) {
	for end := time.Now().Add(2 * s.TTL); time.Now().Before(end); {
		status := s.clients[1].Nodes(context.Background())[i]
		if status.Err == nil {
			return
		}
		time.Sleep(max(time.Until(status.VotesFrom), s.TTL/20))
	}
	s.checker.violation("%s does not vote after its quarantine", s.nodes[i].Name())
}

// brokenLink cuts each client off from its own minority of the nodes. A client may then see only a
// minority of another client's keys, and must not conclude that the lock is free.
func (s *stage) brokenLink() {
	for _, c := range s.clients {
		s.breakLinks(c, s.rand.Perm(s.Nodes)[:pick(s.rand, 1, s.Nodes/2)])
	}
	s.keep(1 + s.rand.IntN(s.Names))
	s.serve(s.TTL, (*caller).inspect)
}
