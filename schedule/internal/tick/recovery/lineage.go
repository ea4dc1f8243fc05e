package recovery

import (
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// Scans normally check only the ticks that were due after the job got its present schedule. But the
// present schedule also inherits an earlier tick, if the former schedule that was in force at the
// tick's time had that tick too. For example, a daily row of "09:00" is edited at noon to "09:00
// and 17:00". If the tick of 09:00 is still open, it is inherited, and scans go on checking it.
//
// Ticks are compared by their period, which is their time without the offset of WithSpread. So a
// change of the offset neither repeats a period nor drops it.
//
// A replica that has started after the edit never had the former schedules. It computes their ticks
// from the descriptions that the nodes store. A long description is stored in shortened form. The
// replica can use a shortened description only if nothing but the offset has changed.
//
// A row that was deleted and restored inherits no ticks from before the deletion.

// maxSinceLead is how much later a row's Since may be than the edit that set it. Since comes from
// the database's clock, which may be ahead. If Since is even later, the row counts as suspended
// until Since, and inherits no ticks.
const maxSinceLead = time.Minute

// A lineage holds the other schedules of a job. Most jobs have none.
type lineage struct {
	job     *Job
	own     []jobscript.FormerSchedule   // those that this replica has had
	byNode  [][]jobscript.FormerSchedule // see ledger.Snapshot.OtherSchedules
	others  map[string]spec.Other        // all of them, by description
	changed int64                        // when the newest was replaced, in ms
}

func (j *Job) newLineage(r ledger.Snapshot) *lineage {
	l := &lineage{job: j}
	if j.Scanner.config.Slots == nil { // a Locker cannot start an inherited tick
		return l
	}
	l.byNode = r.OtherSchedules(j.Ticks.Recorder.Description())
	l.others = map[string]spec.Other{}
	if j.Row != nil {
		l.own = j.Row.former
	}
	offsets := sync.OnceValue(r.Offsets)
	for _, f := range l.all() {
		if _, known := l.others[f.Description]; !known {
			l.others[f.Description] = j.otherSchedule(j.Spec.Unshorten(f.Description, offsets))
		}
		l.changed = max(l.changed, f.Until)
	}
	return l
}

func (l *lineage) all() []jobscript.FormerSchedule {
	return append(slices.Concat(l.byNode...), l.own...)
}

// formerTime returns the time that a tick had under a former schedule. The argument is the tick's
// time under the present schedule. The result is zero if the job does not inherit the tick.
//
// The former schedules that this replica has had are checked first, and then those on the nodes. A
// node that was down may have missed a change. So of the nodes that store any other schedule, at
// least half must show that the tick is inherited.
func (l *lineage) formerTime(at time.Time) (former time.Time) {
	if row := l.job.Row; row != nil && row.Since.Add(-maxSinceLead).UnixMilli() > l.changed {
		return time.Time{}
	}
	if own, _ := l.timeIn(l.own, at); !own.IsZero() {
		return own
	}
	nodes := 0
	for _, stored := range l.byNode {
		// A node does not count if timeIn finds any schedule that lacked the tick, even if it also
		// finds a schedule that had the tick. Suppose that schedule A has 01:00, and that B does
		// not. B replaces A at 00:59:55, and A comes back at 01:00:05. At the next edit, the node
		// merges A's two entries into one, which seems to cover 01:00. Without the condition
		// !lacked, the job would inherit 01:00, and catch up or report a tick that was never due.
		if found, lacked := l.timeIn(stored, at); !found.IsZero() && !lacked {
			nodes++
			former = clock.Later(former, found)
		}
	}
	if 2*nodes < len(l.byNode) {
		return time.Time{}
	}
	return former
}

// timeIn is like formerTime, but searches one list of schedules, which must be newest first. The
// search stops at a schedule that did not have the tick, unless that schedule had ended before the
// tick's time. The second result is true if the search has stopped in this way.
func (l *lineage) timeIn(
	list []jobscript.FormerSchedule, at time.Time,
) (former time.Time, lacked bool) {
	lacksPeriod := func(f jobscript.FormerSchedule) bool {
		return !l.others[f.Description].Shares(at)
	}
	for i, f := range list {
		other := l.others[f.Description]
		switch then := other.Counterpart(at); {
		case f.Until != 0 && f.Until < clock.Earlier(then, at).UnixMilli():
			// This schedule had ended before the tick.
		case !other.Shares(at):
			return former, true
		case slices.ContainsFunc(list[:i], lacksPeriod):
			// A schedule newer than f has removed the tick's period, so the tick is not inherited
			// from f. Suppose that f is "hourly", until 01:00:01. Next comes "every 2 hours, plus
			// 29s", until 01:00:10, and then the present "hourly, plus 29s". The tick is 01:00:29.
			// The middle schedule lacks the period 01:00. But it has not stopped the search,
			// because it ended before 01:00:29. Without this case, the tick would be inherited from
			// f.
		case f.Since < min(then.UnixMilli(), f.Until) && l.continues(f.Description):
			former = clock.Later(former, then)
		}
	}
	return former, false
}

// continues reports whether the job can inherit ticks from the schedule with the given description.
// A row always can. A job from Add can inherit only from a schedule that differs from the present
// one just in its offset or its start and stop times (SameCalendar). After any other change, the
// job inherits nothing, because a release between the two schedules may not have had the job.
func (l *lineage) continues(description string) bool {
	if l.job.Row != nil {
		return true
	}
	return l.others[description].SameCalendar && description != l.job.Ticks.Recorder.Description()
}

// inheritedTicks returns the inherited ticks up to and including the argument from, which is the
// result of Job.scanStart. It returns none if an earlier scan has found them all closed.
func (l *lineage) inheritedTicks(r ledger.Snapshot, from, now time.Time) (ticks []pastTick) {
	j, first := l.job, from
	if l.changed == j.state.inheritedUntil {
		return nil
	}
	for _, f := range l.all() {
		since := clock.Later(time.UnixMilli(f.Since), now.Add(-MaxRowAge))
		if since.UnixMilli() < f.Until {
			first = clock.Earlier(first, since.Add(j.Spec.Bounds.Offset-l.others[f.Description].Offset))
		}
	}
	if first = clock.Later(first, r.PrunedUpTo()); !first.Before(from) {
		return nil
	}
	times := j.Spec.PastTimes(first, now).All()
	for i, at := range times {
		// Leave out the ticks that are not due yet. The argument from can be in the future, because
		// it can come from a row's Since, and the database's clock may be ahead. No node would vote
		// for a claim of a future tick, and the failing claim would hold back all older ticks.
		if !at.After(from) && !at.After(now) && !l.formerTime(at).IsZero() {
			t := j.firstTick(times[i:])
			t.inherited = true
			ticks = append(ticks, t)
		}
	}
	return ticks
}

// hasNewOffset reports whether a change of the offset has moved a recorded tick to another time of
// the present schedule. The argument is the time in the tick's record.
//
// Suppose that 01:00 waits for its catch-up run, and that a deploy adds a spread of 29 s. The job
// inherits the tick as 01:00:29. The result is true for 01:00, so decide ignores the old time.
//
// The result is true only if the job can inherit from the former schedule, and both schedules have
// that period. Otherwise 01:00 would be ignored, and no tick would run in its place.
func (l *lineage) hasNewOffset(at time.Time) bool {
	for description, other := range l.others {
		shift := l.job.Spec.Bounds.Offset - other.Offset
		if shift == 0 || !l.continues(description) {
			continue
		}
		if moved := at.Add(shift); l.job.Spec.Has(moved) && other.Shares(moved) {
			return true
		}
	}
	return false
}

// periodLead returns how much earlier the tick at the given time was due under the former schedules
// that this replica has had for the row. It returns 0 if the tick was not due earlier.
//
// Suppose that 01:00 runs, the nodes restart empty at 01:00:10, and an edit moves the tick to
// 01:00:29. The result is 29 s, so the claim of 01:00:29 trusts only nodes that have kept their
// data since 01:00. Otherwise the empty nodes would show no run, and the period would run twice.
func (j *Job) periodLead(at time.Time) (lead time.Duration) {
	for _, f := range j.Row.former {
		if !wasInUse(f, at.Add(-j.Spec.Bounds.Offset)) {
			continue // as for nearly all ticks, so the description need not be parsed
		}
		if other := j.otherSchedule(f.Description); mayHaveRunEarlier(f, other, at) {
			lead = max(lead, at.Sub(other.Counterpart(at)))
		}
	}
	return lead
}

// wasInUse reports whether any replica may still have followed the schedule f at the given time. A
// replica can follow a schedule for a minute after it was replaced. An f.Until of 0 means that some
// node still stores f as the job's schedule.
func wasInUse(f jobscript.FormerSchedule, at time.Time) bool {
	return f.Until == 0 || at.UnixMilli() <= f.Until+jobscript.FormerLinger
}

// mayHaveRunEarlier reports whether a replica may have run the given tick at an earlier time,
// because the former schedule f had the same period with a smaller offset. The argument other is
// the schedule that f describes. The function ignores f.Since, because a loss of data resets that
// time.
func mayHaveRunEarlier(f jobscript.FormerSchedule, other spec.Other, at time.Time) bool {
	then := other.Counterpart(at)
	return then.Before(at) && wasInUse(f, then) && other.Shares(at)
}
