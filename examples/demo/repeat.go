package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// The limits of RepeatUnfinished.
const (
	maxStarts = 5
	// repeatDelay is the manual's deadline for a repeat. A short TTL does not lower it.
	repeatDelay = 20 * time.Second
	// repeatWait is how much longer the demo waits at its end, because faults can delay a repeat.
	repeatWait = time.Minute
)

// awaitRepeats waits for the repeats that are overdue, for at most repeatWait. Usually none is.
func awaitRepeats(ctx context.Context, s *cluster) error {
	poll(ctx, repeatWait, func() bool { return s.verdict().overdue == 0 })
	return ctx.Err()
}

// checkRepeats checks the runs of one tick of a job with RepeatUnfinished.
func (v *verdict) checkRepeats(j *jobVerdict, runs []taskRun, lastAction time.Time) {
	first, last := runs[0], runs[len(runs)-1]
	tick := j.name + " " + clockTime(first.tick())
	switch {
	case !v.allowsRepeats(runs):
		v.ranTwice(j, runs)
	case !last.succeeded():
		j.cut++
		// A button such as Cancel or Pause can prevent the repeat.
		if len(runs) < maxStarts && lastAction.Before(first.tick()) {
			v.checkUnfinished(tick, last)
		}
	case len(runs) == 1:
		j.once++
	case first.succeeded():
		j.repeated++
		v.remarks = append(v.remarks, tick+": repeated, because a fault lost its result")
	default:
		j.repeated++
		v.recoveries = append(v.recoveries, fmt.Sprintf(
			"%s: interrupted on %s; %s repeated it %v later", tick, first.replica, last.replica,
			last.received.Sub(first.received).Round(time.Second)))
	}
}

// allowsRepeats reports whether each further run of a tick has a reason, and a larger token.
func (v *verdict) allowsRepeats(runs []taskRun) bool {
	for i, next := range runs[1:] {
		before := runs[i]
		if next.Token <= before.Token || (before.succeeded() && !v.mayLackResult(before)) {
			return false
		}
	}
	return len(runs) <= maxStarts
}

// mayLackResult reports whether a fault can have kept the result of a finished run from the nodes,
// or has erased it.
func (v *verdict) mayLackResult(r taskRun) bool {
	own := slices.DeleteFunc(slices.Clone(v.faults), func(f fault) bool {
		return f.kind != "node" && f.target != r.replica
	})
	return v.wasWiped(r) || faultAt(append(own, v.slow...), r.end.received) != ""
}

// wasWiped reports whether the nodes have lost their record of a run.
func (v *verdict) wasWiped(r taskRun) bool {
	return slices.ContainsFunc(v.faults, func(f fault) bool {
		return f.kind == "wipe" && r.received.Before(f.from.Add(ttl))
	})
}

// checkUnfinished judges an interrupted run that no replica has started again.
func (v *verdict) checkUnfinished(tick string, r taskRun) {
	end := v.until.Add(lastRuns)
	switch {
	case r.received.Add(prices.takes + repeatDelay).After(end):
		v.remarks = append(v.remarks,
			fmt.Sprintf("%s: the demo ended before its repeat, which can take %v", tick, repeatDelay))
	case v.wasWiped(r) && v.hasExited(r.replica): // only that replica is sure to remember the run
		v.remarks = append(v.remarks, tick+": not repeated, because Redis and its replica both failed")
	case v.wasSlowAfter(end.Add(repeatWait / 2)):
		v.overdue++
	default:
		v.overdue++
		v.violate("%s was interrupted on %s, and not repeated", tick, r.replica)
	}
}

func (v *verdict) hasExited(replica string) bool {
	return slices.ContainsFunc(v.faults, func(f fault) bool {
		return f.target == replica && (f.kind == "kill" || f.kind == "redeploy")
	})
}
