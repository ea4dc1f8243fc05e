package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/integration/internal/monotonic"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/redlock"
)

// A contendedLock is a lock that every replica takes again and again.
type contendedLock struct {
	name    string
	maxHold time.Duration
}

// contendedLocks has two locks that change hands often, and one that is held across most faults.
var contendedLocks = []contendedLock{
	{"short 1", 50 * time.Millisecond}, {"short 2", 50 * time.Millisecond},
	{"long", 3 * clusterTTL},
}

// checkInterval is how often a holder checks its lock.
const checkInterval = 10 * time.Millisecond

// A hold is a period in which a lock was certainly valid. Times come from the machine's monotonic
// clock, which all processes share.
type hold struct {
	Name     string
	Token    uint64
	From, To int64 // after Lock returned, and before the last check that found the lock valid
}

// contend takes and releases the lock until ctx ends, and records each hold.
func (c contendedLock) contend(ctx context.Context, client *redlock.Client, rec *recorder) {
	for ctx.Err() == nil {
		if l, err := client.Lock(ctx, c.name); err == nil {
			if h, ok := keep(ctx, l, rand.N(c.maxHold)); ok {
				rec.write(record{Kind: kindHold, Hold: h})
			}
			_ = l.Unlock(context.WithoutCancel(ctx)) // it fails during a fault, and the key expires
		}
		sleep.For(ctx, checkInterval)
	}
}

// keep holds a lock for d, or until it is lost. ok is false if it was lost before the first check.
func keep(ctx context.Context, l *redlock.Lock, d time.Duration) (h hold, ok bool) {
	h = hold{Name: l.Name(), Token: l.Token(), From: monotonic.Now()}
	for now := h.From; l.Remaining() > 0; now = monotonic.Now() {
		h.To, ok = now, true
		if time.Duration(now-h.From) >= d || ctx.Err() != nil {
			break
		}
		sleep.For(ctx, checkInterval)
	}
	return h, ok
}

// holdsIn returns the holds among the records, in the order of their starts.
func holdsIn(records []record) (holds []hold) {
	for _, r := range records {
		if r.Kind == kindHold {
			holds = append(holds, r.Hold)
		}
	}
	slices.SortFunc(holds, func(a, b hold) int { return cmp.Compare(a.From, b.From) })
	return holds
}

// checkHolds returns a line for each hold that overlaps an earlier hold of its lock, or whose token
// is not larger. The holds must be in the order of their starts.
func checkHolds(holds []hold) (violations []string) {
	latest, largest := map[string]hold{}, map[string]uint64{} // by name
	for _, h := range holds {
		if other, ok := latest[h.Name]; ok && h.From < other.To {
			violations = append(violations, fmt.Sprintf(
				"%q had two holders for %v: tokens %d and %d",
				h.Name, time.Duration(min(h.To, other.To)-h.From), other.Token, h.Token))
		}
		if h.Token <= largest[h.Name] {
			violations = append(violations, fmt.Sprintf("%q got token %d after token %d", h.Name,
				h.Token, largest[h.Name]))
		}
		if h.To >= latest[h.Name].To {
			latest[h.Name] = h
		}
		largest[h.Name] = max(largest[h.Name], h.Token)
	}
	return violations
}

// longestGap returns the longest time between from and to in which no lock was granted. The holds
// must be in the order of their starts.
func longestGap(holds []hold, from, to int64) time.Duration {
	var gap int64
	for _, h := range holds {
		if from < h.From && h.From <= to {
			gap, from = max(gap, h.From-from), h.From
		}
	}
	return time.Duration(max(gap, to-from))
}
