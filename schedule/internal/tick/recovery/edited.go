package recovery

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// Suppose that all replicas are down from 02:00 to 09:00, and that the deploy which ends the outage
// changes "0 3 * * *" to "0 3 * * MON-SAT". Scans check the new schedule only from 09:00 on, so the
// tick of 03:00 would leave no trace. The replicas of that deploy therefore warn of the ticks that
// the former schedule had between its last record and the edit. They store nothing, because a
// version without the job may have run meanwhile. A row has its own rules; see removed.go.
//
// Nothing stored shows whether a replica was up at those times. Nor do the nodes store the bounds
// of a job under NewScheduler. The comment of schedule.WithMissed states what follows from that.

// checkEdit warns of those ticks once. scanned holds the ticks that the scan checks by itself. The
// result, if not zero, is when to call it again.
func (j *Job) checkEdit(r ledger.Snapshot, scanned []pastTick, now time.Time) (recheck time.Time) {
	hasOwnRules := j.Row != nil || j.OnlyRecorded || j.policy.oneTime
	if hasOwnRules || j.state.defined == (clock.Reading{}) {
		return time.Time{}
	}
	former, edit, found := j.findEdit(r)
	if !found {
		return time.Time{}
	}
	var unrecorded []pastTick
	for _, at := range j.timesBeforeEdit(r, former, edit) {
		isScanned := slices.ContainsFunc(scanned, func(t pastTick) bool { return t.At.Equal(at) })
		if !isScanned && !r.Pause().Pause().Covers(at.UnixMilli()) {
			t := j.removedTick(at, now)
			t.formerSchedule = former.Description
			unrecorded = append(unrecorded, t)
		}
	}
	if n := len(unrecorded); n > 0 { // an old replica may still start the newest tick
		if end := unrecorded[n-1].At.Add(j.Ticks.MaxGrace()); end.After(now) {
			return end
		}
	}
	j.warnOfRemoved(unrecorded)
	j.state.defined = clock.Reading{}
	return time.Time{}
}

// findEdit returns the schedule that this replica's deploy or update has replaced, and the first
// time at which any replica had the present one instead.
func (j *Job) findEdit(r ledger.Snapshot) (_ jobscript.FormerSchedule, edit time.Time, found bool) {
	present := j.Ticks.Recorder.Description()
	byNode := r.OtherSchedules(present)
	defined := j.Scanner.config.Clock.At(j.state.defined)
	former, found := previousSchedule(byNode, func(f jobscript.FormerSchedule) bool {
		return f.Until != 0 && f.Description != present && wasInUse(f, defined)
	})
	edit = clock.Earlier(defined, time.UnixMilli(former.Until))
	// In a rolling deploy, the schedules keep replacing each other. Suppose that the first new replica
	// starts at 02:59, and that the last old one stores its schedule again and stops at 02:59:50. The
	// nodes can have that schedule until 03:00:20, but its tick of 03:00 is not missing.
	for _, f := range slices.Concat(byNode...) {
		if f.Description == present && f.Since > former.Since {
			edit = clock.Earlier(edit, time.UnixMilli(f.Since))
		}
	}
	return former, edit, found
}

// timesBeforeEdit returns the ticks of a former schedule that follow the job's last record from
// before the edit, and were certainly due by then.
func (j *Job) timesBeforeEdit(
	r ledger.Snapshot, former jobscript.FormerSchedule, edit time.Time,
) []time.Time {
	other := j.Spec.Other(j.Spec.Unshorten(former.Description, r.Offsets))
	if inherits := other.SameCalendar && j.belongsToScheduler(); inherits || other.HasRoundedTick() {
		return nil
	}
	after := slices.MaxFunc([]time.Time{time.UnixMilli(former.Since), j.NotBefore, r.PrunedUpTo(),
		r.FirstVoteTime(j.access.MaxTTL)}, time.Time.Compare)
	history := r.History().Ticks // newest first
	i := slices.IndexFunc(history, func(t ledger.TickStatus) bool {
		return t.IsTick() && !t.Manual && !t.At.After(edit)
	})
	if i >= 0 {
		after = clock.Later(after, history[i].At)
	}
	// The phase of an interval is not stored. The hourly tick of 02:00 may be due only at 02:50, and
	// is then not missing after an edit at 02:20.
	return other.Times(after, edit.Add(-other.Interval()))
}
