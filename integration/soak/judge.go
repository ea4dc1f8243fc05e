package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// A verdict is what became of the ticks of a job that were due.
type verdict struct {
	job              string
	due, once, twice int
	late             int            // of those that ran once
	cut              int            // begun and not ended
	by               map[string]int // replica: ticks that it ran
	missed           []miss         // lawfully
	stalls           []stall        // of the machine
	trouble          []string       // what must not have happened

	told      map[int64]string // ticks, in ms, and as what
	toldAgain int              // lawfully
	silent    []string         // ticks that lawfully nobody told, and why

	// The job's records, by tick.
	runs, said map[int64][]record
	done       map[int64]bool
	tellings   []record
}

// A miss is a tick that nobody ran, and why.
type miss struct {
	at time.Time
	reason
}

// early is how far before its instant a run may be seen to begin: what a node's clock may step by
// unnoticed. All clocks are this machine's, but for one node's.
const early = 100 * time.Millisecond

// judgeJobs judges the runs of both jobs, and what was told of them.
func judgeJobs(from, until time.Time, records []record, faults []fault, stalls []stall) (all []verdict) {
	for _, job := range jobs {
		own := slices.DeleteFunc(slices.Clone(records), func(r record) bool { return r.Job != job })
		v := judge(from, until, own, faults, stalls)
		v.job = job
		v.judgeTold(from, until, faults)
		all = append(all, v)
	}
	return all
}

// judge counts what was run against what was due. A tick that was not run has to have one of the
// reasons of docs/guarantees.md, and the records have to show it: see explain.
func judge(
	from, until time.Time, records []record, faults []fault, stalls []stall,
) verdict {
	v := verdict{by: map[string]int{}, told: map[int64]string{}, stalls: ofMachine(stalls, faults)}
	runs, done, said := map[int64][]record{}, map[int64]bool{}, map[int64][]record{}
	v.runs, v.done, v.said = runs, done, said
	for _, r := range records {
		switch r.Kind {
		case isRun:
			runs[r.At] = append(runs[r.At], r)
		case isDone:
			done[r.At] = true
		case isTold:
			v.tellings = append(v.tellings, r)
		case isNo:
			said[r.At] = append(said[r.At], r)
		}
	}
	for at := from; at.Before(until); at = at.Add(every) {
		v.due++
		ms := at.UnixMilli()
		switch n := len(runs[ms]); {
		case n == 1:
			v.once++
			v.by[place(runs[ms][0].Replica)]++
			if runs[ms][0].Late {
				v.late++
			}
			if !done[ms] {
				v.cut++
			}
		case n > 1:
			v.twice++
		default:
			v.miss(at, said[ms], runs, faults)
		}
	}
	v.judgeRuns(runs)
	v.judgeTokens(runs)
	return v
}

// judgeRuns: all that was run was an instant of the schedule, had come, and ran once, also before
// and after what is counted.
func (v *verdict) judgeRuns(runs map[int64][]record) {
	for _, ms := range slices.Sorted(maps.Keys(runs)) {
		at, all := time.UnixMilli(ms), runs[ms]
		if !at.Equal(at.Truncate(every)) {
			v.fault("%s.%03d ran, which is no instant of the schedule", clockTime(at), ms%1000)
		}
		if len(all) > 1 {
			v.fault("%s ran on %s and %s", clockTime(at), all[0].Replica, all[1].Replica)
		}
		for _, r := range all {
			if ahead := at.Sub(r.came); ahead > early {
				v.fault("%s ran on %s, %v before it was due", clockTime(at), r.Replica, ahead)
			}
		}
	}
}

// place is the replica that a process is: "web-2" of "web-2.1".
func place(process string) string {
	name, _, _ := strings.Cut(process, ".")
	return name
}

func (v *verdict) fault(format string, args ...any) {
	v.trouble = append(v.trouble, fmt.Sprintf(format, args...))
}

func (v *verdict) miss(at time.Time, said []record, runs map[int64][]record, faults []fault) {
	if why, ok := explain(at, said, runs, faults, v.stalls); ok {
		if why.fault.empties() && len(why.fault.nodes) >= quorum {
			why.kind += "; they came back empty"
		}
		v.missed = append(v.missed, miss{at, why})
		return
	}
	words := "nothing"
	for i, r := range said {
		if i == 0 {
			words = ""
		}
		words += fmt.Sprintf("\n      %s: %s", r.Replica, r.Text)
	}
	v.fault("%s did not run, and the records show no reason; replicas said: %s",
		clockTime(at), words)
}

// judgeTokens: a tick has a larger fencing token than earlier ones that ran on time.
func (v *verdict) judgeTokens(runs map[int64][]record) {
	var last uint64
	for _, ms := range slices.Sorted(maps.Keys(runs)) {
		for _, r := range runs[ms] {
			if r.Token <= last {
				v.fault("%s has token %d, not above %d before it",
					clockTime(time.UnixMilli(ms)), r.Token, last)
			}
			if !r.Late {
				last = r.Token
			}
		}
	}
}

func clockTime(t time.Time) string { return t.UTC().Format("15:04:05") }
