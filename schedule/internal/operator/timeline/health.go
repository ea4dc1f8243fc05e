package timeline

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// Failures returns the ticks that failed, or were missed, lost or displaced, since the last tick
// that may have succeeded. Other skipped ticks neither count nor end the streak. Nor do paused,
// unfinished and undecided ticks. A tick that the operator has given up ends it.
//
// If skipped ticks counted, a slow job would always raise an alert.
func (h *History) Failures() (streak []ledger.TickStatus) {
	for _, t := range h.Recent {
		switch {
		case h.IsUnfinished(t):
		case t.Status == ledger.StatusGivenUp, t.Passed && !t.Committed:
			return streak
		case t.Status == ledger.StatusDone, t.Status == ledger.StatusTaken:
			// Under OverlapAllow, later ticks can fail before this run ends.
			return slices.DeleteFunc(streak, func(failed ledger.TickStatus) bool {
				return HasEnded(failed) && failed.Began.After(t.Began) &&
					EndOf(failed).Before(EndOf(t))
			})
		case t.Status == ledger.StatusFailed, t.Status == ledger.StatusMissed,
			t.Status == ledger.StatusLost, h.IsDisplaced(t):
			streak = append(streak, t)
		}
	}
	return streak
}

// Behind returns the oldest unfinished run, and how many ticks have come due since. Runs older than
// the newest finished run are ignored, because their replicas may have crashed long ago.
func (h *History) Behind() (ticks int, oldest ledger.TickStatus) {
	for i, t := range h.Recent {
		if HasEnded(t) {
			break
		}
		if h.IsUnfinished(t) {
			ticks = i
			oldest = t
		}
	}
	return ticks, oldest
}

// OldestRun returns the oldest run in progress on any replica. A run without a run lock counts only
// until a later run ends, as in Behind.
func (h *History) OldestRun() (ledger.TickStatus, bool) {
	for _, t := range slices.Backward(h.Recent) {
		if t.Status == ledger.StatusRunning {
			return t, true
		}
	}
	_, oldest := h.Behind()
	return oldest, !oldest.At.IsZero()
}

// IsUnfinished reports whether the run of a tick may still be in progress.
func (h *History) IsUnfinished(t ledger.TickStatus) bool {
	return t.Status == ledger.StatusRunning || (h.Overlaps && HasNoResult(t))
}

// IsDisplaced reports whether a tick was skipped because of a manual run or a rerun that has ended.
// That run did not do the tick's work. Under OverlapWait, a later tick that met the same run does.
func (h *History) IsDisplaced(t ledger.TickStatus) bool {
	return t.Status == ledger.StatusSkipped &&
		slices.ContainsFunc(h.Ticks, func(run ledger.TickStatus) bool {
			isRequest := run.Manual || run.Rerun
			blockedTick := HasEnded(run) && run.Token < t.Token && EndOf(run).After(t.At)
			return isRequest && blockedTick && !h.hasWaited(t.At, EndOf(run))
		})
}

// hasWaited reports whether a tick that was due between two times is queued or has started.
func (h *History) hasWaited(after, before time.Time) bool {
	return slices.ContainsFunc(h.Ticks, func(t ledger.TickStatus) bool {
		isBetween := t.At.After(after) && t.At.Before(before)
		startedBySchedule := !t.Began.IsZero() && !t.Manual && !t.Rerun
		return isBetween && (t.WaitsForRun || startedBySchedule)
	})
}
