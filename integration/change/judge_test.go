package change

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
)

// An event is one line that a replica writes.
type event struct {
	Kind    string
	Replica string
	When    time.Time
	Name    string // of the job or the lock
	Tick    int64  // scheduled time in Unix seconds; 0 for the lock, or if the tick is unknown
	Token   uint64
	Late    bool // the run is a catch-up
	Earlier int  // how many earlier ticks a report includes
}

// The kinds of event. A hold is a run of a job, or work under the contended lock.
const (
	ready   = "ready"
	begin   = "begin"   // a hold begins
	end     = "end"     // a hold ends
	valid   = "valid"   // the lock of the hold was still valid after its end
	skipped = "skipped" // the previous run was still in progress
	missed  = "missed"
	lost    = "lost"
)

// lockName is the lock for which all replicas contend.
const lockName = "contended"

// A job is a job of all replicas.
type job struct {
	Name, Crontab string
	Every, Offset int64 // its ticks are at Offset + n x Every, in Unix seconds
	CatchUp       bool
}

// ticks returns the job's scheduled times in a period.
func (j job) ticks(p period) (ticks []int64) {
	for tick := p.from; tick <= p.to; tick++ {
		if (tick-j.Offset)%j.Every == 0 {
			ticks = append(ticks, tick)
		}
	}
	return ticks
}

// A period is a range of Unix seconds that includes both ends.
type period struct{ from, to int64 }

func (p period) has(tick int64) bool { return p.from <= tick && tick <= p.to }

// pausedJob is the job that the operator pauses.
const pausedJob = "paused"

// A judge checks the events of a scene against the guarantees.
type judge struct {
	jobs    []job
	started int64  // no tick before this time can be reported
	owed    period // each tick in it must be run, skipped or reported, except those of pausedJob
	pause   period // no tick of pausedJob in it may be run or reported

	falseLost period // ticks in it may be reported as lost, whatever happened to them
}

// A verdict is what a judge has found.
type verdict struct {
	faults ticktest.Faults
	silent []string // ticks that are owed, but neither run nor skipped nor reported so far

	runs, late, skipped, reported, locks, expired int
}

func (v verdict) String() string {
	return fmt.Sprintf("%d ticks run (%d caught up), %d skipped, %d reported; "+
		"%d locks granted; %d holds expired; %d faults, %d ticks unreported",
		v.runs, v.late, v.skipped, v.reported, v.locks, v.expired, len(v.faults), len(v.silent))
}

// judge checks events, which must be sorted by time.
func (j judge) judge(events []event) (v verdict) {
	byName := make(map[string][]event)
	for _, e := range events {
		byName[e.Name] = append(byName[e.Name], e)
	}
	locks := holdsOf(byName[lockName])
	v.locks = len(locks)
	v.checkHolds(locks)
	for _, job := range j.jobs {
		runs := holdsOf(byName[job.Name])
		v.checkHolds(runs)
		j.checkTicks(&v, job, runs, byName[job.Name])
	}
	return v
}

// A hold is the time between the events begin and end.
type hold struct {
	ticktest.Run
	valid bool
}

// holdsOf returns the holds of one lock or job, in the order in which they began.
func holdsOf(events []event) (holds []*hold) {
	open := make(map[event]*hold)
	for _, e := range events {
		kind, when := e.Kind, e.When
		e.Kind, e.When = "", time.Time{}
		switch h := open[e]; {
		case kind == begin:
			open[e] = &hold{Job: e.Name, At: time.Unix(e.Tick, 0), Token: e.Token,
				Replica: e.Replica, Manual: e.Tick == 0, Missed: e.Late, Began: when}
			holds = append(holds, open[e])
		case kind == end && h != nil:
			h.Ended = when
		case kind == valid && h != nil:
			h.valid = true
		}
	}
	return holds
}

// checkHolds checks that no tick ran twice, that holds do not overlap, and that their tokens grow.
// The last two ignore a hold whose lock expired, because a process that stalls may write its events
// at any later time.
func (v *verdict) checkHolds(holds []*hold) {
	var all, valid ticktest.Record
	for _, h := range holds {
		if all.Add(h.Run); h.valid {
			valid.Add(h.Run)
		} else {
			v.expired++
		}
		if h.Token == 0 {
			v.faults.Errorf("no fencing token: %v", h.Run)
		}
	}
	all.Once(&v.faults)
	valid.Apart(&v.faults)
	valid.Ordered(&v.faults)
}

// checkTicks checks that each tick of a job is run or reported once, and not both.
func (j judge) checkTicks(v *verdict, job job, runs []*hold, events []event) {
	ran, skips := make(map[int64]*hold), make(map[int64]bool)
	for _, run := range runs {
		if v.runs++; run.Missed {
			v.late++
		}
		if ran[run.At.Unix()] = run; j.paused(job, run.At.Unix()) {
			v.faults.Errorf("a tick ran during the pause: %v", run.Run)
		}
	}
	var all, unexcused ticktest.Reports
	last := j.owed.to
	for _, e := range events {
		switch e.Kind {
		case skipped:
			skips[e.Tick] = true
		case missed, lost:
			r := ticktest.Report{At: time.Unix(e.Tick, 0), Earlier: e.Earlier, Lost: e.Kind == lost,
				Replica: e.Replica}
			if all.Add(r); !j.excuses(e) {
				unexcused.Add(r)
			}
			last, v.reported = max(last, e.Tick), v.reported+1+e.Earlier
		}
	}
	v.skipped += len(skips)
	for _, tick := range slices.Backward(job.ticks(period{j.started, last})) {
		at, run := time.Unix(tick, 0), ran[tick]
		if (run == nil || !run.valid) && !j.paused(job, tick) { // a run that lost its lock may be lost
			unexcused.Cover(at, run != nil)
		}
		if run == nil && !skips[tick] && j.owed.has(tick) && job.Name != pausedJob &&
			!all.Cover(at, false) {
			v.silent = append(v.silent, job.Name+" at "+at.UTC().Format(time.TimeOnly))
		}
	}
	unexcused.NoSurplus(&v.faults, job.Name)
}

// excuses reports whether a report may be wrong.
func (j judge) excuses(report event) bool {
	return report.Kind == lost && j.falseLost.has(report.Tick)
}

func (j judge) paused(job job, tick int64) bool {
	return job.Name == pausedJob && tick != 0 && j.pause.has(tick)
}
