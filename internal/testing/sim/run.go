package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
)

// Run runs the schedule of a seed in the caller's bubble, and adds to counts. It returns the broken
// promises and the events that led to them, or nil if there were none.
func Run(seed uint64, counts *Counts) []string { return NewPlan(seed).Run(counts) }

// Run runs the plan.
func (plan *Plan) Run(counts *Counts) []string {
	w, err := newWorld(plan, counts)
	if err != nil {
		return []string{fmt.Sprintf("plan %+v: %v", *plan, err)}
	}
	w.run()
	counts.Schedules.Add(1)
	counts.Events.Add(w.events.Load())
	for _, c := range w.clients {
		from := bridge.Engine(c.Client).Counters()
		counts.Splits.Add(from.Splits.Load())
		counts.Yields.Add(from.Yields.Load())
		counts.Plants.Add(from.Plants.Load())
		counts.Raises.Add(from.Raises.Load())
		counts.Late.Add(from.Late.Load())
		counts.Repeats.Add(from.Repeats.Load())
	}
	if lines := w.watch.report(); lines != nil {
		return append([]string{fmt.Sprintf("plan %+v", *plan)}, lines...)
	}
	return nil
}

// settle is how long after the last fault all released locks must be free. A probe finds out within
// half a second that a node is back. Pending releases are repeated at most a second later, and once
// more if an earlier message may still have been on its way.
const settle = 4 * time.Second

// settle frees the locks that are still held, and checks that all keys are gone long before they
// expire. It does not check that if messages can arrive a second time after they were answered.
// Then there can be keys that nobody knows of, which only the TTL ends.
func (w *world) settle() {
	for _, l := range w.watch.locks() {
		_ = l.Unlock(context.Background())
	}
	if w.Wild || w.TTL < 2*settle {
		return
	}
	time.Sleep(settle)
	w.watch.NoLocks(w.nodes, "when all was freed")
}

// finish closes all clients and checks that no key of them is left.
func (w *world) finish() {
	began := time.Now()
	for _, c := range w.clients {
		began := time.Now()
		if err := c.Close(); err != nil {
			w.watch.note(c.name, "close", err)
		}
		if took := time.Since(began); took > 4*w.NodeTimeout {
			w.watch.violation("%s: Close took %v, NodeTimeout is %v", c.name, took, w.NodeTimeout)
		}
	}
	w.watch.Look()
	// This is longer than a message can be on its way, plus the life of a key that it sets.
	time.Sleep(4*w.TTL + 2*time.Second + w.afterAmnesia() - time.Since(began))
	w.watch.NoLocks(w.nodes, "long after the end")
	w.watch.Keys(w.nodes)
	w.again()
}

// again checks that a new client can lock every name, with a larger token, and that no key is left
// afterwards.
func (w *world) again() {
	c, err := w.newClient("newcomer")
	if err != nil {
		w.watch.violation("%v", err)
		return
	}
	// The new client may have to wait for nodes that lost their memory and were not asked since.
	ctx, cancel := context.WithTimeout(context.Background(), 2*w.TTL+time.Second+w.afterAmnesia())
	defer cancel()
	for name := range w.watch.names {
		l, err := c.Lock(ctx, name)
		if err != nil {
			w.watch.violation("at the end %q cannot be had: %v", name, err)
			continue
		}
		w.watch.won(l, c.name, w.TTL)
		if err := l.Unlock(ctx); err != nil {
			w.watch.violation("at the end %q cannot be freed: %v", name, err)
		}
	}
	if err := c.Close(); err != nil {
		w.watch.violation("at the end the client cannot be closed: %v", err)
	}
	w.watch.NoLocks(w.nodes, "after a newcomer's Unlock and Close")
}
