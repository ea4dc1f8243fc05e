package sim

import (
	"math/rand/v2"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// injectReplays keeps the renewals from one node at a time, often until its keys have expired. The
// node then restarts from a snapshot, and gets copies of its last requests before any client
// notices. The next fault often begins at once, so that a renewal depends on the restarted node.
func (cl *cluster) injectReplays(r *rand.Rand) {
	for cl.pause(pick(r, time.Nanosecond, upTo(r, 2*cl.TTL))) {
		i := r.IntN(cl.Nodes)
		n := cl.nodes[i]
		_, restart := cl.restartLater(n)
		what, end := pick(r, cl.partition, refuseRenewals)(n)
		cl.checker.record("faults", n.Name()+" takes a snapshot, and begins: "+what, nil)
		cl.pause(upTo(r, 2*cl.TTL))
		if r.IntN(4) > 0 {
			cl.awaitExtend()
		}
		restart()
		cl.checker.record("faults", n.Name()+" restarts from it, and gets copies", nil)
		cl.replay(i)
		end()
		if r.IntN(2) == 0 {
			what, end := refuseInfo(n)
			cl.checker.record("faults", n.Name()+" is briefly "+what, nil)
			time.AfterFunc(cl.NodeTimeout, end)
		}
		cl.checker.Check()
	}
}

// refuseRenewals is a briefFault. Unlike a partition, it does not end with a new handshake.
func refuseRenewals(n *fakenode.Node) (what string, end func()) {
	n.Refuse(rateLimit, "extend")
	return "refusing renewals", func() { n.Refuse("", "extend") }
}

// awaitExtend waits until an actor is about to extend a lock, but only for a few TTLs.
func (cl *cluster) awaitExtend() {
	select {
	case <-cl.extending:
	case <-time.After(3 * cl.TTL):
	case <-cl.done:
	}
}

// replay makes node i execute its last commands for locks again.
func (cl *cluster) replay(i int) {
	const copies = 40
	commands := cl.traffic.commandsOf(i)
	for _, e := range commands[max(len(commands)-copies, 0):] {
		e.Replay()
	}
}
