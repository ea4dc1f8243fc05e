package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// A verdict summarizes the outcome of the ticks that were due.
type verdict struct {
	from, until time.Time // the period whose ticks count
	faults      []fault   // injected
	delays      []fault   // measured
	slow        []fault   // when the machine was slow
	terms       []term

	jobs         []jobVerdict
	billing      billingVerdict
	retry        retry    // zero if the demo did not interrupt the billing job
	violations   []string // broken guarantees
	omitted      []string // faults that the demo could not inject, and why
	abandoned    int      // those of them that found no target in time
	recoveries   []string // the repeats and the takeover that have saved a tick
	remarks      []string // on other ticks that did not simply succeed
	overdue      int      // repeats that should have started by the end
	slowTakeover bool     // a slow machine prevented the last takeover
	badTokens    int      // fencing tokens that did not grow
}

type jobVerdict struct {
	name                string
	due, once, twice    int
	cut                 int            // a fault or Cancel interrupted the last run
	repeated            int            // ran again, as its promise allows
	missed              map[string]int // expected misses, by reason
	lostToDelays        []string       // the times of those with reasonSlow
	requested           int            // manual runs and reruns
	unexplained, strays int            // strays: runs at times that are not in the schedule
}

// ok reports whether all guarantees held.
func (v verdict) ok() bool { return len(v.violations) == 0 }

// violate records a broken guarantee.
func (v *verdict) violate(format string, args ...any) {
	v.violations = append(v.violations, fmt.Sprintf(format, args...))
}

// exitStatus returns the demo's exit status, which is 0 only if the run shows the guarantees.
func (v verdict) exitStatus() int {
	switch {
	case !v.ok():
		return 1
	case v.inconclusive():
		return 3
	}
	return 0
}

// check compares the recorded runs with the ticks that were due. It uses the reports of the
// schedulers only to find out why a tick did not run.
func check(jobs []job, from, until time.Time, records []entry, faults []fault) verdict {
	v := verdict{from: from, until: until, faults: faults, delays: measuredDelays(records),
		slow: slowPeriods(records, faults), terms: findTerms(records, faults)}
	for _, job := range jobs {
		v.checkJob(job, newJobLog(job.name, records))
	}
	v.checkTokens(records)
	return v
}

// checkJob checks each tick against the job's promise.
func (v *verdict) checkJob(job job, log jobLog) {
	j := jobVerdict{name: job.name, missed: make(map[string]int)}
	for _, at := range ticksBetween(v.from, v.until, job.every) {
		j.due++
		switch runs := log.runsOf(at); {
		case len(runs) == 0 && job.promise == onLeader:
			v.missOnLeader(&j, at)
		case len(runs) == 0:
			v.miss(&j, at, log)
		case job.promise == repeated:
			v.checkRepeats(&j, runs, log.lastAction)
		case len(runs) > 1 && job.promise == onLeader:
			v.checkOnLeader(&j, runs)
		case len(runs) > 1:
			v.ranTwice(&j, runs)
		case runs[0].succeeded():
			j.once++
		default:
			j.cut++
		}
	}
	for _, r := range log.runs {
		if r.Request == "" && r.At%job.every.Milliseconds() != 0 {
			j.strays++
			v.violate("%q ran at %s, which is not in its schedule", job.name, clockTime(r.tick()))
		}
	}
	v.checkRequested(&j, log.runs)
	v.jobs = append(v.jobs, j)
}

func (v *verdict) ranTwice(j *jobVerdict, runs []taskRun) {
	j.twice++
	v.violate("%q at %s ran on %s", j.name, clockTime(runs[0].tick()), joinAnd(describeRuns(runs)))
}

// checkRequested counts the runs that the user asked for. A rerun repeats a tick on purpose, but a
// manual run must start only once.
func (v *verdict) checkRequested(j *jobVerdict, runs []taskRun) {
	started := make(map[int64]bool)
	for _, r := range runs {
		if r.Request == "" {
			continue
		}
		if r.Request != "rerun" && started[r.At] {
			v.violate("the manual run of %q at %s started twice", j.name, clockTime(r.tick()))
		}
		started[r.At] = true
		j.requested++
	}
}

