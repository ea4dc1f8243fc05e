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
	jobs        []jobVerdict
	billing     billingVerdict
	retry       retry    // zero if the demo did not interrupt the billing job
	violations  []string // broken guarantees
	omitted     []string // faults that the demo could not inject, and why
	slow        []fault  // when the machine was slow
	badTokens   int      // fencing tokens that did not grow
}

type jobVerdict struct {
	name                string
	due, once, twice    int
	cut                 int            // started once, but a fault or Cancel interrupted the run
	missed              map[string]int // expected misses, by reason
	requested           int            // manual runs and reruns
	unexplained, strays int            // strays: runs at times that are not in the schedule
}

// ok reports whether all guarantees held.
func (v verdict) ok() bool { return len(v.violations) == 0 }

// inconclusive reports whether no tick ran, or a slow machine kept ticks from running. A miss near
// an injected fault counts for that fault, so a slow run is also inconclusive if most did not run.
func (v verdict) inconclusive() bool {
	var due, wiped, ran, slow int
	for _, j := range v.jobs {
		due += j.due - j.missed[reasonPaused]
		wiped += j.missed[reasonWiped]
		ran += j.once + j.cut + j.twice
		slow += j.missed[reasonSlow]
	}
	if due > 0 && ran == 0 {
		return true
	}
	fellBehind := slow > 0 || v.billing.owed > 0 || 2*ran < due-wiped
	return len(v.slow) > 0 && fellBehind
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
	v := verdict{from: from, until: until, slow: slowPeriods(records, faults)}
	for _, job := range jobs {
		v.checkJob(job.name, job.every, from, until, records, faults)
	}
	v.checkTokens(records)
	return v
}

func (v *verdict) checkJob(
	name string, every time.Duration, from, until time.Time, records []entry, faults []fault,
) {
	j := jobVerdict{name: name, missed: make(map[string]int)}
	runs, done := make(map[int64][]entry), make(map[int64]time.Time)
	refusals := make(map[int64][]entry)
	finished := make(map[int64]bool)
	var requested []entry
	for _, e := range records {
		switch {
		case e.Job != name:
		case e.Request != "":
			requested = append(requested, e)
		case e.Kind == "run":
			runs[e.At] = append(runs[e.At], e)
		case e.Kind == "done":
			done[e.At] = e.received
			finished[e.At] = e.Text == ""
		case e.Kind == "no":
			refusals[e.At] = append(refusals[e.At], e)
		}
	}
	for _, at := range ticksBetween(from, until, every) {
		j.due++
		ms := at.UnixMilli()
		switch n := len(runs[ms]); {
		case n == 1 && finished[ms]:
			j.once++
		case n == 1:
			j.cut++
		case n > 1:
			j.twice++
			v.violations = append(v.violations, fmt.Sprintf("%q at %s ran on %s", name, clockTime(at),
				strings.Join(describeRuns(runs[ms]), " and ")))
		default:
			v.miss(&j, at, refusals[ms], busyAt(at, done) || requestedAt(at, requested), faults)
		}
	}
	for ms := range runs {
		if time.UnixMilli(ms).UnixNano()%int64(every) != 0 {
			j.strays++
			v.violations = append(v.violations, fmt.Sprintf("%q ran at %s, which is not in its schedule",
				name, clockTime(time.UnixMilli(ms))))
		}
	}
	v.checkRequested(&j, requested)
	v.jobs = append(v.jobs, j)
}

// checkRequested counts the runs that the user asked for. A rerun repeats a tick on purpose, but a
// manual run must start only once.
func (v *verdict) checkRequested(j *jobVerdict, requested []entry) {
	started := make(map[int64]bool)
	for _, e := range requested {
		if e.Kind != "run" {
			continue
		}
		if e.Request != "rerun" && started[e.At] {
			v.violations = append(v.violations, fmt.Sprintf("the manual run of %q at %s started twice",
				j.name, clockTime(time.UnixMilli(e.At))))
		}
		started[e.At] = true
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
	reasonSlow      = "the machine was too slow"
)

// unlockDelay is how long a run's lock may outlast the run.
const unlockDelay = 250 * time.Millisecond

// busyAt reports whether the previous run was still active at that time, or had just ended.
func busyAt(at time.Time, ends map[int64]time.Time) bool {
	for ms, end := range ends {
		if ms < at.UnixMilli() && end.After(at.Add(-unlockDelay)) {
			return true
		}
	}
	return false
}

// requestedAt reports whether a manual run or a rerun was active at that time, or about to start.
func requestedAt(at time.Time, requested []entry) bool {
	started := make(map[uint64]bool) // by fencing token
	for _, e := range requested {
		if e.Kind == "run" && e.received.Before(at.Add(unlockDelay)) {
			started[e.Token] = true
		}
		if e.Kind == "done" && started[e.Token] && e.received.After(at.Add(-unlockDelay)) {
			return true
		}
	}
	return false
}

// miss finds the reason for a missed tick. A miss without a reason is a violation.
func (v *verdict) miss(j *jobVerdict, at time.Time, refusals []entry, busy bool, faults []fault) {
	reasons := make(map[string]bool)
	for _, e := range refusals {
		reasons[e.Why] = true
	}
	switch hit := faultAt(faults, at); {
	case reasons["paused"]:
		j.missed[reasonPaused]++
	case reasons["skipped"] && (hit != "" || busy):
		j.missed[reasonSkipped]++
	case wipedAt(faults, at):
		j.missed[reasonWiped]++
	case reasons["taken"] && hit != "":
		j.missed[reasonFailed+" ("+hit+")"]++
	case reasons["undecided"] && hit != "":
		j.missed[reasonUndecided+" ("+hit+")"]++
	case faultAt(v.slow, at) != "":
		j.missed[reasonSlow]++
	default:
		j.unexplained++
		v.violations = append(v.violations, fmt.Sprintf("%q at %s did not run; replicas said: %s",
			j.name, clockTime(at), cmp.Or(strings.Join(sortedKeys(reasons), ", "), "nothing")))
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
// user asked for, because those start out of order.
func (v *verdict) checkTokens(records []entry) {
	last := make(map[string]entry)
	runs := slices.DeleteFunc(slices.Clone(records), func(e entry) bool {
		return e.Kind != "run" || e.Request != ""
	})
	slices.SortStableFunc(runs, func(a, b entry) int { return cmp.Compare(a.At, b.At) })
	for _, e := range runs {
		if before, ok := last[e.Job]; ok && e.At > before.At && e.Token <= before.Token {
			v.badTokens++
			v.violations = append(v.violations, fmt.Sprintf("%q at %s has token %d, not above %d before it",
				e.Job, clockTime(time.UnixMilli(e.At)), e.Token, before.Token))
		}
		last[e.Job] = e
	}
}

func describeRuns(runs []entry) (names []string) {
	for _, e := range runs {
		names = append(names, fmt.Sprintf("%s (token %d)", e.replica, e.Token))
	}
	return names
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

func joinComma(all []string) string { return strings.Join(all, ",") }

func clockTime(t time.Time) string { return t.Format("15:04:05") }
