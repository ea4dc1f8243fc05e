package status

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/door"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/schedule"
)

// A job is one job, of this replica or of others, with its ticks, the newest first.
type job struct {
	schedule.JobInfo
	record
	memory  door.Memory
	seen    time.Time // when a replica last announced it; only for a job that is not here
	here    bool      // this replica has it
	retired bool      // it seems that none has
}

// hasEnded reports whether the end of a tick's run is on record, and so how long it took.
func hasEnded(t quorum.TickFate) bool {
	return t.Fate == quorum.FateDone || t.Fate == quorum.FateFailed ||
		t.Fate == quorum.FateTaken && !t.Began.IsZero()
}

// failures returns the ticks that failed, were missed or were lost since the last one that may have
// gone well. Ticks that are skipped or not decided yet neither count nor end the row.
func (r *record) failures() (row []quorum.TickFate) {
	for _, t := range r.Ticks {
		switch t.Fate {
		case quorum.FateDone, quorum.FateTaken:
			return row
		case quorum.FateFailed, quorum.FateMissed, quorum.FateLost:
			row = append(row, t)
		}
	}
	return row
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

// onlySkipped reports whether a run has taken so long that it is no longer among the ticks.
func (j *job) onlySkipped() bool { return len(j.Ticks) > 1 && j.skipped() == len(j.Ticks) }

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
