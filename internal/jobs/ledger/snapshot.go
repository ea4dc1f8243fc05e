package ledger

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A Snapshot holds each node's record of a job and its recent ticks. A replica uses it to check
// whether every tick has been handled.
type Snapshot struct {
	// TrustRestored makes Tick trust the data that a restarted node has loaded from disk. The node
	// then counts as having data for all ticks since it was last empty.
	TrustRestored bool

	nodes   []*jobscript.Job // nil for a node that did not answer
	ticks   []map[int64]jobscript.Tick
	cutoffs map[int64]uint64 // see rerunCutoffs
}

// MaxTicks is the maximum number of recent ticks that one read returns. Ticks requested by their
// scheduled time do not count towards it.
const MaxTicks = 100

// NewSnapshot indexes each node's record of a job. A nil entry is a node that did not answer.
// Results that a rerun has replaced are left out.
func NewSnapshot(jobs []*jobscript.Job) Snapshot {
	cutoffs := rerunCutoffs(jobs)
	jobs = hideReplaced(jobs, cutoffs)
	r := Snapshot{nodes: jobs, ticks: make([]map[int64]jobscript.Tick, len(jobs)), cutoffs: cutoffs}
	for i, j := range jobs {
		r.ticks[i] = make(map[int64]jobscript.Tick)
		for _, t := range ticksOf(j) {
			r.ticks[i][t.At] = t
		}
	}
	return r
}

func ticksOf(j *jobscript.Job) []jobscript.Tick {
	if j == nil {
		return nil
	}
	return j.Ticks
}

// Answered reports whether a majority of the nodes has answered.
func (r Snapshot) Answered() bool {
	return r.majority(func(*jobscript.Job) int64 { return 0 }) != math.MaxInt64
}

// PrunedUpTo returns the time up to which old ticks may be absent from the snapshot, because the
// nodes pruned them or left them out of their replies. For all later ticks, the replies of a
// majority are complete.
func (r Snapshot) PrunedUpTo() time.Time { return timeOf(r.majority(prunedUpTo)) }

// prunedUpTo returns the latest time, in ms, for which a missing record on the node proves nothing.
//
// A reply with MaxTicks ticks may be cut off. If the last of them is that of 08:30, the node may
// still store the tick of 08:00.
func prunedUpTo(j *jobscript.Job) int64 {
	if len(j.Ticks) < MaxTicks {
		return j.PrunedUpTo
	}
	return max(j.PrunedUpTo, j.Ticks[MaxTicks-1].At-1)
}

// majority returns the smallest limit such that valueOf is at most that limit on a majority of the
// nodes. For three nodes with the values 1, 5 and 9, it returns 5. It returns MaxInt64 if no
// majority answered.
func (r Snapshot) majority(valueOf func(*jobscript.Job) int64) int64 {
	all := make([]int64, len(r.nodes))
	for i, j := range r.nodes {
		all[i] = math.MaxInt64
		if j != nil {
			all[i] = valueOf(j)
		}
	}
	slices.Sort(all)
	return all[vote.Majority(len(all))-1]
}

func timeOf(ms int64) time.Time {
	if ms == math.MaxInt64 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}

// Tick returns each node's record of the tick scheduled at the given time, in ms. granted is the
// set of nodes on which the caller holds a valid claim of the job.
func (r Snapshot) Tick(at int64, granted vote.Set) []LateRead {
	reads := make([]LateRead, len(r.nodes))
	for i, j := range r.nodes {
		if j == nil {
			continue
		}
		t, since := r.ticks[i][at], j.Since.Milliseconds()
		if r.TrustRestored {
			since = restoredSince(j)
		}
		// A node that has pruned up to 08:30 still keeps a run of 08:00 that has no result; see
		// drop.lua. So such an open tick counts as kept. Otherwise a long run that crashes could
		// not be retried, because DecideAttempt needs a majority that has data for the tick.
		kept := prunedUpTo(j) < at || t.IsOpen()
		reads[i] = LateRead{Forgot: since >= at && kept,
			Answered: true, Granted: granted.Has(i),
			Knows: since < at && kept, Owner: t.Record.Owner, State: t.Record.State,
			Fencing: t.Record.Fencing, Since: since, PrunedUpTo: prunedUpTo(j)}
		switch t.Result.Outcome {
		case "":
		case jobscript.OutcomeTry:
			reads[i].Attempt = t.Result.Attempt
			reads[i].Again = t.Result.Owner
		case jobscript.OutcomeLost:
			reads[i].Lost = t.Result.Owner
		default:
			reads[i].Ended = true
		}
	}
	return reads
}

