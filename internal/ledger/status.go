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
			return "began on " + strings.TrimSuffix(run, ",") +
				", which was interrupted: another attempt follows, if one is left"
		}
		return "nobody has it yet"
	case FateRuns:
		return "runs on " + strings.TrimSuffix(run, ",")
	case FateTaken:
		if f.Began.IsZero() {
			return "taken by " + by + "; no end is recorded, and its run may still be under way"
		}
		return fmt.Sprintf("ran on %s for %v; how it ended is not on record", run, short(f.Took))
	case FateDone:
		return fmt.Sprintf("ran on %s for %v", run, short(f.Took))
	case FateFailed:
		return fmt.Sprintf("failed on %s after %v: %s", run, short(f.Took), safetext.Text(f.Err))
	case FateSkipped:
		return "skipped: the run before was still under way"
	case FateMissed:
		return "nobody ran it"
	case FateLost:
		if by == "" {
			return "lost: too few nodes remember whether it ran"
		}
		return "began on " + strings.TrimSuffix(run, ",") +
			", and no end is on record: that replica died, stood still or was cut off"
	}
	if by != "" {
		return "not known: " + by + " may have run it, but too few nodes answer, or remember that time"
	}
	if f.Nodes > 0 {
		return "not known: the history of the job does not go back to that time"
	}
	return "not known: too few nodes answer, or remember that time"
}

// short rounds a duration for people.
func short(d time.Duration) time.Duration {
	if d >= time.Second {
		return d.Round(100 * time.Millisecond)
	}
	return d.Round(time.Millisecond)
}
