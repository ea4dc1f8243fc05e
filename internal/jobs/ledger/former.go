package ledger

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

// OtherSchedules returns the job's former schedules, in one list for each node that knows any. The
// argument description identifies the schedule that the caller has now.
//
// Suppose that a job gets a new schedule at 08:30, and that no replica has stored the new schedule
// on a node yet. That node still has the old schedule as the current one. The old schedule is in
// the result too, but with zero in Since and Until, the fields that say when it was in force. The
// node records those times only when a replica stores the new schedule.
func (r Snapshot) OtherSchedules(description string) (byNode [][]jobscript.FormerSchedule) {
	for _, j := range r.nodes {
		if j == nil {
			continue
		}
		all := j.Former
		if j.ScheduleSince > 0 && j.Schedule.Description != description {
			all = append([]jobscript.FormerSchedule{{Description: j.Schedule.Description}}, all...)
		}
		if len(all) > 0 {
			byNode = append(byNode, all)
		}
	}
	return byNode
}

// ScheduleReplaced reports whether the job's schedule was replaced since the given time, and
// whether the job's row was deleted first. The argument description identifies the schedule that
// the caller has now. The two results mean:
//
//   - replaced: at least one node shows a replacement since that time, or still has another
//     schedule than the caller's.
//   - stopped: all of those nodes also show that the row was deleted or invalid before it got the
//     new schedule.
//
// Suppose that a row's checkpoint is at 08:00, and that the row gets a new schedule at 08:30. The
// caller passes 08:00, and must decide whether the job's next run covers the time from 08:00 on:
//
//   - If the row was only edited, the run must cover that time. So if even one node shows a plain
//     edit, stopped is false.
//   - If the row was deleted, and created again with the new schedule, the run does not cover that
//     time, and stopped is true.
//
// A replacement at 07:00 says nothing about the time from 08:00 on, and is ignored. A node that has
// lost the schedule is ignored too.
func (r Snapshot) ScheduleReplaced(description string, after time.Time) (replaced, stopped bool) {
	stopped = true
	for _, j := range r.nodes {
		switch {
		case j == nil:
		case j.ScheduleSince > 0 && j.Schedule.Description != description: // not announced yet
			replaced = true
			stopped = stopped && j.Stopped
		case len(j.Former) > 0 && j.Former[0].Until > after.UnixMilli():
			replaced = true
			stopped = stopped && j.Former[0].Since == j.Former[0].Until // see former.lua
		}
	}
	return replaced, replaced && stopped
}

// HasTickBetween reports whether any node stores a tick between two times, both exclusive.
func (r Snapshot) HasTickBetween(after, before time.Time) bool {
	return slices.ContainsFunc(r.nodes, func(j *jobscript.Job) bool {
		return slices.ContainsFunc(ticksOf(j), func(t jobscript.Tick) bool {
			return after.UnixMilli() < t.At && t.At < before.UnixMilli()
		})
	})
}

// DataSince returns the time after which a majority of the nodes has lost no record of the job, or
// the zero time. Unlike JobHistory.Since, it does not depend on the stored schedule.
func (r Snapshot) DataSince() time.Time {
	return timeOf(r.majority(func(j *jobscript.Job) int64 { return j.Since.Milliseconds() }))
}