// Unfinished returns the ticks whose runs may have started, and for which some node has no result.
// It returns only ticks that are scheduled no later than the time until, oldest first. Nodes keep
// such ticks when they prune other ticks of the same age.
func (r Snapshot) Unfinished(until time.Time) (all []time.Time) {
	seen := make(map[int64]bool)
	for _, j := range r.nodes {
		for _, t := range ticksOf(j) {
			if t.At > until.UnixMilli() || !t.IsOpen() || seen[t.At] {
				continue
			}
			seen[t.At] = true
			if r.mayBeOpenOnMajority(t.At) {
				all = append(all, timeOf(t.At))
			}
		}
	}
	slices.SortFunc(all, time.Time.Compare)
	return all
}

// mayBeOpenOnMajority reports whether a majority of the nodes has, or may have had, the tick's
// record without a result. The argument at is the tick's scheduled time, in ms.
//
// A silent node, or a node that has restarted empty, counts as having the record. Suppose that a
// manual run is committed on two nodes, that one of them restarts empty, and that the run's replica
// crashes. A manual run is not in the schedule, so scans find it only through Unfinished. If the
// restarted node did not count, no replica would report the run as lost.
//
// But if most nodes have restarted, they do not count. The one remaining record is then no
// evidence, because its node may merely have missed the result.
func (r Snapshot) mayBeOpenOnMajority(at int64) bool {
	open := 0
	restarted := 0
	majority := vote.Majority(len(r.nodes))
	for i, j := range r.nodes {
		switch t := r.ticks[i][at]; {
		case j == nil, t.IsOpen():
			open++
		case t.At == 0 && j.Since.Milliseconds() >= at:
			restarted++
		}
	}
	mayHaveBeenOpen := restarted < majority && open+restarted >= majority
	return open >= majority || mayHaveBeenOpen
}

// RunLockHolder reports whether the job's run lock may be held. It also returns the identity of the
// replica that holds the lock, or "" if the holder is unknown. A node whose dataset is younger than
// maxTTL may have lost the lock's key. If such a node has no key, it is treated like a silent node.
//
// This package has two rules for who holds a run lock:
//
//   - RunLockHolder decides whether a replica acts or waits, and counts a key only if a majority
//     may have it. Suppose that a deploy ends a run at 03:01:00, and the lock's release misses one
//     of three nodes. That node keeps the key until 03:01:10, but any replica can take the lock at
//     once.
//   - The history only displays a run, and counts a key on a single node. Suppose that a live run
//     has its lock on two of three nodes, and one of them is emptied. The run must still show as
//     running.
func (r Snapshot) RunLockHolder(maxTTL time.Duration) (replica string, busy bool) {
	holders, unread := make(map[string]int), 0
	for _, j := range r.nodes {
		switch {
		case j == nil, j.Holder == "" && j.Since > 0 && j.Time-j.Since < maxTTL:
			unread++
		case j.Holder != "":
			holders[j.Holder]++
		}
	}
	if unread >= vote.Majority(len(r.nodes)) {
		return "", true
	}
	for holder, n := range holders {
		if n+unread >= vote.Majority(len(r.nodes)) {
			if busy { // there are two candidates
				return "", true
			}
			replica = vote.Identity(holder)
			busy = true
		}
	}
	return replica, busy
}

// RunLockTTL returns how long the replica's run lock lasts without a renewal, on the node where it
// lasts longest. It returns 0 if no node has a TTL for a run lock of that replica.
func (r Snapshot) RunLockTTL(replica string) (ttl time.Duration) {
	for _, j := range r.nodes {
		if j != nil && vote.Identity(j.Holder) == replica {
			ttl = max(ttl, j.LockTTL)
		}
	}
	return ttl
}

// HasRecord reports whether any node shows that the replica committed or retried the tick scheduled
// at the given time, in ms. A run that a rerun has replaced does not count.
//
// Suppose that replica A ran the tick, and that replica B has crashed during the tick's rerun. A
// node that missed the rerun still names A. If that record counted, a run lock that A holds for a
// later tick would seem to belong to the rerun. That would delay the report of the rerun as lost.
func (r Snapshot) HasRecord(at int64, replica string) bool {
	return slices.ContainsFunc(r.ticks, func(ticks map[int64]jobscript.Tick) bool {
		owner := cmp.Or(ticks[at].LastAttempt().Owner, ticks[at].Record.Owner)
		token := cmp.Or(ticks[at].LastAttempt().Fencing, ticks[at].Record.Fencing)
		// The check of owner is only a precaution. Without it, a node that has no record would
		// match if the argument replica were "".
		return owner != "" && token >= r.cutoffs[at] && vote.Identity(owner) == replica
	})
}

