package ticksim

import (
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/schedule"
)

// TestRunAgain is TestNewSchedulerOperator and the first half of TestOperator, with RunAgain in
// place of Rerun. Half of the seeds use Locker.NewScheduler, where the jobs have CatchUpMissed. It
// takes QUORUMLOCK_SEED and QUORUMLOCK_SEEDS.
func TestRunAgain(t *testing.T) {
	t.Parallel()
	first, seeds := seedsOf(t, 4)
	var scenarios []*scenario
	for seed := first; seed < first+seeds; seed++ {
		sc := newDeployScenario(seed, false)
		sc.changing = false
		sc.operated, sc.runsAgain = true, true
		sc.onLocker = seed%4 < 2 // odd and even seeds differ in their jobs
		sc.length = long.Size(30*time.Minute, 12*time.Minute)
		scenarios = append(scenarios, sc)
	}
	got := simulateAll(t, scenarios)
	if seeds >= 4 {
		wantReasons(t, got, ranASuccessAgain, refusedARepeatedCall)
	}
}

// What calls of RunAgain have done.
const (
	ranASuccessAgain     = "RunAgain: ran a tick again that had succeeded"
	refusedARepeatedCall = "RunAgain: refused the repeat of a call that had succeeded"
)

// wantReasons checks that the simulations have counted each reason.
func wantReasons(t *testing.T, got *counts, reasons ...string) {
	t.Helper()
	for _, why := range reasons {
		if got.reasons[why] == 0 && !t.Failed() {
			t.Errorf("no simulation has counted %q", why)
		}
	}
}

// runATickAgain calls RunAgain for one of a job's newest ticks, and often repeats that call later.
// It prefers ticks that have succeeded.
func (o *operator) runATickAgain(j jobConfig) {
	ticks := o.readHistory(j).Ticks
	if o.rand.IntN(3) > 0 {
		ticks = slices.DeleteFunc(ticks, func(r schedule.TickRecord) bool {
			return r.Fate != schedule.FateSucceeded
		})
	}
	if len(ticks) == 0 {
		return
	}
	seen := ticks[o.rand.IntN(min(len(ticks), pick(o.rand, 1, 3, 20)))]
	o.request(j.name, func(o *operator) { o.runAgain(seen) })
	if o.rand.IntN(3) > 0 {
		o.pause(between(o.rand, 0, pick(o.rand, time.Second, time.Minute)))
		o.runAgain(seen)
	}
}

// runAgain calls RunAgain once, and counts what the call has done.
func (o *operator) runAgain(seen schedule.TickRecord) *action {
	a := o.perform(&action{op: opRunAgain, job: seen.Tick.Job, at: seen.Tick.At, seen: seen.Tick})
	c := o.checker
	c.mu.Lock()
	defer c.mu.Unlock()
	followsSuccess := slices.ContainsFunc(c.actions[a.job], func(earlier *action) bool {
		return earlier != a && a.repeats(earlier) && earlier.outcome == succeeded
	})
	switch {
	case followsSuccess && a.outcome == "ErrTickTaken":
		c.counts.reason(refusedARepeatedCall)
	case !followsSuccess && a.outcome == succeeded && seen.Fate == schedule.FateSucceeded:
		c.counts.reason(ranASuccessAgain)
	}
	return a
}

// repeats reports whether two actions on a job are calls of RunAgain that have seen the same run. A
// Tick without a Token names no run.
func (a *action) repeats(other *action) bool {
	return a.seen.Token != 0 && a.seen.Token == other.seen.Token && a.at.Equal(other.at)
}
