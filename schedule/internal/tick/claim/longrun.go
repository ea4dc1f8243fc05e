package claim

import (
	"errors"
	"sync"
	"time"
)

// A blockingRun is the latest run that has kept this replica from starting a tick on time.
//
// Suppose that a job is due each minute, and that its run of 03:00 hangs. This replica meets the
// run at 03:01 and at 03:04, while other replicas claim the ticks in between. It need not count
// those: the same owner token at 03:04 shows that the run has lasted since 03:01.
type blockingRun struct {
	mu     sync.Mutex // guards the fields below
	owner  string     // the run's owner token
	second time.Time  // the tick after the first one that has met the run
	last   time.Time  // the latest tick that has met it
}

// noteBlockingRun remembers the run that has kept a tick from starting, if err names one.
func (c *Claimer) noteBlockingRun(t Tick, err error) {
	if !errors.Is(err, ErrTickOverlap) && !errors.Is(err, ErrTickWaits) {
		return
	}
	b := &c.blocking
	b.mu.Lock()
	defer b.mu.Unlock()
	owner := c.Access.HolderToken(err)
	if t.OwnRun != nil {
		owner = t.OwnRun.String() // err has the token of this claim
	}
	if owner != b.owner {
		b.owner = owner
		b.second = t.Next
	}
	b.last = t.At
}

// MetLongRun reports whether one run is known to have kept the tick at the given time from
// starting, and to have lasted through two earlier ticks.
func (c *Claimer) MetLongRun(at time.Time) bool {
	b := &c.blocking
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.second.IsZero() && at.After(b.second) && !at.After(b.last)
}
