package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// Schedules with amnesia. At any moment, any number of nodes can lose their memory, by a restart,
// an old snapshot, FLUSHALL, a fail-over or a fail-back, and any number of their clocks can be
// stepped. Clients have different MaxTTLs. Only the clients' restart guard keeps two of them from
// holding the same lock.
//
// The schedules keep to the limits of the guarantee. Before the first clock is stepped, every
// client has spoken to every node (P8), and all nodes know every client's MaxTTL (P6). No two steps
// are alike, because the same step on most nodes would be taken for one of the client's own clock.

// maxTTL returns the MaxTTL of a client. Without amnesia all have the same.
func (w *world) maxTTL(client string) time.Duration {
	if !w.Amnesia {
		return w.TTL
	}
	return w.TTL * time.Duration(1+len(client)%2+int(client[len(client)-1])%3)
}

// meet lets every client speak to every node.
func (w *world) meet() error {
	for range 2 { // the second time each client knows the largest MaxTTL
		for _, c := range w.clients {
			l, err := c.TryLock(context.Background(), "meeting")
			if err != nil {
				return err
			}
			time.Sleep(time.Millisecond)
			if err := l.Unlock(context.Background()); err != nil {
				return err
			}
			time.Sleep(time.Millisecond)
		}
	}
	return nil
}

// amnesia does something to node i's memory, or to its clock.
func (v *weather) amnesia(i int) string {
	if v.twins == nil {
		v.twins = make([]*fakenode.Node, len(v.nodes))
		v.step = 2 * v.TTL
	}
	n := v.nodes[i]
	v.counts.Forgets.Add(1)
	switch v.rand.IntN(6) {
	case 0, 1:
		n.Forget()
		return n.Name() + " forgets"
	case 2:
		for _, key := range n.Keys() {
			n.Delete(key.Name)
		}
		return n.Name() + " is flushed"
	case 3:
		v.twins[i] = fakenode.New(fmt.Sprintf("twin-%v-%s", time.Since(v.watch.began), n.Name()))
		v.twins[i].Demote(n)
		return n.Name() + " gets a replica"
	case 4:
		if v.twins[i] == nil {
			return n.Name() + " has no replica"
		}
		v.twins[i].Promote()
		n.Demote(v.twins[i])
		n.Promote()
		return n.Name() + " fails over and back"
	default:
		v.step += v.step / 2 // so that no two steps are alike
		n.StepClock(v.step)
		return fmt.Sprintf("%s's clock steps by %v", n.Name(), v.step)
	}
}

// afterAmnesia returns for how long after the last fault a node may still give no vote.
func (w *world) afterAmnesia() time.Duration {
	if !w.Amnesia {
		return 0
	}
	return 12*w.TTL + time.Minute
}
