package ledger

import (
	"math"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// This file decides which past ticks of a job were really due, and so can have been missed. That
// depends on how long the nodes have known the job's schedule, including across restarts.

// ScheduleSince returns the time since which a majority of the nodes has stored the schedule with
// this description, or the zero time. Earlier ticks were not missed, because no replica had the
// schedule.
//
// Suppose that all nodes store the schedule at 07:00, and that two nodes restart empty at 08:30.
// Those two store the schedule again at 08:31. The result would then be 08:31, and a missed tick of
// 08:00 would go unnoticed. So for a node that restarted empty, ScheduleSince uses the earliest
// time that any node has, unless the restarted node now has another schedule.
func (r Snapshot) ScheduleSince(description string) time.Time {
	first := int64(math.MaxInt64)
	for _, j := range r.nodes {
		first = min(first, scheduleSince(j, description))
	}
	return timeOf(r.majority(func(j *jobscript.Job) int64 {
		restartedEmpty := j.Since.Milliseconds() > first && !survivedRestart(j)
		hasOtherSchedule := j.ScheduleSince != 0 && j.Schedule.Description != description
		if restartedEmpty && !hasOtherSchedule {
			return first
		}
		return scheduleSince(j, description)
	}))
}

// WasScheduled reports whether the job had a tick at the given time, in ms, that may still need to
// run. A replica that starts at 08:00:05 asks this about the tick of 08:00. That tick must not run
// if the job or its schedule is new in this deploy. All of the following must hold:
//
//   - A replica had the schedule with this description before the tick was due.
//   - The tick has no result.
//   - No later tick has been committed.
//
// A run of the stored formats 1 and 2, whose token has no suffix, can come without a schedule. So
// the first condition also counts as met if the job has such a run. This exception ends with the
// first run that has or promises a result, because that run has stored its schedule.
func WasScheduled(jobs []*jobscript.Job, description string, at int64) bool {
	r := Snapshot{nodes: jobs}
	var ticks []jobscript.Tick
	for _, j := range jobs {
		ticks = append(ticks, ticksOf(j)...)
	}
	ticks = slices.DeleteFunc(ticks, func(t jobscript.Tick) bool { // a manual run replaces no tick
		return IsManual(t.Record.Owner) || IsManual(t.Result.Owner)
	})
	if slices.ContainsFunc(ticks, func(t jobscript.Tick) bool {
		hasEnded := t.At == at && t.Result.Outcome != ""
		return t.At > at || hasEnded
	}) {
		return false
	}
	if since := r.ScheduleSince(description); !since.IsZero() && since.UnixMilli() <= at {
		return true
	}
	var ran, storesSchedule bool
	for _, t := range ticks {
		storesNothingElse := t.Record.State == jobscript.StateRun && lacksSuffix(t.Record.Owner)
		ran = ran || storesNothingElse
		storesSchedule = storesSchedule || t.Result.Outcome != "" ||
			jobscript.PromisesResult(t.Record.State)
	}
	return ran && !storesSchedule
}

// scheduleSince returns the time since which a node has stored the schedule, in ms, or MaxInt64.
func scheduleSince(j *jobscript.Job, description string) int64 {
	if j == nil || j.ScheduleSince == 0 || j.Schedule.Description != description {
		return math.MaxInt64
	}
	return j.ScheduleSince
}

// survivedRestart reports whether a node's record of the job predates the node's last restart.
func survivedRestart(j *jobscript.Job) bool {
	return j.ScheduleSince > 0 &&
		j.ScheduleSince < j.Since.Milliseconds()
}

// restoredSince returns how far back a node's data goes, in ms, including what it has loaded after
// restarts.
//
// Suppose that a node restarts at 08:30, and loads its data from disk. If it has a schedule that
// was stored at 07:00, it has also loaded the job's ticks since 07:00. If the node never knew the
// job, only j.KeptSince says how far back the loaded data goes.
func restoredSince(j *jobscript.Job) int64 {
	since := j.Since.Milliseconds()
	if survivedRestart(j) { // the schedule shares a hash with the ticks
		since = j.ScheduleSince
	}
	if j.KeptSince > 0 {
		since = min(since, j.KeptSince.Milliseconds())
	}
	return since
}

// IsNewSince reports whether no node has a schedule or a tick of the job from before the given
// time.
func (r Snapshot) IsNewSince(at time.Time) bool {
	return !slices.ContainsFunc(r.nodes, func(j *jobscript.Job) bool {
		if j == nil {
			return false
		}
		hasOlderSchedule := j.ScheduleSince > 0 && j.ScheduleSince < at.UnixMilli()
		hasOlderTick := len(j.Ticks) > 0 && j.Ticks[len(j.Ticks)-1].At < at.UnixMilli()
		return hasOlderSchedule || hasOlderTick
	})
}

// FirstVoteTime returns the time at which a majority of the nodes started voting, if both the nodes
// and the job are new. Otherwise it returns the zero time. A new node votes only after a
// quarantine, which lasts maxTTL.
//
// Suppose that new nodes store a job at 08:00:01, and vote from 08:00:10 on. No replica can run the
// ticks in between, and a first installation should not report them as missed. Restarted nodes have
// the same quarantine, but then those ticks must be reported. So the result is zero if a node shows
// that the job is not new:
//
//   - It has a schedule or a tick from more than twice maxTTL before 08:00:10.
//   - Or it has a run that began more than a second before 08:00:10.
func (r Snapshot) FirstVoteTime(maxTTL time.Duration) time.Time {
	votes := timeOf(r.majority(func(j *jobscript.Job) int64 {
		return (j.Since + maxTTL).Milliseconds()
	}))
	if !r.IsNewSince(votes.Add(-2 * maxTTL)) {
		return time.Time{}
	}
	for _, j := range r.nodes {
		for _, t := range ticksOf(j) {
			if began := t.Result.Began; began.UnixMilli() > 0 && began.Before(votes.Add(-time.Second)) {
				return time.Time{}
			}
		}
	}
	return votes
}

// mergeConflicts returns the newest of the nodes' conflict records. Such a record says that live
// replicas have different schedules for the job. The result is zero unless a majority of the nodes
// has a conflict in force, because a single node may have stale data or a wrong clock.
//
// The result has the two schedules in sorted order. On the nodes, their order depends on which was
// written last.
func mergeConflicts(jobs []*jobscript.Job) (newest jobscript.ScheduleConflict) {
	nodes := 0
	for _, j := range jobs {
		if j != nil && j.Conflict.InForce() {
			nodes++
			if j.Conflict.Until > newest.Until {
				newest = j.Conflict
			}
		}
	}
	if nodes < vote.Majority(len(jobs)) {
		return jobscript.ScheduleConflict{}
	}
	for i, side := range newest.Sides {
		newest.Sides[i].Replica = storedText(side.Replica)
		newest.Sides[i].Schedule = storedText(side.Schedule)
	}
	if newest.Sides[0].Schedule > newest.Sides[1].Schedule {
		slices.Reverse(newest.Sides[:])
	}
	return newest
}
