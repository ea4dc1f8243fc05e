package sim

import (
	"math"
	"time"

	"github.com/quorumlock/quorumlock/internal/sealed"
	"github.com/quorumlock/quorumlock/internal/testing/nodetest"
)

// forgetCounters lets random clients delete the fencing counters of all names, until the scenario
// ends. By itself, a client would do so only after most scenarios have ended, and only for its idle
// names. The new floor is 0, near the client's clock, or as large as a node allows.
func (cl *cluster) forgetCounters() {
	if !cl.Guard {
		return
	}
	r := cl.rand(forgetStream)
	for cl.pause(upTo(r, pick(r, cl.NodeTimeout/4, cl.TTL/4, cl.TTL))) {
		c, names := pick(r, cl.clients...), cl.checker.wonNames()
		cl.countForgotten(names)
		near := c.clock.Now().Wall - upTo(r, time.Second)
		sealed.Open(c.Client).Engine.Forget(names, pick(r, 0, near.Microseconds(), math.MaxInt64))
	}
}

// countForgotten counts the names that have had a holder, and whose counter no node has.
func (cl *cluster) countForgotten(names []string) {
	for _, name := range names {
		kept := false
		for _, n := range cl.nodes {
			_, ok := n.HGet(nodetest.KeysOf("", name).Hash, "token")
			kept = kept || ok
		}
		if !kept {
			cl.counts.Forgotten.Add(1)
		}
	}
}
