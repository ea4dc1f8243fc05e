package recovery

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// A tick is removed if a former schedule of a row had it, and the present schedule does not. A
// removed tick never starts. If it has not run, it is reported only if one of these facts proves
// that the row still had the tick when the tick was due:
//
//   - This replica read the row at or after the tick's time, and found it unchanged (Row.Confirm).
//   - The nodes list the tick as waiting or unfinished, so another replica has read the row.
//
// A Since after the tick is no proof, because Since dates only the last edit. Suppose that a row
// has a tick at 09:00, and that no replica is up then. A replica later finds the row with other
// times and a Since of 09:15. The tick of 09:00 seems to have been due, but an earlier edit at
// 08:45 may have removed it already. Such a tick is unproven: each replica that finds it logs a
// warning, and stores nothing.
//
// A job from Add has no removed ticks. Between its two schedules, a version of the service without
// the job may have been deployed. So nothing proves that the ticks were due; see edited.go.

// withRemovedTicks returns the given ticks plus the removed ticks, oldest first. The argument from
// is the result of scanStart.
//
// Once a scan has found all removed ticks closed, later scans add none until the schedule changes
// again. That saves listing and classifying up to MaxRowAge of ticks in every scan.
func (l *lineage) withRemovedTicks(
	r ledger.Snapshot, ticks []pastTick, from, now time.Time,
) []pastTick {
	j := l.job
	if j.Row == nil || l.changed == j.state.inheritedUntil {
		return ticks
	}
	oldest := clock.Later(j.state.closedBeforeEdit, clock.Later(r.PrunedUpTo(), now.Add(-MaxRowAge)))
	periods := make(map[int64]bool) // several schedules can have a period, with different offsets
	for i, f := range slices.Concat(j.Row.confirmedFormer, l.endedBySince()) {
		unproven := i >= len(j.Row.confirmedFormer)
		other := l.others[f.Description]
		if !unproven {
			other = j.Spec.Exact(j.Row.formerSpecs[i]) // two former schedules can have one description
		}
		after := clock.Later(time.UnixMilli(f.Since), oldest)
		until := time.UnixMilli(f.Until)
		if unproven && other.HasRoundedTick() {
			// Ignore the last second of this schedule, because its stored time lacks the
			// milliseconds. Suppose that a reminder for 09:00:00.8 is moved at 09:00:00.5, before
			// it is due. The stored schedule says 09:00:00, which is before the move. So the tick
			// would seem to have been due, and would get a false warning.
			until = until.Add(time.Millisecond - time.Second)
		}
		for _, at := range other.Times(after, until) {
			period := at.Add(-other.Offset)
			if periods[period.UnixMilli()] {
				continue
			}
			isKept := l.counts(at, from) || l.counts(period.Add(j.Spec.Bounds.Offset), from)
			if isKept || isInexact(r, other, at) {
				continue
			}
			periods[period.UnixMilli()] = true
			t := j.removedTick(at, now)
			t.formerSchedule = f.Description
			t.Offset = ledger.Offset{Delay: other.Offset, Known: true}
			if unproven {
				t.unproven = true
				// All these ticks get the same time, so that one warning covers them.
				t.onTimeUntil = j.Row.Rescheduled.Add(spec.MaxDefaultGrace)
			}
			ticks = withRemovedTick(ticks, t)
		}
	}
	return ticks
}

// counts reports whether the scan already checks the given time as a tick of the present schedule.
// The present schedule must have that time, and the tick must either be inherited or be later than
// the argument from. If counts returns true, the tick is not a removed tick.
func (l *lineage) counts(at, from time.Time) bool {
	return l.job.Spec.Has(at) && (at.After(from) || !l.formerTime(at).IsZero())
}

// isInexact reports whether the given time only stands for a recorded tick later in the same
// second. That can happen with a former one-time schedule, whose stored time lacks the
// milliseconds. Suppose that a reminder ran at 09:00:00.8. Its stored schedule says 09:00:00, and
// that time has no record. Without this check, the reminder would seem to have missed a tick.
func isInexact(r ledger.Snapshot, other spec.Other, at time.Time) bool {
	return other.HasRoundedTick() && r.HasTickBetween(at, at.Add(time.Second))
}

// removedTick returns the removed tick at a time.
func (j *Job) removedTick(at, now time.Time) pastTick {
	t := pastTick{Tick: j.Ticks.UnscheduledTick(at, j.recordTTL(now)), removed: true}
	t.Grace = min(t.Grace, spec.MaxDefaultGrace) // no replica starts it 10 s after the edit
	t.onTimeUntil = j.onTimeUntil(t.Tick, j.state.times.Since(at))
	return t
}

