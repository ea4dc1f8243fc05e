package change

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// An event is one line that a replica writes.
type event struct {
	Kind    string
	Replica string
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
	faults []string
	silent []string // ticks that are owed, but neither run nor skipped nor reported so far

	runs, late, skipped, missed, lost, locks, expired int
}

func (v *verdict) fault(format string, args ...any) {
	v.faults = append(v.faults, fmt.Sprintf(format, args...))
}

func (v verdict) String() string {
	return fmt.Sprintf("%d ticks run (%d caught up), %d skipped, %d reported missed, "+
		"%d reported lost; %d locks granted; %d holds expired; %d faults, %d ticks unreported",
		v.runs, v.late, v.skipped, v.missed, v.lost, v.locks, v.expired, len(v.faults), len(v.silent))
}

// judge checks events, which must be in the order in which they were written.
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

// A hold is the time between the events begin and end, which are given by their positions.
type hold struct {
	event
	begin, end int
	valid      bool
}

// holdsOf returns the holds of one lock or job, in the order in which they began.
func holdsOf(events []event) (holds []*hold) {
	open := make(map[event]*hold)
	for i, e := range events {
		kind := e.Kind
		e.Kind = ""
		switch h := open[e]; {
		case kind == begin:
			open[e] = &hold{event: e, begin: i}
			holds = append(holds, open[e])
		case kind == end && h != nil:
			h.end = i
		case kind == valid && h != nil:
			h.valid = true
		}
	}
	return holds
}

// checkHolds checks that holds do not overlap, and that their tokens grow. It ignores a hold whose
// lock expired, because a process that stalls may write its events at any later time.
func (v *verdict) checkHolds(holds []*hold) {
	var last *hold
	for _, h := range holds {
		if !h.valid {
			v.expired++
			continue
		}
		switch {
		case last == nil:
		case h.begin < last.end:
			v.fault("two holders of %s: %s and %s", h.Name, last.Replica, h.Replica)
		case h.Token <= last.Token:
			v.fault("token of %s did not grow: %d on %s, then %d on %s",
				h.Name, last.Token, last.Replica, h.Token, h.Replica)
		}
		last = h
	}
}

// checkTicks checks that each tick of a job is run once or reported once, and not both.
func (j judge) checkTicks(v *verdict, job job, runs []*hold, events []event) {
	ran, closed := make(map[int64]*hold), make(map[int64]bool)
	for _, run := range runs {
		if v.runs++; run.Late {
			v.late++
		}
		if before := ran[run.Tick]; before != nil && run.Tick != 0 {
			v.fault("%s ran twice: on %s and %s", label(job, run.Tick), before.Replica, run.Replica)
		}
		if j.paused(job, run.Tick) {
			v.fault("%s ran during the pause, on %s", label(job, run.Tick), run.Replica)
		}
		// A run that lost its lock may also be reported as lost.
		ran[run.Tick], closed[run.Tick] = run, run.valid
	}
	var reports []event
	skips := make(map[int64]bool)
	for _, e := range events {
		switch e.Kind {
		case skipped:
			skips[e.Tick] = true
		case missed:
			reports, v.missed = append(reports, e), v.missed+1+e.Earlier
		case lost:
			reports, v.lost = append(reports, e), v.lost+1+e.Earlier
		}
	}
	v.skipped += len(skips)
	j.checkReports(v, job, reports, ran, skips, closed)
	for _, tick := range job.ticks(j.owed) {
		if ran[tick] == nil && !skips[tick] && !closed[tick] && job.Name != pausedJob {
			v.silent = append(v.silent, label(job, tick))
		}
	}
}

// checkReports checks the reports of a job, and adds the ticks that they cover to closed.
func (j judge) checkReports(
	v *verdict, job job, reports []event, ran map[int64]*hold, skips, closed map[int64]bool,
) {
	slices.SortStableFunc(reports, func(a, b event) int { return cmp.Compare(a.Tick, b.Tick) })
	for _, r := range reports {
		tick := label(job, r.Tick)
		switch run := ran[r.Tick]; {
		case j.excuses(r):
		case run != nil && (run.valid || r.Kind == missed):
			v.fault("%s ran on %s, but %s reported it as %s", tick, run.Replica, r.Replica, r.Kind)
		case closed[r.Tick]:
			v.fault("%s was reported twice, once by %s", tick, r.Replica)
		case j.paused(job, r.Tick):
			v.fault("%s was paused, but %s reported it as %s", tick, r.Replica, r.Kind)
		}
		closed[r.Tick] = true
	}
	// A report does not name its earlier ticks. Give it the newest ones that fit: first those that
	// nothing else explains, and then those that may have been reported although they are explained.
	for _, r := range reports {
		left := r.Earlier
		for _, explained := range []bool{false, true} {
			for _, tick := range slices.Backward(job.ticks(period{j.started, r.Tick - 1})) {
				if left > 0 && !closed[tick] && !j.paused(job, tick) &&
					explained == (ran[tick] != nil || skips[tick]) {
					closed[tick], left = true, left-1
				}
			}
		}
		if left > 0 && !j.excuses(r) {
			v.fault("%s reported %d ticks too many as %s, before %s",
				r.Replica, left, r.Kind, label(job, r.Tick))
		}
	}
}

// excuses reports whether a report may be wrong.
func (j judge) excuses(report event) bool {
	return report.Kind == lost && j.falseLost.has(report.Tick)
}

func (j judge) paused(job job, tick int64) bool {
	return job.Name == pausedJob && tick != 0 && j.pause.has(tick)
}

// label names a tick in messages.
func label(job job, tick int64) string {
	return job.Name + " at " + time.Unix(tick, 0).UTC().Format(time.TimeOnly)
}
