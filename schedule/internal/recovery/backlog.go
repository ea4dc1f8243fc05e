package recovery

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

const (
	// lostDelay is how long a tick must lack both its run lock and a result before it is reported.
	// Until then the result may still arrive. Or the replica that committed the tick may find that
	// it never started the run, which takes at most MaxPassInterval.
	lostDelay = MaxPassInterval + minRescanInterval
	// youngestHeadStart is how long older replicas leave a further attempt to the youngest one. It
	// covers the extra time that the youngest may need to notice the interrupted run.
	youngestHeadStart = youngestScanInterval + time.Second
)

// A backlog holds the open ticks of a job, sorted by what to do with them. Ticks are oldest first.
type backlog struct {
	missed  []pastTick // to report: no replica ran them
	lost    []pastTick // to report: a replica may have run them
	paused  []pastTick // to close without a report: they were due during a pause
	skipped []pastTick // to close without a report: they waited for a run until a later tick was due
	toRun   []pastTick // further attempts, then catch-up runs, then the tick that waits for a run
	open    []pastTick // all of the above, and the ticks that cannot be decided yet

	blocked  bool                // toRun must wait for the run lock, an attempt or Resume
	suspects map[int64]time.Time // see scanState
	reported int                 // the first ticks of missed, whose report a replica has begun
	running  int                 // open ticks whose run may hold the run lock
	recheck  time.Time           // latest time of the next scan; zero if any will do
}

// actionable reports whether any tick can be closed or run now.
func (b backlog) actionable() bool {
	return len(b.missed) > 0 || len(b.lost) > 0 || len(b.paused) > 0 || len(b.skipped) > 0 ||
		len(b.toRun) > 0 && !b.blocked
}

// classify decides from the nodes' records what to do with each tick. voters are the nodes that
// have granted this replica the claim lock.
func (j *Job) classify(
	r ledger.Snapshot, voters vote.Set, ticks []pastTick, now time.Time,
) backlog {
	b := backlog{suspects: make(map[int64]time.Time)}
	r.TrustRestored = j.CatchUp.AfterRestart
	// The run lock matters even if this replica allows overlap: during a deploy, the replica that
	// runs the tick may have different options.
	holder, held := r.RunLockHolder(j.Claimer.Access.MaxTTL)
	b.blocked = held && !j.Claimer.AllowOverlap
	pause := j.Claimer.Controls.Pause(j.Claimer.Job, r.Pause().Pause())
	attemptPending, history := false, sync.OnceValue(r.History)
	for _, t := range ticks {
		id, reads := t.ID(), r.Tick(t.ID(), voters)
		verdict := ledger.DecideLate(reads, j.Claimer.IsAbandoned)
		t.dataLoss, t.Trusted = verdict == ledger.LateForgotten, j.trustedNodes(reads)
		// On-time claims may still be in progress, also our own.
		early := now.Before(t.cutoff) && !j.graceIsVoid(r, t, now)
		if verdict != ledger.LateLost && j.state.skimmed.covers(id) {
			continue // it was closed, even if the nodes no longer show that; only a rerun can be lost
		}
		if verdict == ledger.LateClosed || verdict == ledger.LateMissed && t.dropped ||
			verdict == ledger.LateUndecided && j.givesUp(t, reads, now) ||
			t.dataLoss && !early && (pause.Covers(id) || !j.mayBeLost(r, id)) {
			continue
		}
		t.Waited = (verdict == ledger.LateMissed || verdict == ledger.LateUndecided) &&
			!pause.Covers(id) && !slices.ContainsFunc(reads, hasReport) && j.metRun(r, history, t)
		b.open = append(b.open, t)
		if verdict == ledger.LateLost {
			t.Retry = ledger.DecideAttempt(reads, j.Claimer.IsAbandoned)
			t.FirstFencing = firstFencing(id, reads)
		}
		stopped := !held || heldForAnotherRun(r, holder, t) ||
			t.FirstFencing != 0 && (j.Claimer.WaitForRun || len(r.Unfinished(now)) > 1) &&
				laterRunHoldsLock(history(), t)
		if verdict == ledger.LateLost && !stopped {
			b.running++
			b.recheckBy(now.Add(j.untilRunCheck(r, holder)))
		}
		switch {
		case t.Waited && verdict == ledger.LateMissed:
			b.skipped = append(b.skipped, t) // but see selectWaiting
		case early && !j.isTaken(reads):
			b.recheckBy(now.Add(j.watchDelay())) // the run may start, and die, at any time
		case verdict == ledger.LateUndecided:
			// The tick stays open until a later scan.
		case verdict == ledger.LateMissed && pause.Covers(id):
			b.paused = append(b.paused, t)
		case verdict == ledger.LateMissed:
			b.addMissed(t, reads)
		case t.Retry.Number > 0 && t.Retry.Number <= j.Claimer.MaxAttempts && !j.canceled(r, t):
			possible := t.Retry.Nodes.Len() >= vote.Majority(len(reads))
			attemptPending = attemptPending || possible
			if stopped && b.suspect(id, j.state.suspects, now, j.attemptDelay(r)) && possible {
				b.toRun = append(b.toRun, t)
				// The previous attempt may still be running here if it ignores its context.
				b.blocked = b.blocked || j.Host.Running()
			}
		case t.dataLoss && stopped: // the nodes' quarantine gave the run result time to arrive
			b.lost = append(b.lost, t)
		case stopped && b.suspect(id, j.state.suspects, now, lostDelay):
			b.lost = append(b.lost, t)
		}
	}
	// Catch-up runs must not overtake a further attempt.
	b.blocked = b.blocked || attemptPending && len(b.toRun) == 0
	b.blocked = b.blocked || pause.InForce()
	b.selectCatchUp(j.CatchUp, j.Claimer.Controls.DroppedBefore(j.Claimer.Job, r.Drop()), ticks, now)
	j.selectWaiting(&b, history)
	return b
}

