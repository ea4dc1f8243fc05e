package main

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

// A runTally records the runs of an expected number of ticks.
type runTally struct {
	complete chan struct{} // closed when all ticks have run
	expected int

	mu      sync.Mutex     // guards the fields below
	ran     map[string]int // by tick
	runs    int
	longest time.Duration
	delays  []time.Duration // of each tick's first run
}

func newRunTally(expected int) *runTally {
	return &runTally{complete: make(chan struct{}), expected: expected, ran: map[string]int{}}
}

// add records that a replica has just started a tick.
func (t *runTally) add(tick schedule.Tick) {
	delay, id := time.Since(tick.At), fmt.Sprint(tick.Job, " ", tick.At.Unix())
	t.mu.Lock()
	defer t.mu.Unlock()
	t.runs++
	t.longest = max(t.longest, delay)
	if t.ran[id]++; t.ran[id] > 1 {
		return
	}
	t.delays = append(t.delays, delay)
	if len(t.ran) == t.expected {
		close(t.complete)
	}
}

// A runSummary is the result of a runTally.
type runSummary struct {
	longest           time.Duration   // from the scheduled time to the start of the run
	delays            []time.Duration // the same for the first run of each tick
	missing, repeated int
}

func (t *runTally) summary() runSummary {
	t.mu.Lock()
	defer t.mu.Unlock()
	return runSummary{longest: t.longest, delays: slices.Clone(t.delays),
		missing: t.expected - len(t.ran), repeated: t.runs - len(t.ran)}
}

// check returns an error unless each tick has started once.
func (s runSummary) check() error {
	if s.missing > 0 {
		return fmt.Errorf("%w: use a quieter machine, or a longer -for", errNotStarted)
	}
	return checkRepeats(s.repeated)
}
