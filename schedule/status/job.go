package status

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/schedule"
)

// A job is one job, of this replica or of others, with its ticks, the newest first.
type job struct {
	schedule.JobInfo
	record
	memory  bridge.Memory
	seen    time.Time // when a replica last announced it; only for a job that is not here
	here    bool      // this replica has it
	retired bool      // it seems that none has
}

// hasEnded reports whether the end of a tick's run is on record, and so how long it took.
func hasEnded(t quorum.TickFate) bool {
	return t.Fate == quorum.FateDone || t.Fate == quorum.FateFailed ||
		t.Fate == quorum.FateTaken && !t.Began.IsZero()
}

// hasNoEnd reports whether a replica took a tick without a run lock, and no end is recorded.
func hasNoEnd(t quorum.TickFate) bool { return t.Fate == quorum.FateTaken && t.Began.IsZero() }

// endOf is when the run of a tick ended, if hasEnded.
func endOf(t quorum.TickFate) time.Time { return t.Began.Add(t.Took) }

// isUnfinished reports whether the run of a tick may be under way.
func (r *record) isUnfinished(t quorum.TickFate) bool { return runs(t) || r.overlaps && hasNoEnd(t) }

// failures returns the ticks that failed, were missed or were lost since the last one that may have
// gone well. Ticks that are skipped, unfinished or not decided yet neither count nor end the row.
func (r *record) failures() (row []quorum.TickFate) {
	for _, t := range r.Ticks {
		switch {
		case r.isUnfinished(t):
		case t.Fate == quorum.FateDone, t.Fate == quorum.FateTaken:
			// Under OverlapAllow, later ticks can fail before this run ends.
			return slices.DeleteFunc(row, func(failed quorum.TickFate) bool {
				return hasEnded(failed) && failed.Began.After(t.Began) && endOf(failed).Before(endOf(t))
			})
		case t.Fate == quorum.FateFailed, t.Fate == quorum.FateMissed, t.Fate == quorum.FateLost:
			row = append(row, t)
		}
	}
	return row
}

// behind returns how many ticks came due after the oldest unfinished run, and that run. Runs from
// before the newest one that ended do not count: their replicas may have died long ago.
func (r *record) behind() (ticks int, oldest quorum.TickFate) {
	for i, t := range r.Ticks {
		if hasEnded(t) {
			break
		}
		if r.isUnfinished(t) {
			ticks, oldest = i, t
		}
	}
	return ticks, oldest
}

// pilesUp reports whether runs overlap, and none has ended for twice the usual time.
func (j *job) pilesUp(now time.Time) bool {
	ticks, oldest := j.behind()
	if ticks == 0 || !hasNoEnd(oldest) {
		return false
	}
	since := oldest.At
	if last, ok := j.newest(hasEnded); ok && !last.At.After(j.Since) {
		since = endOf(last) // the nodes have dropped the oldest unfinished runs
	}
	usual, _ := j.usual()
	return now.Sub(since) > 2*usual
}

// lastFailure is when the newest of failures began or was due; zero if there are none.
func (j *job) lastFailure() time.Time {
	if row := j.failures(); len(row) > 0 {
		return began(row[0])
	}
	return time.Time{}
}

// lastSuccess is when the last good run ended: that of a tick, or one on request on this replica.
func (j *job) lastSuccess() time.Time {
	if j.memory.Succeeded.After(j.succeeded) {
		return j.memory.Succeeded
	}
	return j.succeeded
}

// skipped is how many of the newest ticks were skipped.
func (j *job) skipped() (ticks int) {
	for ticks < len(j.Ticks) && j.Ticks[ticks].Fate == quorum.FateSkipped {
		ticks++
	}
	return ticks
}

// onlySkipped reports whether all recent ticks were skipped behind a run that is not among the
// ticks, such as a manual run.
func (j *job) onlySkipped() bool {
	n := j.skipped()
	if n <= 1 || n == len(j.Ticks) {
		return n > 1
	}
	before := j.Ticks[n]
	return !before.At.After(j.Since) && hasEnded(before) && endOf(before).Before(j.Ticks[n-1].At)
}

// mayHaveDropped reports whether the nodes may have dropped the tick before this one.
func (j *job) mayHaveDropped(t quorum.TickFate) bool {
	i := slices.IndexFunc(j.Ticks, func(other quorum.TickFate) bool { return other.At.Before(t.At) })
	return !t.At.After(j.Since) || i >= 0 && !j.Ticks[i].At.After(j.Since)
}

// newest returns the newest tick of a kind.
func (j *job) newest(is func(quorum.TickFate) bool) (quorum.TickFate, bool) {
	if i := slices.IndexFunc(j.Ticks, is); i >= 0 {
		return j.Ticks[i], true
	}
	return quorum.TickFate{}, false
}

func runs(t quorum.TickFate) bool { return t.Fate == quorum.FateRuns }

// usual is the median duration of the runs that did not fail, and whether there are any.
func (j *job) usual() (time.Duration, bool) {
	var all []time.Duration
	for _, t := range j.Ticks {
		if hasEnded(t) && t.Fate != quorum.FateFailed {
			all = append(all, t.Took)
		}
	}
	if len(all) == 0 {
		return 0, false
	}
	slices.Sort(all)
	return all[len(all)/2], true
}

// overdue returns a run that takes more than twice the usual time, if that matters: because ticks
// are skipped for it, or because it is a minute over.
func (j *job) overdue(now time.Time) (quorum.TickFate, bool) {
	t, ok := j.newest(runs)
	if !ok {
		return t, false
	}
	usual, known := j.usual()
	over := now.Sub(began(t)) - 2*usual
	return t, over > 0 && j.skipped() > 0 || known && over > time.Minute
}

// began is when the run of a tick began, as far as that is known.
func began(t quorum.TickFate) time.Time {
	if t.Began.IsZero() {
		return t.At
	}
	return t.Began
}
