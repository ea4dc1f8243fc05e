package ledger

import (
	"maps"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

// Controls holds each node's control records. A nil entry is a node that did not answer.
type Controls []*jobscript.Controls

// Now returns the median of the clocks of the nodes that answered, or the zero time if none did.
func (c Controls) Now() time.Time {
	var all []time.Duration
	for _, node := range c {
		if node != nil {
			all = append(all, node.Time)
		}
	}
	if len(all) == 0 {
		return time.Time{}
	}
	slices.Sort(all)
	return time.Unix(0, int64(all[(len(all)-1)/2])).UTC()
}

// Stamps returns each node's stamp, or -1 for a node that did not answer. A stamp is a number that
// changes whenever the node writes a control record. So a caller that sees the same stamps as
// before need not read the records again.
func (c Controls) Stamps() []int64 {
	stamps := make([]int64, len(c))
	for i, node := range c {
		stamps[i] = -1
		if node != nil {
			stamps[i] = node.Stamp
		}
	}
	return stamps
}

// Evicted returns when any node last deleted records to make room, in ms, or 0.
func (c Controls) Evicted() (at int64) {
	for _, node := range c {
		if node != nil {
			at = max(at, node.Evicted)
		}
	}
	return at
}

// Newest returns the winning value of each record.
func (c Controls) Newest() map[jobscript.ControlKey]jobscript.Control {
	all := make(map[jobscript.ControlKey]jobscript.Control)
	for _, node := range c {
		if node != nil {
			keepNewest(all, node.Records)
		}
	}
	return all
}

func keepNewest(all, records map[jobscript.ControlKey]jobscript.Control) {
	for key, record := range records {
		if old, ok := all[key]; !ok || record.After(old) {
			all[key] = record
		}
	}
}

// ListedPauses returns the pause records whose jobs must appear in the list of jobs. A job must
// appear while it is paused, and for a day after it was resumed.
//
// A forget record, which removes a job from the list, ends that day early if it was written after
// the Resume. A forget record has no effect while the job is still paused. Forget refuses a paused
// job, but a replica also writes a forget record when a job's row is deleted, even during a pause.
func (c Controls) ListedPauses() (pauses []jobscript.Control) {
	all, now := c.Newest(), c.Now()
	for key, record := range all {
		forget := all[jobscript.ControlKey{Kind: jobscript.ControlForget, Job: key.Job}]
		forgotten := forget.Version >= record.Version && !record.Pause().InForce()
		if key.Kind == jobscript.ControlPause && record.Pause().KeepsJob(now) && !forgotten {
			pauses = append(pauses, record)
		}
	}
	return pauses
}

// Merge combines c, which must be a read of all records, with the records that the caller already
// knows. It returns two results:
//
//   - all: a new map with the newest value of each record, without the expired records.
//   - lacking: the values that must be written back, because a node that answered does not have
//     them. The pauses in force and the requests come first in this list.
func (c Controls) Merge(
	known map[jobscript.ControlKey]jobscript.Control,
) (all map[jobscript.ControlKey]jobscript.Control, lacking []jobscript.Control) {
	all = c.Newest()
	keepNewest(all, known)
	now := c.Now().UnixMilli()
	maps.DeleteFunc(all, func(_ jobscript.ControlKey, r jobscript.Control) bool {
		return r.Expired(now)
	})
	var others []jobscript.Control
	for _, record := range all {
		switch {
		case !slices.ContainsFunc(c, func(n *jobscript.Controls) bool { return lacks(n, record) }):
		case record.Pinned():
			lacking = append(lacking, record)
		default:
			others = append(others, record)
		}
	}
	return all, append(lacking, others...)
}

// lacks reports whether a record must be written back to a node.
//
// A record that the node may have evicted is not written back. Suppose that a node was full at
// 08:30 and evicted records, and that it now lacks the record of a Resume of 08:00. Writing that
// record back would only evict another record. But eviction cannot explain what the node lacks in
// these cases, so the record is written back:
//
//   - The record was made after 08:30.
//   - The record is a pause in force or a request. These are pinned, and never evicted.
//   - The node still has the record, but with an older value.
func lacks(node *jobscript.Controls, record jobscript.Control) bool {
	if node == nil || record.Expired(node.Time.Milliseconds()) {
		return false
	}
	stored, has := node.Records[record.ControlKey]
	precedesEviction := node.Evicted > 0 && record.Made() <= node.Evicted
	mayBeEvicted := !has && !record.Pinned() && precedesEviction
	return !mayBeEvicted && record.After(stored)
}

// Pause returns the job's newest pause record, or the zero value. Its Job is not set.
func (r Snapshot) Pause() jobscript.Control { return newestControl(r.nodes, pauseOf) }

// Cancel returns the job's newest cancel record, or the zero value. Its Job is not set.
func (r Snapshot) Cancel() jobscript.Control { return newestControl(r.nodes, cancelOf) }

// Drop returns the job's newest drop record, or the zero value. Its Job is not set.
func (r Snapshot) Drop() jobscript.Control { return newestControl(r.nodes, dropOf) }

func dropOf(j *jobscript.Job) jobscript.Control   { return j.Drop }
func pauseOf(j *jobscript.Job) jobscript.Control  { return j.Pause }
func cancelOf(j *jobscript.Job) jobscript.Control { return j.Cancel }

func newestControl(
	jobs []*jobscript.Job, of func(*jobscript.Job) jobscript.Control,
) (c jobscript.Control) {
	for _, j := range jobs {
		if j != nil && of(j).After(c) {
			c = of(j)
		}
	}
	return c
}

// LastToken returns the largest fencing token with which a tick or an attempt was committed.
func (r Snapshot) LastToken() (token uint64) {
	for _, j := range r.nodes {
		for _, t := range ticksOf(j) {
			token = max(token, t.Record.Fencing, t.LastAttempt().Fencing)
		}
	}
	return token
}

// CancelToken returns the fencing token to store in a cancel record. The record cancels every run
// whose token is not larger, so the result must cover every run that has started. Later runs are
// not canceled: once the nodes have the record, they give larger tokens; see claim.lua.
//
// The largest recorded token is not enough. Suppose that a run under OverlapAllow is committed on
// two nodes at 08:20. One of them restarts empty at 08:30, and the other is silent. The read then
// shows only an earlier run of 08:00, whose token would not cover the run of 08:20. A token is
// roughly the time of its claim, in microseconds. So CancelToken returns the time of the restart,
// 08:30, as a token, which covers all runs that the restarted node has lost.
//
// The result can still miss a lost run in two cases:
//
//   - The clock of the run's replica is so fast that the run's token is later than the restart.
//   - The node has just restarted with old data, so the read does not show the restart yet.
func (r Snapshot) CancelToken(now time.Time) uint64 {
	var restarted int64
	for _, j := range r.nodes {
		if j != nil && mayHaveJustRestarted(j) {
			restarted = now.UnixMicro() - 1
		} else if j != nil {
			restarted = max(restarted, min(j.Since.Microseconds(), now.UnixMicro()-1))
		}
	}
	return max(r.LastToken(), uint64(restarted))
}

// mayHaveJustRestarted reports whether a node may have restarted empty so recently that no client
// has noticed. The first client that notices stores the current time on the node, as j.Since. While
// j.Since is 0, the node may have lost a run of any time up to now, so CancelToken must use the
// current time.
//
// If the restart guard is disabled, j.Since is always 0. A node that has a tick record is then
// taken to have kept its data. Otherwise CancelToken would always use the current time for such
// nodes, although their recorded tokens are enough.
func mayHaveJustRestarted(j *jobscript.Job) bool {
	committed := func(t jobscript.Tick) bool { return t.Record.Owner != "" }
	return j.Since == 0 && !slices.ContainsFunc(j.Ticks, committed)
}

// MayBeRunning reports whether a recorded tick may be running, or awaits its next attempt. Cancel
// returns ErrNotRunning only if this is false, and the run lock is free.
func (r Snapshot) MayBeRunning() bool {
	var started, unlocked []int64
	for _, j := range r.nodes {
		for _, t := range ticksOf(j) {
			if t.Record.Owner != "" && closingState(t.Record.State) == "" && t.Result.Owner == "" {
				started = append(started, t.At)
			}
			if t.Record.State == jobscript.StateRun {
				unlocked = append(unlocked, t.At)
			}
		}
	}
	ticks := MergeJob(r.nodes, MaxTicks, started...).Ticks
	return slices.ContainsFunc(ticks, func(t TickStatus) bool {
		switch t.Status {
		case StatusRunning: // its replica may be about to take the run lock
			return true
		case StatusOpen: // with a replica, it awaits its next attempt; a queued tick has none
			return t.Replica != ""
		case StatusTaken: // a run under OverlapAllow; only a result says when a run began
			return t.Began.IsZero()
		case StatusLost: // a run without a run lock can continue after it was reported as lost
			return slices.Contains(unlocked, t.At.UnixMilli())
		case StatusUnknown: // one node has the record of a run, and the second may have restarted
			return slices.Contains(started, t.At.UnixMilli())
		}
		return false
	})
}
