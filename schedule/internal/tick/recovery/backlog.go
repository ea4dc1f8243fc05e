package recovery

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A backlog holds the open ticks of a job, sorted by what to do with them. Ticks are oldest first.
type backlog struct {
	missed  []pastTick // to report: no replica ran them
	lost    []pastTick // to report: a replica may have run them
	paused  []pastTick // to close without a report: they were due during a pause
	skipped []pastTick // to close without a report: they waited for a run until a later tick was due
	toRun   []pastTick // further attempts, then catch-up runs, then the tick that waits for a run
	open    []pastTick // all of the above, and the ticks that cannot be decided yet

	doubtful []pastTick // to warn of: removed ticks that may have been missed; they are not open

	unstarted int64 // the ID of the tick for Job.Unstarted, or 0

	blocked  bool                // toRun must wait for the run lock, an attempt or Resume
	suspects map[int64]time.Time // see scanState
	running  int                 // open ticks whose run may hold the run lock
	recheck  time.Time           // latest time of the next scan; zero if any will do
	retry    time.Time           // like recheck, but only if this scan fails to close or start a tick
}

// actionable reports whether any tick can be closed or run now.
func (b backlog) actionable() bool {
	toClose := len(b.missed) + len(b.lost) + len(b.paused) + len(b.skipped)
	return toClose > 0 || b.canStartRun()
}

// canStartRun reports whether a tick is to run, and nothing delays it.
func (b backlog) canStartRun() bool { return len(b.toRun) > 0 && !b.blocked }

// classify gathers the facts about each tick, calls decide, and sorts the ticks into a backlog. The
// argument voters holds the nodes that have granted this replica the claim lock, or is allNodes if
// the caller has no claim.
func (j *Job) classify(
	r ledger.Snapshot, voters vote.Set, ticks []pastTick, now time.Time,
) backlog {
	b, v := backlog{suspects: make(map[int64]time.Time)}, j.newView(r, voters, now)
	by := make(map[action][]pastTick)
	newer := 0                                 // ticks that have a record, or can get one now
	for _, t := range slices.Backward(ticks) { // a tick's decision depends on those of newer ticks
		f := v.factsOf(&t)
		f.newerMissed = len(by[reportMissed]) + len(by[startCatchUp])
		f.newerReport = len(by[reportMissed]) > 0
		f.newerRecords = newer - f.newerMissed
		if !t.removed || f.removedTickTakesRoom() {
			newer++
		}
		// Only the newest tick waits for a run. If 02:00 waits or is skipped, 01:00 is skipped.
		f.replaced = f.replaced || len(by[startWaiting])+len(by[closeSkipped]) > 0
		d := decide(j.policy, f)
		if d.action == ignore {
			continue
		}
		if d.action == warnRemoved {
			by[d.action] = append(by[d.action], t)
			continue
		}
		t.Waited = f.waitsForRun(j.policy)
		if t.Waited {
			j.waited.add(t.ID())
		}
		if d.action == awaitStart && f.isLongUnstarted() && !v.held {
			b.unstarted = max(b.unstarted, t.ID())
		}
		t.carried = d.action == startCarried
		b.open = append(b.open, t)
		by[d.action] = append(by[d.action], t)
		b.follow(v, t, f, d)
	}
	slices.Reverse(b.open)
	for _, group := range by {
		slices.Reverse(group)
	}
	b.missed = by[reportMissed]
	b.lost = by[reportLost]
	b.paused = by[closePaused]
	b.skipped = by[closeSkipped]
	b.doubtful = by[warnRemoved]
	b.toRun = slices.Concat(by[startAttempt], by[startCatchUp], by[startCarried], by[startWaiting])
	b.addRemoved(by[reportRemoved])
	b.blocked = obstacles{paused: v.pause.InForce(), runLock: v.held, runsHere: j.Host.Running(),
		attemptNext: len(by[startAttempt]) > 0, attemptLater: len(by[awaitAttempt]) > 0,
		// Under a Gate, a due tick may have no timer, and a catch-up run queues like a tick.
		tickDue: j.Gate == nil && len(by[startCatchUp]) > 0 && v.awaitsNewestTick(),
	}.delayRuns(j.policy)
	return b
}

