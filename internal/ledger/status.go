package ledger

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// A TickFate is what became of one tick, and who says so.
type TickFate struct {
	At      time.Time // UTC
	Fate    Fate
	Replica string // identity of who has or had it
	Attempt int
	Token   uint64
	Began   time.Time // by that replica's clock
	Took    time.Duration
	Err     string
	Nodes   int // how many say so
}

// String tells it in a few words that can be shown anywhere.
func (f TickFate) String() string {
	by := safetext.Text(f.Replica)
	run := by // and which one
	if f.Attempt > 1 {
		run += fmt.Sprintf(", attempt %d,", f.Attempt)
	}
	switch f.Fate {
	case FateOpen:
		if by != "" {
			return "began on " + run +
				" and was interrupted: it is retried if attempts remain"
		}
		return "no replica has claimed it yet"
	case FateRuns:
		return "running on " + strings.TrimSuffix(run, ",")
	case FateTaken:
		if f.Began.IsZero() {
			return "taken by " + by + "; no result is recorded, and it may still be running"
		}
		return fmt.Sprintf("ran on %s for %v; the outcome was not recorded", run, short(f.Took))
	case FateDone:
		return fmt.Sprintf("ran on %s for %v", run, short(f.Took))
	case FateFailed:
		return fmt.Sprintf("failed on %s after %v: %s", run, short(f.Took), safetext.Text(f.Err))
	case FateSkipped:
		return "skipped: the previous run was still in progress"
	case FateMissed:
		return "no replica ran it"
	case FateLost:
		if by == "" {
			return "lost: too few nodes still have data on whether it ran"
		}
		return "began on " + strings.TrimSuffix(run, ",") +
			", but no result is recorded: that replica crashed, stalled or lost its connection"
	}
	if by != "" {
		return "unknown: " + by + " may have run it, but too few nodes answer or have data for that time"
	}
	if f.Nodes > 0 {
		return "unknown: the history of the job does not go back to that time"
	}
	return "unknown: too few nodes answer or have data for that time"
}

// short rounds a duration for people.
func short(d time.Duration) time.Duration {
	if d >= time.Second {
		return d.Round(100 * time.Millisecond)
	}
	return d.Round(time.Millisecond)
}
