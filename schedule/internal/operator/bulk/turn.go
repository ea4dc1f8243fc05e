package bulk

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

const (
	// startTime is how long a request usually takes at most to reach a replica and start its run.
	startTime = 500 * time.Millisecond
	// claimTime is how long a due tick without a record goes first. It is the longest default Grace.
	claimTime = keyspace.MaxDefaultGrace
	// unknownRunTime is assumed for a job whose history has no run.
	unknownRunTime = time.Minute
)

// runTime returns how long a run of the job may take: a quarter more than the longest so far.
func runTime(h ledger.JobHistory) (longest time.Duration) {
	for _, t := range h.Ticks {
		if t.Status == ledger.StatusDone || t.Status == ledger.StatusFailed {
			longest = max(longest, startTime+t.Took+t.Took/4)
		}
	}
	return cmp.Or(longest, unknownRunTime)
}

// A turn decides when one rerun starts, so that it makes no scheduled tick skip. The rerun starts
// if it can end before the next tick. Otherwise it starts right after the run of that tick, which
// leaves it the most time.
//
// The next tick comes from the stored description. If that is shortened or is a list of times, the
// skipped ticks can only be named afterwards.
type turn struct {
	after time.Time // the tick that goes first; zero if there is none yet
}

// hasCome reports whether the rerun should start, given a history that has just been read.
func (t *turn) hasCome(h ledger.JobHistory) bool {
	var newest time.Time
	for _, tick := range slices.Backward(h.Ticks) {
		if tick.Status == ledger.StatusRunning {
			if tick.Rerun || tick.Manual || tick.Began.Sub(tick.At) > claimTime {
				t.after = time.Time{} // an unscheduled run is using up the gap
			} else {
				t.after = tick.At
			}
			return false
		}
		if tick.Token != 0 && !tick.Manual {
			newest = tick.At
		}
	}
	newest = clock.Later(newest, h.ReadAt.Add(-claimTime))
	next := spec.NewStored(h.Schedule, h.Former).Next(newest)
	if next.IsZero() || next.Sub(h.ReadAt) >= runTime(h) {
		return true
	}
	if t.after.IsZero() {
		t.after = next
	}
	return next.After(t.after)
}