// The expected reasons for a missed tick.
const (
	reasonSkipped   = "skipped, an earlier run still had the lock"
	reasonPaused    = "the job was paused"
	reasonFailed    = "its replica failed after taking it"
	reasonUndecided = "too few nodes answered in time"
	reasonWiped     = "the wiped nodes were not voting yet"
	reasonNoLeader  = "it was due between two leaders"
	reasonSlow      = "the machine was too slow"
)

// miss finds the reason for a missed tick. A miss without a reason is a violation.
func (v *verdict) miss(j *jobVerdict, at time.Time, log jobLog) {
	reasons := make(map[string]bool)
	for _, e := range log.refusals[at.UnixMilli()] {
		reasons[e.Why] = true
	}
	switch hit := faultAt(v.faults, at); {
	case reasons["paused"]:
		j.missed[reasonPaused]++
	case reasons["skipped"] && (hit != "" || log.busyAt(at)):
		j.missed[reasonSkipped]++
	case wipedAt(v.faults, at):
		j.missed[reasonWiped]++
	case reasons["taken"] && hit != "":
		j.missed[reasonFailed+" ("+hit+")"]++
	case reasons["undecided"] && hit != "":
		j.missed[reasonUndecided+" ("+hit+")"]++
	case faultAt(v.slow, at) != "":
		j.missByDelay(at)
	default:
		j.unexplained++
		v.violate("%q at %s did not run; replicas said: %s",
			j.name, clockTime(at), cmp.Or(strings.Join(sortedKeys(reasons), ", "), "nothing"))
	}
}

// wipedAt reports whether a tick was due while the nodes did not vote after a wipe, or so shortly
// before that a replica may still have been taking it.
func wipedAt(faults []fault, at time.Time) bool {
	return slices.ContainsFunc(faults, func(f fault) bool {
		return f.kind == "wipe" && at.After(f.from.Add(-time.Second)) && at.Before(f.to)
	})
}

// faultAt describes the fault that was active around a tick, or returns "".
func faultAt(faults []fault, at time.Time) string {
	for _, f := range faults {
		end := f.to
		if end.IsZero() {
			end = f.from.Add(2 * time.Second)
		}
		if at.After(f.from.Add(-2*time.Second)) && at.Before(end.Add(time.Second)) {
			return f.kind + " " + f.target
		}
	}
	return ""
}

// checkTokens checks that later ticks of a job have larger fencing tokens. It ignores runs that the
// user asked for and the late runs of prices, which start out of order. newsletter has no tokens.
func (v *verdict) checkTokens(records []entry) {
	last := make(map[string]entry)
	runs := slices.DeleteFunc(slices.Clone(records), func(e entry) bool {
		return e.Kind != "run" || e.Request != "" || e.Job == newsletter.name ||
			(e.Job == prices.name && e.Again)
	})
	slices.SortStableFunc(runs, func(a, b entry) int { return cmp.Compare(a.At, b.At) })
	for _, e := range runs {
		if before, ok := last[e.Job]; ok && e.At > before.At && e.Token <= before.Token {
			v.badTokens++
			v.violate("%q at %s has token %d, not above %d before it",
				e.Job, clockTime(time.UnixMilli(e.At)), e.Token, before.Token)
		}
		last[e.Job] = e
	}
}

func describeRuns(runs []taskRun) (names []string) {
	for _, r := range runs {
		name := r.replica
		if r.Token != 0 {
			name += fmt.Sprintf(" (token %d)", r.Token)
		}
		names = append(names, name)
	}
	return names
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

func joinComma(all []string) string { return strings.Join(all, ",") }

func clockTime(t time.Time) string { return t.Format("15:04:05") }
