// Package seeded supports tests whose scenarios come from a seed. It reads their settings from the
// environment, and saves the trace of a simulation that fails.
//
// A seed fixes a scenario, but not its history, so a failure may not occur again. In a synctest
// bubble, the Go runtime fires the timers of one moment in random order. It also chooses at random
// among the ready cases of a select, shuffles maps, and preempts goroutines by real time. A test
// cannot seed any of that, and one swap changes which message gets which delay from then on.
package seeded

import (
	"os"
	"strconv"
	"testing"
)

// Range returns the seeds that a simulation runs: by default, the usual count from seed 1 on.
// QUORUMLOCK_SEED sets the first seed, and QUORUMLOCK_SEEDS the count. If only QUORUMLOCK_SEED is
// set, only that seed runs.
func Range(tb testing.TB, usual uint64) (first, count uint64) {
	tb.Helper()
	if os.Getenv("QUORUMLOCK_SEED") != "" {
		usual = 1
	}
	return Number(tb, "QUORUMLOCK_SEED", 1), Number(tb, "QUORUMLOCK_SEEDS", usual)
}

// Number returns the value of an environment variable as a number, or fallback if the variable is
// not set. Any other text fails the test.
func Number(tb testing.TB, name string, fallback uint64) uint64 {
	tb.Helper()
	text := os.Getenv(name)
	if text == "" {
		return fallback
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		tb.Fatalf("%s: %v", name, err)
	}
	return n
}
