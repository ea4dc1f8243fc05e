package once

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/slots"
)

// places are what a tick holds in the replica's pools. The last one is its slot.
type places []*slots.Slot

// release may be called twice.
func (p places) release() {
	for _, slot := range p {
		slot.Release()
	}
	clear(p)
}

// pools returns the pools in which the next attempt needs a place, in the order of taking them.
//
// Suppose that a replica has eight slots, and twelve jobs whose runs fail after an hour. If their
// retries could use all slots, no healthy job would run. So a retry needs a place in d.retries,
// which has four places. A tick that has failed at least twice also needs a place in d.failing,
// which has three. That leaves one place in d.retries for ticks that have failed only once, so that
// those ticks are retried soon.
//
// The pools do not help against a first attempt that hangs, because it looks like a long run. Only
// the run's timeout limits such an attempt.
func (l *loop) pools() (pools []*slots.Pool) {
	d, failures := l.driver, l.attempts.count+l.attempts.probes
	if failures > 1 {
		pools = append(pools, d.failing)
	}
	if failures > 0 {
		pools = append(pools, d.retries)
	}
	if d.transactions != nil {
		pools = append(pools, d.transactions)
	}
	return append(pools, d.config.Slots)
}

// takePlaces blocks until a tick may run on this replica. It returns nil if await does.
func (l *loop) takePlaces(ctx context.Context, at time.Time) (held places) {
	for _, pool := range l.pools() {
		// The tick queues by the present time, and not by its scheduled time. So a job with a
		// backlog of old ticks takes turns with the other jobs.
		place := l.await(ctx, pool, at, l.now())
		if place == nil {
			held.release()
			return nil
		}
		held = append(held, place)
	}
	return held
}

// await blocks until a pool grants a place. It returns nil if ctx ends, or if the checkpoint moves.
func (l *loop) await(ctx context.Context, pool *slots.Pool, at, rank time.Time) *slots.Slot {
	ready := make(chan struct{})
	place := pool.Request(slots.Request{Job: l.name, At: at, Place: rank,
		Ready: func() { close(ready) }})
	for from, _ := l.checkpoint(); !place.Granted(); {
		select {
		case <-ready:
			return place
		case <-ctx.Done():
		case <-time.After(clock.TimerDelay(l.nextPoll().Sub(l.now()))):
			// Another replica may commit the tick during the wait. Without this check, this replica
			// would show the tick as owed for as long as the pool is full.
			if !l.inStep {
				l.reload(ctx)
			} else if hasCommitted(l.peek(ctx, at)) {
				l.follow(at)
			}
		}
		if c, _ := l.checkpoint(); ctx.Err() != nil || !c.equal(from) {
			place.Release()
			l.justRead = true
			return nil
		}
	}
	return place
}
