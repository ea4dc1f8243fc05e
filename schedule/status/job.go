package status

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/schedule"
)

// A job is a job of this or another replica, with its ticks, newest first.
type job struct {
	schedule.JobInfo
	history
	state   bridge.LocalState
	seen    time.Time // when a replica last announced the job; not set for a local job
	local   bool      // this replica has the job
	removed bool      // no replica has announced the job recently
}

// hasEnded reports whether the result of a tick's run is recorded, including its duration.
func hasEnded(t ledger.TickStatus) bool {
	return t.Status == ledger.StatusDone || t.Status == ledger.StatusFailed ||
		t.Status == ledger.StatusTaken && !t.Began.IsZero()
}

// hasNoResult reports whether a replica took a tick without a run lock and has recorded no result.
func hasNoResult(t ledger.TickStatus) bool { return t.Status == ledger.StatusTaken && t.Began.IsZero() }

// endOf returns when the run of a tick ended. It requires hasEnded(t).
func endOf(t ledger.TickStatus) time.Time { return t.Began.Add(t.Took) }

// isUnfinished reports whether the run of a tick may still be in progress.
func (h *history) isUnfinished(t ledger.TickStatus) bool {
	return isRunning(t) || h.overlaps && hasNoResult(t)
}

// failures returns the ticks that failed, were missed or were lost since the last tick that may
// have succeeded. Skipped, unfinished and undecided ticks neither count nor end the streak.
func (h *history) failures() (streak []ledger.TickStatus) {
	for _, t := range h.Ticks {
		switch {
		case h.isUnfinished(t):
		case t.Status == ledger.StatusDone, t.Status == ledger.StatusTaken:
			// Under OverlapAllow, later ticks can fail before this run ends.
			return slices.DeleteFunc(streak, func(failed ledger.TickStatus) bool {
				return hasEnded(failed) && failed.Began.After(t.Began) && endOf(failed).Before(endOf(t))
			})
		case t.Status == ledger.StatusFailed, t.Status == ledger.StatusMissed, t.Status == ledger.StatusLost:
			streak = append(streak, t)
		}
	}
	return streak
}

// behind returns the oldest unfinished run, and how many ticks have come due since. Runs older than
// the newest finished run are ignored, because their replicas may have crashed long ago.
func (h *history) behind() (ticks int, oldest ledger.TickStatus) {
	for i, t := range h.Ticks {
		if hasEnded(t) {
			break
		}
		if h.isUnfinished(t) {
			ticks, oldest = i, t
		}
	}
	return ticks, oldest
}

// isPilingUp reports whether runs overlap and none has ended for twice the median duration.
func (j *job) isPilingUp(now time.Time) bool {
	ticks, oldest := j.behind()
	if ticks == 0 || !hasNoResult(oldest) {
		return false
	}
	since := oldest.At
	if last, ok := j.newest(hasEnded); ok && !last.At.After(j.Since) {
		since = endOf(last) // the nodes have dropped the oldest unfinished runs
	}
	median, _ := j.medianDuration()
	return now.Sub(since) > 2*median
}

// lastFailure returns when the newest of the consecutive failures started or was due, or zero.
func (j *job) lastFailure() time.Time {
	if streak := j.failures(); len(streak) > 0 {
		return startOf(streak[0])
	}
	return time.Time{}
}

// lastSuccess returns when the last successful run ended. Manual runs on this replica count too.
func (j *job) lastSuccess() time.Time {
	if j.state.Succeeded.After(j.succeeded) {
		return j.state.Succeeded
	}
	return j.succeeded
}

// skipped returns the number of consecutive skipped ticks, counted from the newest.
func (j *job) skipped() (ticks int) {
	for ticks < len(j.Ticks) && j.Ticks[ticks].Status == ledger.StatusSkipped {
		ticks++
	}
	return ticks
}

// onlySkipped reports whether all recent ticks were skipped because of a run that is not in the
// history, such as a manual run.
func (j *job) onlySkipped() bool {
	n := j.skipped()
	if n <= 1 || n == len(j.Ticks) {
		return n > 1
	}
	before := j.Ticks[n]
	return !before.At.After(j.Since) && hasEnded(before) && endOf(before).Before(j.Ticks[n-1].At)
}

// mayHaveDropped reports whether the nodes may have dropped the tick before t from the history.
func (j *job) mayHaveDropped(t ledger.TickStatus) bool {
	i := slices.IndexFunc(j.Ticks, func(other ledger.TickStatus) bool { return other.At.Before(t.At) })
	return !t.At.After(j.Since) || i >= 0 && !j.Ticks[i].At.After(j.Since)
}

// newest returns the newest tick for which match returns true.
func (j *job) newest(match func(ledger.TickStatus) bool) (ledger.TickStatus, bool) {
	if i := slices.IndexFunc(j.Ticks, match); i >= 0 {
		return j.Ticks[i], true
	}
	return ledger.TickStatus{}, false
}

func isRunning(t ledger.TickStatus) bool { return t.Status == ledger.StatusRunning }

// medianDuration returns the median duration of the runs that did not fail, if there are any.
func (j *job) medianDuration() (time.Duration, bool) {
	var all []time.Duration
	for _, t := range j.Ticks {
		if hasEnded(t) && t.Status != ledger.StatusFailed {
			all = append(all, t.Took)
		}
	}
	if len(all) == 0 {
		return 0, false
	}
	slices.Sort(all)
	return all[len(all)/2], true
}

// overdue returns a run that has taken more than twice the median duration. Such a run counts only
// if ticks are being skipped because of it, or if it is more than a minute over that limit.
func (j *job) overdue(now time.Time) (ledger.TickStatus, bool) {
	t, ok := j.newest(isRunning)
	if !ok {
		return t, false
	}
	median, known := j.medianDuration()
	over := now.Sub(startOf(t)) - 2*median
	return t, over > 0 && j.skipped() > 0 || known && over > time.Minute
}

// startOf returns when the run of a tick started or, if that is unknown, its scheduled time.
func startOf(t ledger.TickStatus) time.Time {
	if t.Began.IsZero() {
		return t.At
	}
	return t.Began
}