// graceIsVoid reports whether the rest of a long Grace is of no use, because most nodes have
// restarted since the tick was due. A tick that would be dropped without a report keeps its Grace:
// this replica's own claim, which may be waiting for a slot, can still show that it did not run.
func (j *Job) graceIsVoid(r ledger.Snapshot, t pastTick, now time.Time) bool {
	return now.Sub(t.At) >= spec.MaxDefaultGrace && r.RestartedSince(t.ID()) &&
		(!t.dataLoss || j.mayBeLost(r, t.ID()))
}

// trustedNodes returns the nodes that have data for a tick under WithCatchUpAfterRestart. The reply
// to a claim cannot show that, because it ignores restored data.
func (j *Job) trustedNodes(reads []ledger.LateRead) (nodes vote.Set) {
	for i, r := range reads {
		if j.CatchUp.AfterRestart && r.Granted && r.Knows {
			nodes |= 1 << i
		}
	}
	return nodes
}

// givesUp reports whether a tick that is undecided can never be decided. After lostDelay, no commit
// of this replica for the tick can still be in progress.
func (j *Job) givesUp(t pastTick, reads []ledger.LateRead, now time.Time) bool {
	return now.Sub(t.cutoff) >= lostDelay &&
		ledger.StaysUndecided(reads, j.Claimer.Access.Engine.Joining())
}

// isTaken reports whether one claim's record of a tick is on a majority. No other replica can then
// start the tick on time, even within Grace.
func (j *Job) isTaken(reads []ledger.LateRead) bool {
	records := make([]vote.Read, len(reads))
	for i, r := range reads {
		records[i] = r.Read
	}
	verdict, _, _ := vote.DecideTick(records, j.Claimer.IsAbandoned)
	return verdict == vote.TickTaken
}

// firstFencing returns the fencing token of a tick's first attempt. If no node has the tick record,
// it returns the tick's scheduled time in microseconds, which is about the smallest possible token.
func firstFencing(id int64, reads []ledger.LateRead) uint64 {
	var token uint64
	for _, r := range reads {
		token = max(token, r.Fencing)
	}
	return cmp.Or(token, uint64(id)*1000)
}

// canceled reports whether Cancel was called after the tick's first attempt had started.
func (j *Job) canceled(r ledger.Snapshot, t pastTick) bool {
	return j.Claimer.Controls.Canceled(j.Claimer.Job, t.FirstFencing, r.Cancel())
}

// heldForAnotherRun reports whether holder has the run lock for a run other than that of t.
func heldForAnotherRun(r ledger.Snapshot, holder string, t pastTick) bool {
	id := t.ID()
	if holder != "" && !r.HasRecord(id, holder) && (!t.dataLoss || r.RunsLaterTick(id, holder)) {
		return true
	}
	return r.HasRunAfter(id)
}

