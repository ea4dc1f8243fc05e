// Package ticktest checks the guarantees for ticks against what the runs themselves recorded. It is
// for tests only and does not depend on a scheduler.
package ticktest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// TB is the part of testing.TB that this package uses.
type TB interface {
	Helper()
	Errorf(format string, args ...any)
}

// Faults is a TB that collects the errors, for a caller that expects some or is no test.
type Faults []string

// Helper does nothing.
func (*Faults) Helper() {}

// Errorf adds an error.
func (f *Faults) Errorf(format string, args ...any) {
	*f = append(*f, fmt.Sprintf(format, args...))
}

// A Run is one run of a job, as it recorded itself.
type Run struct {
	Job     string
	At      time.Time // the tick's scheduled time
	Token   uint64    // fencing token; 0 if unknown
	Replica string
	Manual  bool
	Missed  bool // a catch-up run
	Began   time.Time
	Ended   time.Time // zero if the run never ended

	Attempt     int  // 0 unless the job has WithAttempts
	Interrupted bool // the test killed or froze its replica, so a later attempt may follow
}

func (r Run) String() string {
	return fmt.Sprintf("%s at %s by %s (token %d, began %s)", r.Job,
		r.At.UTC().Format(time.RFC3339Nano), r.Replica, r.Token,
		r.Began.UTC().Format(time.RFC3339Nano))
}

// A Record collects the runs of all replicas. Its methods may be called concurrently.
type Record struct {
	mu   sync.Mutex // guards runs
	runs []*Run
}

// Begin records the start of a run. The returned function records its end.
func (r *Record) Begin(run Run) (end func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	run.Began = time.Now()
	r.runs = append(r.runs, &run)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		run.Ended = time.Now()
	}
}

// Add records a run of another process. Add the runs of a tick in the order in which they began.
func (r *Record) Add(run Run) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.runs = append(r.runs, &run)
}

// Runs returns the runs of a job in the order in which they started. An empty job name selects all
// jobs.
func (r *Record) Runs(job string) []Run {
	r.mu.Lock()
	defer r.mu.Unlock()
	var runs []Run
	for _, run := range r.runs {
		if job == "" || run.Job == job {
			runs = append(runs, *run)
		}
	}
	return runs
}

// ticks returns the runs by job and scheduled time, without manual runs.
func (r *Record) ticks() map[string]map[int64][]Run {
	all := make(map[string]map[int64][]Run)
	for _, run := range r.Runs("") {
		if run.Manual {
			continue
		}
		if all[run.Job] == nil {
			all[run.Job] = make(map[int64][]Run)
		}
		at := run.At.UnixMilli()
		all[run.Job][at] = append(all[run.Job][at], run)
	}
	return all
}

// Once checks that each tick ran at most once, apart from further attempts after an interruption.
// It reports one error for each tick that ran more often.
func (r *Record) Once(t TB) {
	t.Helper()
	for _, ticks := range r.ticks() {
		for _, at := range slices.Sorted(maps.Keys(ticks)) {
			if runs := ticks[at]; hasRepeat(runs) {
				t.Errorf("a tick ran twice: %v", runs)
			}
		}
	}
}

func hasRepeat(runs []Run) bool {
	for i, run := range runs[1:] {
		before := runs[i]
		if !before.Interrupted || before.Attempt == 0 || run.Attempt <= before.Attempt {
			return true
		}
	}
	return false
}

// Missed returns the times in due at which the job did not run.
func (r *Record) Missed(job string, due []time.Time) []time.Time {
	ticks := r.ticks()[job]
	var missed []time.Time
	for _, at := range due {
		if len(ticks[at.UnixMilli()]) == 0 {
			missed = append(missed, at)
		}
	}
	return missed
}

// All checks that the job ran at each time in due, and at no other time.
func (r *Record) All(t TB, job string, due []time.Time) {
	t.Helper()
	if missed := r.Missed(job, due); len(missed) > 0 {
		t.Errorf("%s: %d of %d due ticks did not run: %v", job, len(missed), len(due), missed)
	}
	known := make(map[int64]bool)
	for _, at := range due {
		known[at.UnixMilli()] = true
	}
	for at, runs := range r.ticks()[job] {
		if !known[at] {
			t.Errorf("%s: ran at a time that was not scheduled: %v", job, runs)
		}
	}
}

// Ordered checks that the runs of each job started in the order of their scheduled times, except
// for manual and catch-up runs, and that their fencing tokens increase.
func (r *Record) Ordered(t TB) {
	t.Helper()
	last := make(map[string]Run)
	runs := r.Runs("")
	slices.SortStableFunc(runs, func(a, b Run) int { return a.Began.Compare(b.Began) })
	for _, run := range runs {
		before, ok := last[run.Job]
		last[run.Job] = run
		late := run.Manual || before.Manual || run.Missed || before.Missed
		switch {
		case !ok:
		case !late && run.At.Before(before.At):
			t.Errorf("a run started after the run of a later tick: %v, after %v", run, before)
		case run.Token != 0 && cmp.Compare(run.Token, before.Token) <= 0:
			t.Errorf("a fencing token did not grow: %v, after %v", run, before)
		}
	}
}

// Apart checks that no two runs of a job overlap.
func (r *Record) Apart(t TB) {
	t.Helper()
	open := make(map[string]Run)
	runs := r.Runs("")
	slices.SortStableFunc(runs, func(a, b Run) int { return a.Began.Compare(b.Began) })
	for _, run := range runs {
		if before, ok := open[run.Job]; ok &&
			(before.Ended.IsZero() || before.Ended.After(run.Began)) {
			t.Errorf("two runs at once: %v, and %v", before, run)
		}
		open[run.Job] = run
	}
}

// Every returns the multiples of interval since the Unix epoch that lie in (from, to].
func Every(interval time.Duration, from, to time.Time) []time.Time {
	var all []time.Time
	first := from.UnixNano() - from.UnixNano()%int64(interval)
	for at := time.Unix(0, first).Add(interval); !at.After(to); at = at.Add(interval) {
		all = append(all, at.UTC())
	}
	return all
}
