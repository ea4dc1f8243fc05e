package main

import (
	"fmt"
	"slices"
	"time"
)

// A clusterJobResult is the checked outcome of all ticks of one job on a Redis Cluster.
type clusterJobResult struct {
	jobResult
	skipped      int // did not run because the previous run was in progress
	missed, lost int // did not run, and were reported as such
	extraReports int // for ticks that ran, or that had a report already
}

// checkClusterJob checks that no tick ran twice, that the tokens grew, and that each tick that did
// not run was skipped or reported. No replica is killed, so there is no excuse for a missing
// report. Extra reports are only counted, because docs/guarantees.md allows them after a failover.
func checkClusterJob(job string, from, until time.Time, records []record) clusterJobResult {
	own := slices.DeleteFunc(slices.Clone(records), func(r record) bool { return r.Job != job })
	res := clusterJobResult{jobResult: newJobResult(own)}
	res.checkRuns(res.runs)
	res.checkTokens(res.runs)
	slots := res.reportSlots()
	for at := from; at.Before(until); at = at.Add(interval) {
		res.due++
		switch runs := res.runs[at.UnixMilli()]; {
		case len(runs) > 0:
			res.once++
			if runs[0].Late {
				res.late++
			}
		case res.wasSkipped(at.UnixMilli()):
			res.skipped++
		case !match(&candidate{at: at}, slots, map[*reportSlot]bool{}):
			res.violation("%s did not run, and was not reported", clockTime(at))
		}
	}
	for _, slot := range slots {
		switch at := time.UnixMilli(slot.At); {
		case slot.candidate != nil && slot.Why == asMissed:
			res.missed++
		case slot.candidate != nil:
			res.lost++
		case !at.Before(from) && at.Before(until):
			res.extraReports++
		}
	}
	return res
}

func (res clusterJobResult) String() string {
	return fmt.Sprintf("%d ticks due, %d ran (%d caught up), %d skipped, %d reported as missed,"+
		" %d reported as lost; %d more reports for ticks that ran or were already reported",
		res.due, res.once, res.late, res.skipped, res.missed, res.lost, res.extraReports)
}
