package ledger

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A JobHistory is the merged view of all nodes' records of a job.
type JobHistory struct {
	Schedule string    // the description; "" if no node has one
	Zones    string    // see script.StoredSchedule
	Since    time.Time // a majority has data for all later ticks; zero if there is no such time
	Ticks    []TickStatus
	Waiting  []time.Time    // missed ticks that wait for a catch-up run, oldest first
	Pause    script.Control // the newest pause record, which may have ended; zero if there is none

	ReadAt     time.Time               // by the nodes' clocks
	Former     []script.FormerSchedule // newest first
	Pruned     []PrunedSpan            // only in the read of a job's status
	PrunedUpTo time.Time               // see Snapshot.PrunedUpTo

	ExactlyOnce bool // the job has a checkpoint
	Owed        Owed

	Conflict script.ScheduleConflict // see mergeConflicts

	BlockedUntil time.Time // see Snapshot.BlockedUntil
}

// MergeJob computes the status of a job's ticks from each node's record. A nil entry is a node that
// did not answer. newest is the number of recent ticks that were requested from the nodes. asked
// lists scheduled times, in ms, that were requested explicitly; these ticks are in the result even
// if nothing is stored for them.
//
// Only the replica that ran a tick writes its run result, so a result on one node is proof. A
// history therefore survives the restart of any minority of the nodes. Ticks without a result
// follow the majority rule of [vote.DecideTick]. Results that a rerun has replaced are ignored.
func MergeJob(jobs []*script.Job, newest int, requested ...int64) JobHistory {
	h := mergeRecords(jobs, newest, requested)
	newAccount(jobs, h.ReadAt.UnixMilli()).addTo(&h, Snapshot{nodes: jobs}.Answered())
	return h
}

// mergeRecords is MergeJob without the reports of a checkpoint.
func mergeRecords(jobs []*script.Job, newest int, requested []int64) JobHistory {
	floors := rerunFloors(jobs)
	jobs = hideReplaced(jobs, floors)
	m := merger{requested: requested, runningTicks: lockedTicks(jobs), floors: floors}
	var starts []int64
	var newestSchedule int64
	var former []script.FormerSchedule
	at := make(map[int64]bool)
	for _, j := range jobs {
		node := newNodeHistory(j, newest)
		m.nodes, starts = append(m.nodes, node), append(starts, max(node.dataSince, node.omittedUpTo))
		for t := range node.ticks {
			at[t] = true
		}
		if j != nil && j.ScheduleSince > newestSchedule {
			newestSchedule, m.schedule = j.ScheduleSince, j.Schedule
		}
		if j != nil && len(j.Former) > 0 && (former == nil || j.Former[0].Until > former[0].Until) {
			former = j.Former
		}
	}
	for _, t := range requested {
		at[t] = true
	}
	slices.Sort(starts)
	h := JobHistory{Schedule: truncate(m.schedule.Description), Zones: truncate(m.schedule.Zones),
		ExactlyOnce: m.schedule.ExactlyOnce, Conflict: mergeConflicts(jobs)}
	// From this time on, a majority of the nodes has data.
	since := starts[vote.Majority(len(starts))-1]
	h.Waiting = m.stillWaiting(Snapshot{nodes: jobs}.Waiting())
	forRun := m.stillWaiting(Snapshot{nodes: jobs}.WaitingForRun())
	for _, t := range slices.Concat(h.Waiting, forRun) {
		at[t.UnixMilli()] = true
	}
	h.BlockedUntil = Snapshot{nodes: jobs}.BlockedUntil()
	drop := newestControl(jobs, dropOf)
	h.Pause = newestControl(jobs, pauseOf)
	h.Pause.By, h.Pause.Reason = truncate(h.Pause.By), truncate(h.Pause.Reason)
	if since != math.MaxInt64 {
		h.Since = time.UnixMilli(since).UTC()
	}
	for _, t := range slices.Backward(slices.Sorted(maps.Keys(at))) {
		tick := m.status(t)
		if m.mayBeReplaced(tick) {
			tick = TickStatus{At: tick.At}
		}
		if m.isUnservedRequest(tick) && !slices.Contains(requested, t) {
			continue
		}
		if slices.ContainsFunc(forRun, tick.At.Equal) && !m.mayHaveStarted(tick) {
			tick.Status, tick.WaitsForRun = StatusOpen, true
		}
		tick.Waiting = slices.ContainsFunc(h.Waiting, tick.At.Equal)
		if tick.Status == StatusMissed && tick.Token != 0 && drop.Since <= t && t < drop.Until {
			tick.DroppedBy = truncate(drop.By)
		}
		m.fillRetry(&tick)
		tick.Offset = storedOffset(len(jobs), func(i int) script.Tick { return m.nodes[i].ticks[t] })
		if tick.Status != StatusUnknown || t > since || tick.Waiting || slices.Contains(requested, t) {
			tick.Replica, tick.Err = truncate(tick.Replica), truncate(tick.Err)
			h.Ticks = append(h.Ticks, tick)
		}
	}
	h.ReadAt, h.Former = timeOf(m.now()), former
	h.Pruned, h.PrunedUpTo = m.prunedSpans(h.Ticks, drop), Snapshot{nodes: jobs}.PrunedUpTo()
	return h
}

// History merges the records of the snapshot, without the reports of a checkpoint.
func (r Snapshot) History() JobHistory { return mergeRecords(r.nodes, MaxTicks, nil) }

// Owed returns what the job owes according to MergeJob.
func (r Snapshot) Owed() Owed { return MergeJob(r.nodes, MaxTicks).Owed }

// maxStoredText exceeds the length of any identity, schedule or error that a replica stores.
const maxStoredText = 256

// truncate limits the length of a stored text, which another program may have written.
func truncate(text string) string {
	if len(text) <= maxStoredText {
		return text
	}
	return strings.ToValidUTF8(text[:maxStoredText], "")
}
