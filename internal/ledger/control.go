package ledger

import (
	"maps"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
)

// Controls holds each node's control records. A nil entry is a node that did not answer.
type Controls []*script.Controls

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

// Stamps returns each node's stamp, or -1 for a node that did not answer. While the stamps stay the
// same, no record has been written.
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
func (c Controls) Newest() map[script.ControlKey]script.Control {
	all := make(map[script.ControlKey]script.Control)
	for _, node := range c {
		if node != nil {
			keepNewest(all, node.Records)
		}
	}
	return all
}

func keepNewest(all, records map[script.ControlKey]script.Control) {
	for key, record := range records {
		if old, ok := all[key]; !ok || record.After(old) {
			all[key] = record
		}
	}
}

// ListedPauses returns the pause records that keep their jobs listed.
//
// A job that is resumed at 08:10 stays listed for a day, unless a forget record is written after
// 08:10. A job that is still paused stays listed even if it has a forget record. Forget refuses a
// paused job, but a replica also writes that record for a row that was deleted during its pause.
func (c Controls) ListedPauses() (pauses []script.Control) {
	all, now := c.Newest(), c.Now()
	for key, record := range all {
		forget := all[script.ControlKey{Kind: script.ControlForget, Job: key.Job}]
		forgotten := forget.Version >= record.Version && !record.Pause().InForce()
		if key.Kind == script.ControlPause && record.Pause().KeepsJob(now) && !forgotten {
			pauses = append(pauses, record)
		}
	}
	return pauses
}

// Merge combines c, which must be a read of all records, with the records that the caller already
// knows. The result all is a new map with the winning values that have not expired. The result
// lacking lists the values that must be written back, because a node that answered does not have
// them. It starts with the pinned records, which are the pauses in force and the requests.
func (c Controls) Merge(
	known map[script.ControlKey]script.Control,
) (all map[script.ControlKey]script.Control, lacking []script.Control) {
	all = c.Newest()
	keepNewest(all, known)
	now := c.Now().UnixMilli()
	maps.DeleteFunc(all, func(_ script.ControlKey, r script.Control) bool { return r.Expired(now) })
	var others []script.Control
	for _, record := range all {
		switch {
		case !slices.ContainsFunc(c, func(node *script.Controls) bool { return lacks(node, record) }):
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
// Suppose that a full node evicted records at 08:30, and lacks the record of a Resume of 08:00.
// Writing that record back would only evict another record, so lacks returns false. But the node
// cannot have evicted any of the following, and needs them:
//
//   - a record that was made after 08:30;
//   - a pinned record, that is, a pause in force or a request;
//   - a newer value of a record that the node still has.
func lacks(node *script.Controls, record script.Control) bool {
	if node == nil || record.Expired(node.Time.Milliseconds()) {
		return false
	}
	stored, has := node.Records[record.ControlKey]
	precedesEviction := node.Evicted > 0 && record.Made() <= node.Evicted
	mayBeEvicted := !has && !record.Pinned() && precedesEviction
	return !mayBeEvicted && record.After(stored)
}

// Pause returns the job's newest pause record, or the zero value. Its Job is not set.
func (r Snapshot) Pause() script.Control { return newestControl(r.nodes, pauseOf) }

// Cancel returns the job's newest cancel record, or the zero value. Its Job is not set.
func (r Snapshot) Cancel() script.Control { return newestControl(r.nodes, cancelOf) }

// Drop returns the job's newest drop record, or the zero value. Its Job is not set.
func (r Snapshot) Drop() script.Control { return newestControl(r.nodes, dropOf) }

func dropOf(j *script.Job) script.Control   { return j.Drop }
func pauseOf(j *script.Job) script.Control  { return j.Pause }
func cancelOf(j *script.Job) script.Control { return j.Cancel }

func newestControl(jobs []*script.Job, of func(*script.Job) script.Control) (c script.Control) {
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

// CancelToken returns the fencing token for a cancel record, which cancels all runs with tokens up
// to that one. The token covers every run that has started. Once the nodes have the record, they
// give larger tokens to later claims; see claim.lua.
//
// The largest recorded token is not enough. Suppose that a run under OverlapAllow is committed on
// two nodes at 08:20. One of them restarts empty at 08:30, and the other is silent. The newest run
// in the read is then the run of 08:00. A token encodes the time of its claim, so CancelToken
// returns the token for 08:30, which covers all runs that the restarted node has lost.
//
// The token can still miss such a run if the clock of the run's replica is fast, or if a node has
// just restarted with old data.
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
// has admitted it. The admission stores the time of the restart, j.Since. Until then, the node may
// have lost a run of any time up to now, and Cancel must cover that run.
//
// Without the restart guard, j.Since is 0 on every node, and only a tick record shows that a node
// has kept its data. Without the check for a record, CancelToken would always use the current time
// for such nodes, although their recorded tokens are enough.
func mayHaveJustRestarted(j *script.Job) bool {
	committed := func(t script.Tick) bool { return t.Record.Owner != "" }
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
			if t.Record.State == script.StateRun {
				unlocked = append(unlocked, t.At)
			}
		}
	}
	return slices.ContainsFunc(MergeJob(r.nodes, MaxTicks, started...).Ticks, func(t TickStatus) bool {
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
