package sqlcheckpoint

import (
	"context"
	"sync/atomic"
)

// A gate admits a limited number of callers, in the order of their arrival. Unlike the capacity of
// a channel, the limit may change: an application can resize its pool at any time.
//
// The Store enforces its limit itself, because a wrapper can hide MaxTransactions from the
// Scheduler, and Schedulers can share a Store.
type gate struct {
	limit  func() int
	inside atomic.Int32
	first  chan struct{} // filled by the caller that enters next
	left   chan struct{} // wakes that caller
}

func newGate(limit func() int) *gate {
	return &gate{limit: limit, first: make(chan struct{}, 1), left: make(chan struct{}, 1)}
}

// enter waits until there is room or ctx ends. Unless it fails, the caller must call leave once.
func (g *gate) enter(ctx context.Context) error {
	select {
	case g.first <- struct{}{}:
		defer func() { <-g.first }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for int(g.inside.Load()) >= g.limit() {
		select {
		case <-g.left:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	g.inside.Add(1)
	return nil
}

// exceed admits one caller above the limit, if the gate is exactly full. If it returns true, the
// caller must call leave once.
func (g *gate) exceed() bool {
	inside := g.inside.Load()
	return int(inside) == g.limit() && g.inside.CompareAndSwap(inside, inside+1)
}

func (g *gate) leave() {
	g.inside.Add(-1)
	select {
	case g.left <- struct{}{}:
	default:
	}
}
