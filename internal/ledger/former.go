package ledger

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
)

// OtherSchedules returns the job's former schedules, for each node that knows any. description is
// the caller's schedule.
//
// Suppose that a row is edited at 08:30, and that a node still stores the old schedule. That
// schedule is in the result too, but with an empty period. The node says since when its ticks count
// only after a replica has announced the new one.
func (r Snapshot) OtherSchedules(description string) (byNode [][]script.FormerSchedule) {
	for _, j := range r.nodes {
		if j == nil {
			continue
		}
		all := j.Former
		if j.ScheduleSince > 0 && j.Schedule.Description != description {
			all = append([]script.FormerSchedule{{Description: j.Schedule.Description}}, all...)
		}
		if len(all) > 0 {
			byNode = append(byNode, all)
		}
	}
	return byNode
}

// ScheduleReplaced reports whether a node shows that the job had another schedule after a time.
// stopped means that each such node had the job's row as deleted or invalid when that schedule
// ended.
//
// Suppose that a row's checkpoint is at 08:00, and that the row gets other times at 08:30. If that
// was an edit, the row still owes the time from 08:00. If it was deleted in between, it does not.
// So one node that shows an edit keeps that time owed. An edit at 07:00 says nothing about that
// time, and neither does a node that has lost the schedule.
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
	return slices.ContainsFunc(r.nodes, func(j *script.Job) bool {
		return slices.ContainsFunc(ticksOf(j), func(t script.Tick) bool {
			return after.UnixMilli() < t.At && t.At < before.UnixMilli()
		})
	})
}

// DataSince returns the time after which a majority of the nodes has lost no record of the job, or
// the zero time. Unlike JobHistory.Since, it does not depend on the stored schedule.
func (r Snapshot) DataSince() time.Time {
	return timeOf(r.majority(func(j *script.Job) int64 { return j.Since.Milliseconds() }))
}
