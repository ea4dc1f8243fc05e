package recovery

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// With CatchUp.AfterLoss, a tick may start again although most nodes have lost their data for it.
// The nodes have then also lost the tick's attempt number. So each replica remembers the highest
// attempt number that it has seen (startCounts), and the next attempt continues from there.
//
// If attempt 2 is running when Redis restarts empty or loads an old snapshot, the next start is
// attempt 3. One replica thus never uses a number twice. But a replica that has not seen attempt 2
// can use the number 2 again.

// addFactsAfterLoss completes the facts about an open tick of a job with CatchUp.AfterLoss.
func (v *view) addFactsAfterLoss(f *facts, t *pastTick, reads []ledger.LateRead) {
	j := v.job
	id := t.ID()
	f.claimsEnd = true
	if f.nextAttempt > 0 { // the nodes have a number, but it may be that of an old snapshot
		j.starts.raise(id, f.nextAttempt-1)
		t.Retry.Number = j.starts.of(id).attempt + 1
		f.nextAttempt = t.Retry.Number
		return
	}
	// The rest applies to a tick whose data is lost (LateForgotten), or that was due before a
	// restart of most nodes. It does not apply while too few nodes were read (LateUndecided).
	// Suppose that most nodes have restarted, and that the only node with the run's result does not
	// answer. A further attempt would then repeat a run that has finished.
	decidedAfterRestart := f.restarted && f.records != ledger.LateUndecided
	if f.records != ledger.LateForgotten && !decidedAfterRestart {
		return
	}
	next := ledger.DecideAttempt(asComplete(reads), j.Claimer.IsAbandoned)
	// The number is 0 if the records rule out a further attempt, as for a reported tick, a manual
	// run or a rerun. j.starts must not be used then. Suppose that 01:00 has finished, and that its
	// rerun is interrupted at 01:10. j.starts still shows the tick as closed by its first run. The
	// switch below would close the tick, and the lost rerun would never be reported.
	if next.Number == 0 {
		return
	}
	// DecideAttempt returns the number 2 even if no node has a record of the tick. Without this
	// check, a tick that never started would count as an interrupted first attempt.
	if slices.ContainsFunc(reads, showsStart) {
		j.starts.raise(id, next.Number-1)
	}
	switch start := j.starts.of(id); {
	case start.closed: // this replica has seen the tick closed, before the nodes lost that
		f.records = ledger.LateClosed
	case start.attempt > 0: // the run was interrupted, even if the nodes now show none
		next.Number = start.attempt + 1
		t.Retry = next
		// t.dataLoss is already true for LateForgotten, and must stay true. Suppose that most nodes
		// restart empty during the run of 01:00, and that no record of the run is left. Without
		// t.dataLoss, heldForAnotherRun would assign the run lock to another run, so the live run
		// would count as interrupted. A report would also blame the replica instead of the restart.
		t.dataLoss = t.dataLoss || f.records == ledger.LateMissed
		f.records = ledger.LateLost
		v.addFactsOfRun(f, t, reads)
	case f.records == ledger.LateForgotten:
		v.addFactsOfCatchUp(f, t, reads)
	}
}

// addFactsOfCatchUp adds the facts about a tick that has no data, and no known start.
func (v *view) addFactsOfCatchUp(f *facts, t *pastTick, reads []ledger.LateRead) {
	j := v.job
	id := t.ID()
	t.Trusted = v.voters
	f.mayRepeat = !t.recorded || j.Spec.Has(t.At)
	f.canceled = j.controls.Canceled(j.name, firstFencing(id, reads), v.Cancel())
	f.dropped = id < j.controls.DroppedBefore(j.name, v.Drop())
	f.reportBegun = slices.ContainsFunc(reads, hasReport)
}

// asComplete returns the reads as if no node that answered had lost data.
func asComplete(reads []ledger.LateRead) []ledger.LateRead {
	reads = slices.Clone(reads)
	for i := range reads {
		reads[i].Knows = reads[i].Answered
	}
	return reads
}

func showsStart(r ledger.LateRead) bool { return r.State == jobscript.StateTry || r.Attempt > 0 }

// rememberedTicks returns the ticks that the last scan left open, and that may be repeated after a
// loss of data.
//
// Suppose that a deploy interrupts the run of 01:00. The new replica starts after 01:00, and finds
// the interrupted run at 01:05. Then Redis restarts empty. The nodes no longer list 01:00, and the
// replica now checks only the scheduled times after its own start. Without this function, no scan
// would find 01:00 again.
func (j *Job) rememberedTicks() (ticks []time.Time) {
	for _, t := range j.state.open {
		hasStarted := j.starts.of(t.ID()).attempt > 0
		if hasStarted || (j.policy.catchUp.AfterLoss && j.owes(t.ID())) {
			ticks = append(ticks, time.UnixMilli(t.ID()))
		}
	}
	return ticks
}