// withRemovedTick inserts the removed tick t into ticks. If ticks has that tick already, the nodes'
// records have listed it, which proves that it was due. The existing entry is then only marked as
// removed.
func withRemovedTick(ticks []pastTick, t pastTick) []pastTick {
	i, listed := slices.BinarySearchFunc(ticks, t.ID(),
		func(other pastTick, id int64) int { return cmp.Compare(other.ID(), id) })
	if !listed {
		return slices.Insert(ticks, i, t)
	}
	ticks[i].removed = true
	ticks[i].Offset = t.Offset
	return ticks
}

// warnOfRemoved logs the removed ticks that may have been missed, except those that this replica
// has already logged. Each former schedule gets one warning. The ticks must be oldest first.
func (j *Job) warnOfRemoved(ticks []pastTick) {
	bySchedule := make(map[string][]time.Time)
	for _, t := range ticks {
		if t.At.After(j.state.warnedUntil) {
			bySchedule[t.formerSchedule] = append(bySchedule[t.formerSchedule], t.At.UTC())
			j.state.warnedUntil = t.At
		}
	}
	for schedule, times := range bySchedule {
		j.Scanner.config.Logger.Warn("schedule: a job was edited, and ticks of its former schedule"+
			" have no recorded run; they may have been missed, and will not run;"+
			" check whether their work is still needed",
			"job", safetext.Text(j.name), "former_schedule", safetext.Text(schedule),
			"first", times[0], "last", times[len(times)-1], "ticks", len(times))
	}
}

// endedBySince returns the schedule that the nodes stored before the present one, with its end set
// to the row's Since. It returns nothing unless isEndedBySince holds for that schedule.
func (l *lineage) endedBySince() []jobscript.FormerSchedule {
	f, found := previousSchedule(l.byNode, l.isEndedBySince)
	if !found {
		return nil
	}
	f.Until = l.job.Row.Rescheduled.UnixMilli() - 1
	return []jobscript.FormerSchedule{f}
}

// previousSchedule returns the schedule that the nodes stored before the present one, if it counts.
//
// A node that was down may have missed a change, and then names an older schedule. So of the nodes
// that store any former schedule, more than half must name the same one.
func previousSchedule(
	byNode [][]jobscript.FormerSchedule, counts func(jobscript.FormerSchedule) bool,
) (_ jobscript.FormerSchedule, found bool) {
	named := make(map[string][]jobscript.FormerSchedule)
	for _, stored := range byNode {
		if f := stored[0]; counts(f) {
			named[f.Description] = append(named[f.Description], f)
		}
	}
	for _, all := range named {
		if 2*len(all) > len(byNode) {
			return slices.MaxFunc(all, func(a, b jobscript.FormerSchedule) int {
				return cmp.Compare(a.Since, b.Since)
			}), true
		}
	}
	return jobscript.FormerSchedule{}, false
}

// isEndedBySince reports whether the row's Since dates the edit that ended a stored schedule.
func (l *lineage) isEndedBySince(f jobscript.FormerSchedule) bool {
	j := l.job
	edit := j.Row.Rescheduled.UnixMilli()
	if edit <= f.Since || edit > f.Until {
		return false
	}
	// cameBetween reports whether one of this replica's own former schedules came between f and the
	// present schedule. An edit of only the options does not count.
	//
	// Suppose that f has a tick at 09:00. While the nodes are down, the row is edited at 08:45 and
	// again at 09:15. The nodes never see the first edit, so 09:00 seems to have been due. A
	// replica that loaded the first edit knows that f ended at 08:45, and does not warn of 09:00.
	cameBetween := func(own jobscript.FormerSchedule) bool {
		return own.Since > f.Since && own.Description != f.Description &&
			own.Description != j.Spec.Description()
	}
	// This replica also gives no warning about the ticks of f in two other cases:
	//
	//   - wasInUse is false: this replica got the present schedule more than a minute after the
	//     nodes had replaced f. It cannot know whether the earlier replicas saw another edit.
	//   - Row.appeared is true: this replica saw the row absent or invalid just before the present
	//     schedule. So f had ended before the edit that Since dates.
	added := j.Scanner.config.Clock.At(j.state.added)
	return wasInUse(f, added) && !j.Row.appeared && !slices.ContainsFunc(l.own, cameBetween)
}
