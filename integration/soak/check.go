package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
)

// A jobResult is the checked outcome of all ticks of one job.
type jobResult struct {
	job              string
	due, once, twice int
	late             int             // ran once, as a catch-up run
	interrupted      int             // started but did not finish
	ranBy            map[string]int  // ticks run, by replica
	missed           []miss          // not run, for an accepted reason
	stalls           []stall         // caused by the machine and not by a fault
	violations       ticktest.Faults // broken guarantees

	reported      map[int64]string // by tick (Unix ms): asMissed or asLost
	reportedAgain int              // reported again, for an accepted reason
	unreported    []string         // ticks that were not reported, each with its accepted reason

	// The job's records, by tick (Unix ms).
	runs, refusals map[int64][]record
	done           map[int64]bool
	reports        []record
}

// A miss is a tick that no replica ran, with the reason.
type miss struct {
	at time.Time
	reason
}

// earlyTolerance is how long before its scheduled time a run may appear to start. It is the size of
// a clock step on a node that can go unnoticed. All nodes but one use this machine's clock.
const earlyTolerance = 100 * time.Millisecond

// checkJobs checks the runs and the missed-tick reports of both jobs.
func checkJobs(
	from, until time.Time, records []record, faults []fault, stalls []stall,
) (all []jobResult) {
	for _, job := range jobs {
		own := slices.DeleteFunc(slices.Clone(records), func(r record) bool { return r.Job != job })
		res := checkTicks(from, until, own, faults, stalls)
		res.job = job
		res.checkReports(from, until, faults)
		all = append(all, res)
	}
	return all
}

// newJobResult sorts the records of one job by kind and tick.
func newJobResult(records []record) jobResult {
	res := jobResult{ranBy: map[string]int{}, reported: map[int64]string{},
		runs: map[int64][]record{}, done: map[int64]bool{}, refusals: map[int64][]record{}}
	for _, r := range records {
		switch r.Kind {
		case kindRun:
			res.runs[r.At] = append(res.runs[r.At], r)
		case kindDone:
			res.done[r.At] = true
		case kindMissed:
			res.reports = append(res.reports, r)
		case kindRefused:
			res.refusals[r.At] = append(res.refusals[r.At], r)
		}
	}
	return res
}

// checkTicks compares the runs with the ticks that were due. A tick that did not run needs one of
// the reasons in the manual, backed by the records: see explain.
func checkTicks(
	from, until time.Time, records []record, faults []fault, stalls []stall,
) jobResult {
	res := newJobResult(records)
	res.stalls = machineStalls(stalls, faults)
	runs, done, refusals := res.runs, res.done, res.refusals
	for at := from; at.Before(until); at = at.Add(interval) {
		res.due++
		ms := at.UnixMilli()
		switch n := len(runs[ms]); {
		case n == 1:
			res.once++
			res.ranBy[replicaName(runs[ms][0].Replica)]++
			if runs[ms][0].Late {
				res.late++
			}
			if !done[ms] {
				res.interrupted++
			}
		case n > 1:
			res.twice++
		default:
			res.addMiss(at, refusals[ms], runs, faults)
		}
	}
	res.checkRuns(runs)
	res.checkTokens(runs)
	return res
}

// checkRuns checks that every run belongs to a scheduled time, did not start early, and was not
// repeated. It includes runs outside the counted period.
func (res *jobResult) checkRuns(runs map[int64][]record) {
	var ran ticktest.Record
	for _, ms := range slices.Sorted(maps.Keys(runs)) {
		at, all := time.UnixMilli(ms), runs[ms]
		if !at.Equal(at.Truncate(interval)) {
			res.violations.Errorf("%s.%03d ran, which is not a scheduled time", clockTime(at), ms%1000)
		}
		for _, r := range all {
			ran.Add(ticktest.Run{Job: r.Job, At: at, Token: r.Token, Replica: r.Replica,
				Began: r.receivedAt})
			if ahead := at.Sub(r.receivedAt); ahead > earlyTolerance {
				res.violations.Errorf("%s ran on %s, %v before it was due",
					clockTime(at), r.Replica, ahead)
			}
		}
	}
	ran.Once(&res.violations)
}

// replicaName returns the replica that a process belongs to: "web-2" for "web-2.1".
func replicaName(process string) string {
	name, _, _ := strings.Cut(process, ".")
	return name
}

func (res *jobResult) addMiss(
	at time.Time, refusals []record, runs map[int64][]record, faults []fault,
) {
	if why, ok := explain(at, refusals, runs, faults, res.stalls); ok {
		if why.fault.erasesData() && len(why.fault.nodes) >= quorum {
			why.kind += "; they restarted empty"
		}
		res.missed = append(res.missed, miss{at, why})
		return
	}
	details := "nothing"
	for i, r := range refusals {
		if i == 0 {
			details = ""
		}
		details += fmt.Sprintf("\n      %s: %s", r.Replica, r.Text)
	}
	res.violations.Errorf("%s did not run, and the records show no reason; replicas recorded: %s",
		clockTime(at), details)
}

// checkTokens checks that each tick has a larger fencing token than the earlier ticks that ran on
// time.
func (res *jobResult) checkTokens(runs map[int64][]record) {
	var last uint64
	for _, ms := range slices.Sorted(maps.Keys(runs)) {
		for _, r := range runs[ms] {
			if r.Token <= last {
				res.violations.Errorf("%s has token %d, not above the earlier token %d",
					clockTime(time.UnixMilli(ms)), r.Token, last)
			}
			if !r.Late {
				last = r.Token
			}
		}
	}
}

func clockTime(t time.Time) string { return t.UTC().Format("15:04:05") }
