package ticksim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
)

// unreportedTicks counts the ticks that have no result and no report, but an excuse. Only those
// that were due and never started are a silent miss. It is safe for concurrent use.
type unreportedTicks struct {
	mu       sync.Mutex     // guards the fields below
	started  int            // the job's function was called, but may have been interrupted
	neverDue int            // see tickCheck.wasNeverDue
	emptied  int            // all nodes lost their data, so nobody can know of the tick
	deleted  int            // its row was deleted, so nobody wants to know
	missed   map[string]int // all others, by excuse.what
	warned   map[string]int // those of missed that a warning has covered
}

// An unreportedTick is what decides the group of a tick.
type unreportedTick struct {
	why               *excuse
	started, neverDue bool
	emptied, deleted  bool // before any replica could report it
	warned            bool // see tickLog
}

func (u *unreportedTicks) add(tick unreportedTick) {
	u.mu.Lock()
	defer u.mu.Unlock()
	switch {
	case tick.started:
		u.started++
	case tick.neverDue:
		u.neverDue++
	case tick.emptied:
		u.emptied++
	case tick.deleted:
		u.deleted++
	default:
		if u.missed == nil {
			u.missed = make(map[string]int)
			u.warned = make(map[string]int)
		}
		u.missed[tick.why.what]++
		if tick.warned {
			u.warned[tick.why.what]++
		}
	}
}

// summary lists the silent misses among the due ticks by their causes, and then the other groups.
func (u *unreportedTicks) summary(due int64) string {
	u.mu.Lock()
	defer u.mu.Unlock()
	var causes strings.Builder
	var others, silent int
	for _, cause := range slices.Sorted(maps.Keys(u.missed)) {
		others += u.missed[cause]
		silent += u.missed[cause] - u.warned[cause]
		fmt.Fprintf(&causes, "%6d  %s (%d with a warning)\n", u.missed[cause], cause, u.warned[cause])
	}
	return fmt.Sprintf("neither ran nor were reported, of %d due ticks: %d on emptied nodes,"+
		" %d of deleted rows, and %d others (%.2f %%), of which %d (%.2f %%) had no warning either\n%s"+
		"also unreported: %d started but have no result, %d were never due\n",
		due, u.emptied, u.deleted, others, 100*float64(others)/float64(due),
		silent, 100*float64(silent)/float64(due), &causes, u.started, u.neverDue)
}

func TestOnlyDueTicksThatNeverStartedCountAsSilentMisses(t *testing.T) {
	t.Parallel()
	var ticks unreportedTicks
	for _, tick := range []unreportedTick{
		{why: jobGone, started: true},
		{why: jobGone, started: true, neverDue: true},
		{why: jobGone, neverDue: true},
		{why: jobGone, emptied: true, deleted: true},
		{why: jobGone, deleted: true},
		{why: jobGone},
		{why: reporterGone},
		{why: reporterGone, warned: true},
	} {
		ticks.add(tick)
	}
	want := "neither ran nor were reported, of 50 due ticks: 1 on emptied nodes," +
		" 1 of deleted rows, and 3 others (6.00 %), of which 2 (4.00 %) had no warning either\n" +
		"     1  " + jobGone.what + " (0 with a warning)\n" +
		"     2  " + reporterGone.what + " (1 with a warning)\n" +
		"also unreported: 2 started but have no result, 1 were never due\n"
	if got := ticks.summary(50); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
