package sim

import (
	"context"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// useSemaphore takes a slot with one of the three methods, and holds it for a while.
func (a *actor) useSemaphore() {
	opts, ttl := a.randomOptions()
	slots := redlock.Slots("a", a.Slots)
	ctx, cancel := a.randomContext(2 * a.TTL)
	defer cancel()
	entered := false
	enter := func(l *redlock.Lock) {
		entered = true
		if a.checker.wonSlot(l, a.Slots) == a.Slots {
			a.counts.Filled.Add(1)
		}
		a.recordResult("slot "+l.Name(), l, nil, ttl)
	}
	var l *redlock.Lock
	var err error
	if take := pick(a.rand, a.client.LockAny, a.client.TryLockAny, nil); take == nil {
		err = a.client.DoAny(ctx, slots, func(_ context.Context, l *redlock.Lock) error {
			enter(l)
			time.Sleep(upTo(a.rand, 2*a.TTL))
			return nil
		}, opts...)
	} else if l, err = take(ctx, slots, opts...); err == nil {
		enter(l)
		a.hold(l)
	}
	if !entered {
		a.recordResult("slot", nil, err, ttl)
	}
}

// wonSlot records a new holder of the semaphore, and returns the number of holders. Each lock that
// is still valid now was also valid when the last of them was won.
func (c *Checker) wonSlot(l *redlock.Lock, slots int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.slotHolders = slices.DeleteFunc(append(c.slotHolders, l),
		func(l *redlock.Lock) bool { return l.Remaining() <= 0 })
	if len(c.slotHolders) > slots {
		c.failf("a semaphore with %d slots has the holders %v", slots, c.slotHolders)
	}
	return len(c.slotHolders)
}
