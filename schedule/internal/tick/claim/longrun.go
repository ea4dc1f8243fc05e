package claim

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

const (
	// longRunTicks is how many ticks in a row a run must have kept from starting to count as long.
	longRunTicks = 3
	// longRunCheckInterval keeps the reads from slowing down a job whose ticks are very frequent.
	longRunCheckInterval = 10 * time.Second
)

// MetLongRun reports whether the skipped tick at the given time ends a series of longRunTicks
// skipped ticks. Other replicas may have skipped the earlier ones, so it reads the history, and
// blocks for at most NodeTimeout. The result is false if it has read the history only just now.
func (c *Claimer) MetLongRun(at time.Time) bool {
	if last := c.longRunChecked.Load(); last != nil && at.Sub(*last).Abs() < longRunCheckInterval {
		return false
	}
	c.longRunChecked.Store(&at)
	// The result only chooses an advice, so errors do not matter.
	history, _, _ := c.Access.Store.ReadTicks(context.Background(), c.Job, minHistory)
	skipped := 1
	for _, past := range history.Ticks { // newest first
		if past.At.UnixMilli() >= at.UnixMilli() {
			continue
		}
		if past.Status != ledger.StatusSkipped {
			break
		}
		skipped++
	}
	return skipped >= longRunTicks
}
