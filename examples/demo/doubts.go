package main

import (
	"fmt"
	"slices"
)

// inconclusive reports whether the run shows too little of the guarantees.
func (v verdict) inconclusive() bool { return len(v.doubts()) > 0 }

// doubts returns a sentence for each reason why the run is inconclusive. Without a measured delay,
// each miss has another reason or is a violation, so only a run without any tick is in doubt.
func (v verdict) doubts() (doubts []string) {
	if v.nothingRan() {
		return []string{"No tick ran."}
	}
	if len(v.slow) == 0 {
		return nil
	}
	for _, j := range v.jobs {
		if 2*j.ran() < j.possible() {
			doubts = append(doubts, fmt.Sprintf("%s ran only %d of the %d ticks that it could.",
				j.name, j.ran(), j.possible()))
		}
	}
	if v.billing.owed > 0 {
		doubts = append(doubts, "Billing still owes ticks.")
	}
	if v.overdue > 0 {
		doubts = append(doubts, "An interrupted run was not repeated in time.")
	}
	if v.slowTakeover {
		doubts = append(doubts, "No new leader took the last killed leader's tick over in time.")
	}
	if v.abandoned > 0 {
		doubts = append(doubts, "A fault could not be injected in time.")
	}
	return doubts
}

// nothingRan reports whether ticks were due outside a pause, and none of them ran.
func (v verdict) nothingRan() bool {
	wasDue := func(j jobVerdict) bool { return j.due > j.missed[reasonPaused] }
	hasRun := func(j jobVerdict) bool { return j.ran() > 0 }
	return slices.ContainsFunc(v.jobs, wasDue) && !slices.ContainsFunc(v.jobs, hasRun)
}

// ran returns how many ticks have started.
func (j jobVerdict) ran() int { return j.once + j.cut + j.repeated + j.twice }

// possible returns how many ticks could have started. That includes the misses near other faults,
// because those faults also get the blame for what a slow machine misses.
func (j jobVerdict) possible() int { return j.due - j.missed[reasonPaused] - j.missed[reasonWiped] }
