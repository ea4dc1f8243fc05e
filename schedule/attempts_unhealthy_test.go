package schedule

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// Each run kills the replica, which then restarts under its name, and so is the youngest again.
func TestACrashingReplicaLeavesTheThirdAttemptToAnother(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		const youngestRuns = true
		runner := f.runnerAndStandby(youngestRuns, twoPast(), WithAttempts(3))
		for range 2 {
			runner.crash()
			time.Sleep(second)
			runner = f.deploy(runner.name, twoPast(), time.Hour, WithAttempts(3))
			time.Sleep(nextAttemptWithin - second)
		}
		var got []string
		for _, run := range f.record.Runs("") {
			got = append(got, run.Replica)
		}
		if want := []string{"younger", "younger", "older"}; !slices.Equal(got, want) {
			t.Errorf("got attempts on %v, want %v", got, want)
		}
	})
}
