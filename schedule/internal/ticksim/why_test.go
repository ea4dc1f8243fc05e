package ticksim

import (
	"time"

	"github.com/quorumlock/quorumlock/quorum"
)

// miss finds out why a tick did not run. What the design does not allow is an error.
func (a *account) miss(id tickID) {
	why, lawful := a.why(id)
	a.counts.reason(why)
	if at := time.UnixMilli(id.at); a.inOutage(at.Add(-3*time.Minute), at) { // or while it is caught up
		a.counts.ofOutages.Add(1)
	}
	if a.calm || !lawful {
		h := a.of(id)
		a.Errorf("%v did not run: %s; %v", id, why, h)
	}
}

// grace is the Grace of all jobs here.
const grace = 30 * time.Second

func (a *account) why(id tickID) (reason string, lawful bool) {
	h := a.of(id)
	at := time.UnixMilli(id.at)
	partial := false
	for m := range h.marks {
		if m.state != "skip" || !h.decided(m, len(a.nodes)) {
			continue
		}
		if what := a.lostBefore(h, m.owner); what != "" {
			return "winner lost after its commit (" + what + "), and passed over later", true
		}
		return a.whyPassed(id, h)
	}
	for m := range h.marks {
		if !m.runs() { // it only told what became of the tick
			continue
		}
		p := a.processes[quorum.Identity(m.owner)]
		what := p.ailed(h.when[m].Add(-2*time.Second), h.when[m].Add(2*time.Second))
		switch {
		case !h.decided(m, len(a.nodes)):
			partial = true
		case what == "":
			return "committed by a replica that was well", false
		default:
			return "winner lost after its commit (" + what + ")", true
		}
	}
	failing := during(a.nodesBad, at.Add(-mostSkew), at.Add(grace))
	switch {
	case a.inOutage(at, at.Add(grace)):
		return "no replica reached the nodes", true
	case partial && failing:
		return "undecided until Grace: a mark of one that is gone, and nodes not read", true
	case failing && len(h.reasons) > 0:
		return "undecided until Grace: nodes failing", true
	}
	return "nobody knows", false
}

// lostBefore returns what was wrong with a claimer that had committed to the tick before another
// one skipped it. It may have asked for the run lock, and left a key that kept the other from it.
func (a *account) lostBefore(h *history, passedBy string) string {
	for m := range h.marks {
		if !m.runs() || m.owner == passedBy || !h.decided(m, len(a.nodes)) {
			continue
		}
		at := h.when[m]
		return a.processes[quorum.Identity(m.owner)].ailed(at.Add(-2*time.Second), at.Add(2*time.Second))
	}
	return ""
}

// whyPassed returns why a tick was skipped: who had the run lock then.
func (a *account) whyPassed(id tickID, h *history) (reason string, lawful bool) {
	name := quorum.Identity(h.holder)
	p := a.processes[name]
	if p == nil {
		return "passed over, and no run lock was in the way", false
	}
	at := time.UnixMilli(id.at)
	for _, run := range a.record.Runs(id.job) {
		under := run.Replica == name && run.Began.Before(at.Add(grace)) &&
			(run.Ended.IsZero() || run.Ended.After(at.Add(-mostSkew)))
		if under && p.ailed(run.Began, at.Add(grace)) == "" {
			return "passed over: a run was under way", true
		} else if under {
			return "passed over: a lost replica's run, until its run lock ended", true
		}
	}
	if a.committedBefore(name, id) && p.ailed(at.Add(-lockLife), at.Add(grace)) != "" {
		return "passed over: a lost replica's run that had not begun, until its run lock ended", true
	}
	// This cannot happen, because the commit comes before the run lock.
	return "passed over: run lock of a claimer that never committed (" +
		p.ailed(at.Add(-time.Minute), at.Add(grace)) + ")", false
}

// lockLife is longer than a run lock can last without renewal.
const lockLife = time.Minute

// committedBefore reports whether a process had committed to an earlier tick of the job so recently
// that it may still have the run lock for it. Ticks that were skipped because of that lock do not
// count.
func (a *account) committedBefore(name string, id tickID) bool {
	for other, h := range a.ticks {
		if other.job != id.job || other.at >= id.at {
			continue
		}
		if time.UnixMilli(id.at).Sub(h.committed(a.processes[name])) <= lockLife && h.ran(name, len(a.nodes)) {
			return true
		}
	}
	return false
}
