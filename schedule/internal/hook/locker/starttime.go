package locker

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// The nodes store a job's schedule without its start time, and processes often differ in that time.
// Some programs compute it at each boot. Others drop it once it has passed, because gocron's
// WithStartDateTime then fails.

// firstOwedTime returns the time before which no tick of a new job counts as missed. That is its
// start time, unless the job would have the same first tick without one. Such a start time must not
// hide the ticks of a downtime.
func (j Job) firstOwedTime(now time.Time) time.Time {
	start := j.policy.Start
	if !j.hasFixedTimes() || start.IsZero() {
		return start
	}
	next := j.Spec.NextTimes(now, 1)
	if slices.EqualFunc(next, j.Spec.NextTimes(start.Add(-1), 1), time.Time.Equal) {
		return time.Time{}
	}
	return start
}

// hasFixedTimes reports whether the job's ticks are the same for any start time.
func (j Job) hasFixedTimes() bool {
	countsFromStart := j.policy.Interval != 0 || j.Spec.Stride() > 1
	return !countsFromStart && !j.policy.OnlyRecorded && !j.Spec.IsOneTime()
}

// withoutExtraStart drops the first of a job's run times if only its start time makes gocron run it
// then. The scans would otherwise distrust the schedule until its next tick.
func (j Job) withoutExtraStart(times []time.Time) []time.Time {
	first := times[0]
	beginsAtStart := len(times) > 1 && first.Equal(j.policy.Start)
	if beginsAtStart && j.hasFixedTimes() && !j.Spec.Has(first) {
		return times[1:]
	}
	return times
}

// hasBegun reports whether the job's start time leaves out no further tick. If the nodes stored the
// schedule earlier, a replica without that time would take such ticks for missed.
func (t *trackedJob) hasBegun() bool {
	now, start := t.Claimer.Now(), t.policy.Start
	if !start.After(now) || t.Spec.Stride() > 1 { // a stride cannot do without its start time
		return true
	}
	return !slices.ContainsFunc(t.Spec.NextTimes(now, 1), start.After)
}

// phase returns how long after its At each tick is due, given the job's run times. It is 0 unless
// the job has an interval that is not aligned.
func (j Job) phase(times gocronx.RunTimes) time.Duration {
	if j.policy.Interval == 0 || times.Empty() {
		return 0
	}
	return times.All[0].Sub(spec.LastOnGrid(times.All[0], j.policy.Interval))
}

// localOffset returns the offset with which Tick.Local gives the due time of an interval. It is
// unknown without a start time, because each process then has its own phase.
func (j Job) localOffset(times gocronx.RunTimes) ledger.Offset {
	if j.policy.Interval == 0 || j.policy.Start.IsZero() {
		return ledger.Offset{}
	}
	return ledger.Offset{Delay: -j.phase(times), Known: true}
}
