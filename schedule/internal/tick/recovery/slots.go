package recovery

import (
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/slots"
)

// A scan never waits for a slot, because that would delay the scans of other jobs. The job takes a
// place in the queue instead, and is scanned again when the slot is granted.

// needsSlot reports whether the late run of t needs a slot:
//
//   - A job with a Gate uses no slots, because the Gate admits its runs.
//   - If the user has limited the concurrent runs, every late run needs a slot.
//   - Otherwise only a catch-up run needs a slot. A further attempt merely takes the place of the
//     interrupted run. A tick that has waited under OverlapWait takes the place of the run that it
//     has waited for.
func (j *Job) needsSlot(t claim.Tick) bool {
	if j.Gate != nil {
		return false
	}
	isCatchUp := t.Retry.Number == 0 && !t.Waited
	return j.Scanner.config.Slots.Limited() || isCatchUp
}

// lacksSlot reports whether t must wait for a slot. If so, the job gets a place in the queue.
//
// A catch-up run gets no place while a later tick of the job is in the queue. Suppose that 02:00
// waits for a slot. The catch-up run of 01:00 would get its slot first, because its tick is older.
// That run would hold the run lock, and 02:00 would be skipped.
func (j *Job) lacksSlot(t claim.Tick) bool {
	if j.Gate != nil {
		return !j.Gate.Admits()
	}
	if !j.needsSlot(t) {
		return false
	}
	pool := j.Scanner.config.Slots
	if t.Retry.Number == 0 && !j.policy.allowOverlap && pool.HasTickAfter(j.name, t.At) {
		return true
	}
	if j.slot == nil {
		r := slots.Request{Job: j.name, At: t.At, Place: t.At, Ready: j.ScanSoon}
		if t.Retry.Number > 0 {
			r.Place = time.Time{} // the interrupted run already had a slot
		}
		j.slot = pool.Request(r)
	}
	j.state.keepSlot = !j.slot.Granted()
	return j.state.keepSlot
}

// settleSlots releases the slots and the places in the queue that no job needs any more. scanned
// holds the jobs whose scans have just ended or failed.
func (s *Scanner) settleSlots(scanned []*Job) {
	for _, j := range scanned {
		if j.state.keepSlot && j.slot != nil {
			s.queued[j] = true
		} else {
			s.releaseSlot(j)
		}
		j.state.keepSlot = false
	}
}

// releaseRemoved releases the slots of removed jobs, which get no further scan.
func (s *Scanner) releaseRemoved() {
	for j := range s.queued {
		if j.Host.Removed() {
			s.releaseSlot(j)
		}
	}
}

func (s *Scanner) releaseSlot(j *Job) {
	j.slot.Release()
	j.slot = nil
	delete(s.queued, j)
}

// RunEnded requests a scan if another run of the job may be waiting for the run of g, which has
// just ended. Call it for every run of the job.
func (j *Job) RunEnded(g *claim.Grant) {
	wasLate := g.Missed || g.Attempt > 1 // more late runs may follow
	runWaits := j.attemptWaits.Load() || j.catchUpWaits.Load()
	if wasLate || runWaits || j.mayHaveDelayed(g) {
		j.ScanSoon()
	}
}