// removedTickTakesRoom is about a tick that an edit has removed. It reports whether the tick has a
// record on the nodes, or will get one because it was due during a pause. The nodes keep only the
// newest records, so such a record can push out an older tick. classify counts these ticks in
// facts.newerRecords.
//
// Suppose that a job runs every minute. It misses 01:00, and is paused before it can catch up that
// tick. At 02:30, the job is resumed and edited to run hourly. The edit removes about 90 paused
// ticks, and each of them gets a record. That is more than maxNewerRecords. So decideMissed reports
// 01:00 as missed before the nodes can drop it, and 01:00 is not caught up.
//
// A paused tick gets no record if it is unproven, which means that it may never have been due. If
// such ticks were counted, 01:00 would lose its catch-up run for no reason.
func (f facts) removedTickTakesRoom() bool {
	getsPauseRecord := f.paused && !f.unproven
	return f.records == ledger.LateClosed || getsPauseRecord
}

// addRemoved adds the ticks that an edit has removed to b.missed, so that they are reported. It
// leaves out a tick while an older tick is waiting to run. A report writes a record, and the nodes
// keep only the newest records, so the report could make the nodes drop the older tick.
//
// Suppose that 02:00 is to be caught up, and that an edit has removed 01:15 and 02:15. The report
// of 02:15 waits for the catch-up run. The tick of 01:15 is reported at once. If it waited too,
// newer records could push it out of the history.
func (b *backlog) addRemoved(removed []pastTick) {
	for _, t := range removed {
		isOlder := func(run pastTick) bool { return run.At.Before(t.At) }
		if !slices.ContainsFunc(b.toRun, isOlder) {
			b.missed = append(b.missed, t)
		}
	}
	slices.SortFunc(b.missed, func(a, b pastTick) int { return a.At.Compare(b.At) })
}

// follow requests a scan for the time at which the decision about an open tick may change. It also
// notes how soon to try again if this scan fails to close or start the tick.
func (b *backlog) follow(v *view, t pastTick, f facts, d decision) {
	if t.Waited {
		b.retry = earlierIfSet(b.retry, v.now.Add(minScanInterval))
	}
	if f.records == ledger.LateLost && f.running {
		b.running++
		b.recheckBy(v.now.Add(v.job.untilRunCheck(v.Snapshot, v.holder)))
	}
	switch {
	case d.action == awaitStart: // the run may start, and die, at any time
		b.recheckBy(v.now.Add(v.job.watchDelay()))
	case d.action == startWaiting, d.action == closeSkipped:
		b.recheckBy(v.now.Add(waitScanInterval))
	case d.delay > 0 && !f.running:
		// A report or a further attempt waits for d.delay, so that a result can still arrive.
		// b.suspects holds the start of that wait, which must be a scan that found the run lock
		// free. Suppose that the wait started with a scan at 01:01, during the run. When the run
		// ended at 01:02, the wait would be over already, and the run would have no time to store
		// its result.
		b.suspects[t.ID()] = v.now.Add(-f.stoppedFor)
		if f.stoppedFor < d.delay {
			b.recheckBy(v.now.Add(d.delay - f.stoppedFor))
		} else { // the first retry is in the next pass, and each failure doubles the wait
			b.retry = earlierIfSet(b.retry, v.now.Add(f.stoppedFor-d.delay))
		}
	}
}

// recheckBy requests a scan no later than the given time. It ignores the zero time.
func (b *backlog) recheckBy(at time.Time) { b.recheck = earlierIfSet(b.recheck, at) }

// earlierIfSet returns the earlier of two times, and ignores the zero time.
func earlierIfSet(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

// removeOpen removes ticks that have been closed from b.open.
func (b *backlog) removeOpen(closed []pastTick) {
	b.open = slices.DeleteFunc(b.open, func(t pastTick) bool {
		return slices.ContainsFunc(closed, func(c pastTick) bool { return c.At.Equal(t.At) })
	})
}