// HasRunAfter reports whether another tick was claimed after the last attempt of the given tick,
// and has finished its run. If so, that attempt no longer holds the run lock, even if the lock has
// the identity of the attempt's replica.
//
// Suppose that a replica crashes during the run of 08:00, and restarts with the same identity. Once
// the run of 08:10 has finished, a lock with that identity cannot belong to the run of 08:00.
func (r Snapshot) HasRunAfter(at int64) bool { return len(r.runsAfter(at)) > 0 }

// runsAfter returns the runs that HasRunAfter checks for, once for each node that has them.
func (r Snapshot) runsAfter(at int64) (runs []jobscript.RunResult) {
	var attempt uint64
	for _, ticks := range r.ticks {
		attempt = max(attempt, ticks[at].Record.Fencing, ticks[at].LastAttempt().Fencing)
	}
	attempt = cmp.Or(attempt, uint64(at)*1000) // a fencing token is its claim's time in us
	for _, j := range r.nodes {
		for _, t := range ticksOf(j) {
			status, known := statusByOutcome[t.Result.Outcome]
			hasRun := known && status != StatusSkipped
			if hasRun && t.Result.Fencing > attempt && !r.mayOverlap(t.At) {
				runs = append(runs, t.Result)
			}
		}
	}
	return runs
}

// mayOverlap reports whether the tick with the given scheduled time, in ms, may have run without
// the run lock.
//
// Suppose that a deploy adds OverlapAllow during the run of 08:00. A new replica runs and finishes
// the tick of 08:10, while the run of 08:00 continues. If HasRunAfter counted the run of 08:10, a
// scan would conclude that the run of 08:00 no longer holds the lock, and would report it as lost.
func (r Snapshot) mayOverlap(at int64) bool {
	return slices.ContainsFunc(r.ticks, func(ticks map[int64]jobscript.Tick) bool {
		return ticks[at].Record.State == jobscript.StateRun
	})
}

// NewestFailed reports whether, on any node, the newest tick has failed, or was missed or lost.
// Paused ticks are ignored, so a pause from 08:30 does not hide a failure of 08:00.
//
// The scheduler removes a job some time after the job's last tick. If NewestFailed is true, the
// scheduler waits longer, so that an operator sees the alert.
func (r Snapshot) NewestFailed() bool {
	return slices.ContainsFunc(r.nodes, func(j *jobscript.Job) bool {
		ticks := ticksOf(j)
		for len(ticks) > 0 && isPaused(ticks[0]) {
			ticks = ticks[1:]
		}
		return len(ticks) > 0 && isUnsuccessful(ticks[0])
	})
}

// isUnsuccessful reports whether a node records a tick as missed, failed or lost.
func isUnsuccessful(t jobscript.Tick) bool {
	return t.Record.State == jobscript.StateMiss ||
		t.Result.Outcome == jobscript.OutcomeFail || t.Result.Outcome == jobscript.OutcomeLost
}

// isPaused reports whether a node records a tick as paused.
func isPaused(t jobscript.Tick) bool {
	byResult := t.Result.Outcome == jobscript.OutcomeSkip && t.Result.Err == jobscript.StatePause
	return t.Record.State == jobscript.StatePause || byResult // a node can have missed either write
}

// HasNewerReplica reports whether a replica with this job started after the given time, in ms. That
// replica may have stopped since. A start in the future comes from a wrong clock and is ignored.
func (r Snapshot) HasNewerReplica(started int64) bool {
	return slices.ContainsFunc(r.nodes, func(j *jobscript.Job) bool {
		return j != nil && j.Started > started && j.Started <= j.Time.Milliseconds()
	})
}

// RunsLaterTick reports whether the replica has started a tick that is scheduled after the given
// time, in ms, and has no result yet.
//
// Suppose that the nodes have lost the record of 08:00, and that a replica holds the run lock. If
// the same replica has started the tick of 08:10, the lock belongs to the run of 08:10. A tick that
// another replica has started says nothing about the lock.
func (r Snapshot) RunsLaterTick(at int64, replica string) bool {
	return slices.ContainsFunc(r.nodes, func(j *jobscript.Job) bool {
		return slices.ContainsFunc(ticksOf(j), func(t jobscript.Tick) bool {
			return t.At > at && t.IsOpen() && vote.Identity(t.Record.Owner) == replica
		})
	})
}
