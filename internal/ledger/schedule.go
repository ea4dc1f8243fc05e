package ledger

import (
	"math"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
)

// Which past ticks of a job count: since when the nodes have known it, also across their restarts.

// Planned returns since when a majority of the nodes has known this schedule of the job, in words; the
// zero time if it has not. A node that may have forgotten an earlier date goes by that of the others.
func (r Reading) Planned(words string) time.Time {
	first := int64(math.MaxInt64)
	for _, j := range r.nodes {
		first = min(first, planned(j, words))
	}
	return instant(r.majority(func(j *script.Job) int64 {
		if j.Since.Milliseconds() > first && !outlived(j) && (j.Planned == 0 || j.Plan.Words == words) {
			return first
		}
		return planned(j, words)
	}))
}

// HasPlan reports whether any node has a schedule of the job.
func (r Reading) HasPlan() bool {
	return slices.ContainsFunc(r.nodes, func(j *script.Job) bool { return j != nil && j.Planned > 0 })
}

// WasScheduled reports whether the job had a tick at a time, in ms, that may still need a replica:
// a replica had this schedule before, and no later tick has been taken. Replicas of the first
// release, and jobs without a history, store no schedule; for those an earlier run counts instead.
func WasScheduled(jobs []*script.Job, words string, at int64) bool {
	r := Reading{nodes: jobs}
	var ticks []script.Tick
	for _, j := range jobs {
		ticks = append(ticks, ticksOf(j)...)
	}
	if slices.ContainsFunc(ticks, func(t script.Tick) bool {
		return t.At > at || t.At == at && t.Course.Outcome != ""
	}) {
		return false
	}
	if since := r.Planned(words); !since.IsZero() && since.UnixMilli() <= at {
		return true
	}
	var ran, storesSchedule bool
	for _, t := range ticks {
		ran = ran || t.Mark.State == script.StateRun
		storesSchedule = storesSchedule || t.Course.Outcome != "" || script.NotesEnd(t.Mark.State)
	}
	return ran && !storesSchedule
}

// planned returns since when a node has known a schedule, in ms; MaxInt64: it does not.
func planned(j *script.Job, words string) int64 {
	if j == nil || j.Planned == 0 || j.Plan.Words != words {
		return math.MaxInt64
	}
	return j.Planned
}

// outlived reports whether a node's record of the job is from before its last restart.
func outlived(j *script.Job) bool { return j.Planned > 0 && j.Planned < j.Since.Milliseconds() }

// IsNewSince reports whether no node has known the job, or any tick of it, before a moment.
func (r Reading) IsNewSince(at time.Time) bool {
	return !slices.ContainsFunc(r.nodes, func(j *script.Job) bool {
		return j != nil && (j.Planned > 0 && j.Planned < at.UnixMilli() ||
			len(j.Ticks) > 0 && j.Ticks[len(j.Ticks)-1].At < at.UnixMilli())
	})
}

// FirstVotes returns when a majority of the nodes began to vote, if the job came to them while they were
// new and no run began well before; otherwise the zero time.
func (r Reading) FirstVotes(maxTTL time.Duration) time.Time {
	votes := instant(r.majority(func(j *script.Job) int64 { return (j.Since + maxTTL).Milliseconds() }))
	if !r.IsNewSince(votes.Add(-2 * maxTTL)) {
		return time.Time{}
	}
	for _, j := range r.nodes {
		for _, t := range ticksOf(j) {
			if began := t.Course.Began; began.UnixMilli() > 0 && began.Before(votes.Add(-time.Second)) {
				return time.Time{}
			}
		}
	}
	return votes
}

// Lacks reports whether the end of the tick at an instant, in ms, is missing from a record that should
// have it: a node has known the schedule from before, and none has dropped that time or has a mark
// that needs no end. After a restart that proves nothing, because the data may be old, but it is a
// reason to tell.
func (r Reading) Lacks(at int64, words string) (lacks bool) {
	for i, j := range r.nodes {
		t, has := r.ticks[i][at]
		if j != nil && !has && dropped(j) >= at || t.Mark.Owner != "" && !script.NotesEnd(t.Mark.State) {
			return false
		}
		lacks = lacks || planned(j, words) < at
	}
	return lacks && !r.wasLookedAfter(at)
}

// lookedWithin is how long replicas that are at work take to close a tick.
const lookedWithin = 2 * time.Minute

// wasLookedAfter reports whether replicas still took ticks well after an instant, in ms, and before most
// nodes restarted. Then they have seen to its tick, and a node that lacks it was only away. Skipped ticks
// do not count: its own run may have been in their way.
func (r Reading) wasLookedAfter(at int64) bool {
	restart, later := r.restart(), false
	for i, j := range r.nodes {
		if r.ticks[i][at].IsOpen() { // its run may have lasted until the restart; see IsLeftBehind
			return false
		}
		later = later || slices.ContainsFunc(ticksOf(j), func(t script.Tick) bool {
			skipped := t.Mark.State == script.StateSkip || t.Course.Outcome == script.OutcomeSkip
			return !skipped && t.Course.Outcome != script.OutcomeLost &&
				at+lookedWithin.Milliseconds() < t.At && t.At < restart
		})
	}
	return later
}

// IsLeftBehind reports whether a node has a run of the tick at an instant, in ms, without an end, although
// that run was over well before most nodes restarted. A later run shows that it was over, because it had
// the run lock. Another one well after that shows that replicas had the time to see to the tick. Skipped
// ticks show neither.
func (r Reading) IsLeftBehind(at int64) bool {
	if !slices.ContainsFunc(r.ticks, func(ticks map[int64]script.Tick) bool { return ticks[at].IsOpen() }) {
		return false
	}
	restart, firstEnd, lastClaim := r.restart(), int64(math.MaxInt64), int64(0)
	for _, run := range r.runsAfter(at) {
		if claim := int64(run.Fencing / 1000); claim < restart {
			firstEnd, lastClaim = min(firstEnd, claim+run.Took.Milliseconds()), max(lastClaim, claim)
		}
	}
	return lastClaim-firstEnd > lookedWithin.Milliseconds()
}

// restart returns how far back the memory of a majority of the nodes goes, in ms.
func (r Reading) restart() int64 {
	return r.majority(func(j *script.Job) int64 { return j.Since.Milliseconds() })
}