// laterRunHoldsLock reports whether the history shows that a run which was claimed after t holds
// the run lock. The replica that lost the lock for t may have that run, so its name is no help.
func laterRunHoldsLock(history ledger.JobHistory, t pastTick) bool {
	runs := slices.DeleteFunc(slices.Clone(history.Ticks), func(run ledger.TickStatus) bool {
		return run.Status != ledger.StatusRunning
	})
	return len(runs) == 1 && runs[0].At.UnixMilli() != t.ID() && runs[0].Token > t.FirstFencing
}

// mayBeLost reports whether there is evidence that a tick did not finish, although most nodes have
// lost their data since. A stale record without a result is not evidence, unless this replica was
// already waiting to close the tick.
func (j *Job) mayBeLost(r ledger.Snapshot, id int64) bool {
	if j.local.isUnresolved(id) || !j.OwedSince.IsZero() && id > j.OwedSince.UnixMilli() {
		return true
	}
	return r.LacksResult(id, j.Ticks.Recorder.Description()) &&
		(!r.HasStaleRecord(id) || j.state.wasOpen(id))
}

// attemptDelay returns how long a run must appear interrupted before this replica starts the next
// attempt. The youngest replica goes first, because a rolling deploy is about to stop older ones.
func (j *Job) attemptDelay(r ledger.Snapshot) time.Duration {
	if r.HasNewerReplica(j.Scanner.startMs) {
		return claim.MinAttemptDelay + youngestHeadStart
	}
	return claim.MinAttemptDelay
}

// suspect records that a tick appears lost, and reports whether it has appeared so for delay. If
// not, it requests a scan for that time. previous holds the suspects of the last scan.
func (b *backlog) suspect(
	id int64, previous map[int64]time.Time, now time.Time, delay time.Duration,
) bool {
	since, known := previous[id]
	if !known {
		since = now
	}
	b.suspects[id] = since
	if end := since.Add(delay); now.Before(end) {
		b.recheckBy(end)
		return false
	}
	return true
}

// recheckBy requests a scan no later than the given time. It ignores the zero time.
func (b *backlog) recheckBy(at time.Time) {
	if b.recheck.IsZero() || !at.IsZero() && at.Before(b.recheck) {
		b.recheck = at
	}
}

// addMissed adds a tick that no replica ran. If its report has reached some node, it must not wait
// for a catch-up run: once another node restarts, only the replica that began the report can decide
// the tick, and that replica may be gone before the run can start.
func (b *backlog) addMissed(t pastTick, reads []ledger.LateRead) {
	b.missed = append(b.missed, t)
	if slices.ContainsFunc(reads, hasReport) {
		b.reported = len(b.missed)
	}
}

func hasReport(r ledger.LateRead) bool { return r.State == script.StateMiss }

// selectCatchUp moves the missed ticks that c covers to toRun, unless an operator has dropped them.
func (b *backlog) selectCatchUp(c CatchUp, droppedBefore int64, ticks []pastTick, now time.Time) {
	first := max(b.reported, len(b.missed)-c.Last)
	for first < len(b.missed) &&
		(now.Sub(b.missed[first].At) > c.Within || b.missed[first].ID() < droppedBefore) {
		first++
	}
	for first < len(b.missed) && aboutToBeDropped(ticks, b.missed[first:]) {
		first++
	}
	b.missed, b.toRun = b.missed[:first], append(b.toRun, b.missed[first:]...)
}

// aboutToBeDropped reports whether the first missed tick must be reported now instead of waiting
// for a catch-up run. The nodes keep only the newest tick records, and a tick that is older than
// all of them can no longer be reported.
func aboutToBeDropped(ticks, missed []pastTick) bool {
	i, _ := slices.BinarySearchFunc(ticks, missed[0], func(a, b pastTick) int {
		return a.At.Compare(b.At)
	})
	laterRecords := len(ticks) - i - len(missed)
	return laterRecords > ledger.MaxTicks-4*ticksPerScan
}

// removeOpen removes ticks that have been closed from b.open.
func (b *backlog) removeOpen(closed []pastTick) {
	b.open = slices.DeleteFunc(b.open, func(t pastTick) bool {
		return slices.ContainsFunc(closed, func(c pastTick) bool { return c.At.Equal(t.At) })
	})
}
