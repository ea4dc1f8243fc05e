package schedule

import (
	"testing"
	"time"
)

// startRunWithout starts a run whose tick record is on all nodes except the given one.
func (f *attemptFixture) startRunWithout(node int) *attempt {
	f.join(1, everyMinute())
	f.untilMinute(0.9)
	f.nodes.Node(node).Cut()
	a := f.next(1, time.Minute)
	time.Sleep(5 * second)
	f.nodes.Node(node).Heal()
	return a
}

// replaceAll crashes all replicas, restarts the nodes and starts a new replica. Only the last node
// keeps its data.
func (f *attemptFixture) replaceAll() {
	for _, r := range f.all {
		r.crash()
	}
	f.powerCut(second, 2)
	f.join(1, everyMinute())
	f.wantNoAttempt()
}

func TestResultMissedByOneNodeSurvivesDataLoss(t *testing.T) {
	withAttemptFixture(t, func(f *attemptFixture) {
		a := f.startRunWithout(0)
		f.nodes.Node(2).Stop()
		a.returns <- nil
		time.Sleep(90 * second) // longer than the result write is retried
		f.nodes.Node(2).Start()
		time.Sleep(5 * time.Minute)
		f.replaceAll()
		f.wantReports()
	})
}

func TestLongRunThatAPowerCutEndsIsLost(t *testing.T) {
	t.Parallel()
	for name, away := range map[string]int{"tick record survives": 0, "only skipped ticks survive": 2} {
		t.Run(name, func(t *testing.T) {
			withAttemptFixture(t, func(f *attemptFixture) {
				f.startRunWithout(away)
				time.Sleep(5*time.Minute + 10*second)
				f.replaceAll()
				f.wantReports("1+0 lost")
			})
		})
	}
}

// Later ticks run, but no replica can close the first tick: one node lost its data and another is
// down.
func TestOpenTickIsReportedAfterPowerCut(t *testing.T) {
	withAttemptFixture(t, func(f *attemptFixture) {
		a := f.startRunWithout(0)
		a.on.crash()
		f.nodes.Node(0).Stop()
		f.nodes.Node(1).Stop()
		f.nodes.Node(1).StartEmpty()
		time.Sleep(30 * second)
		f.join(1, everyMinute())
		time.Sleep(6 * time.Minute)
		f.wantReports()
		f.powerCut(second, 2)
		f.wantNoAttempt()
		f.wantReports("1+0 lost")
	})
}

// The run of a later tick suggests that the first tick was handled, but the replica knows better.
func TestTickThatWaitsForCatchUpIsReportedAfterPowerCut(t *testing.T) {
	withFleet(t, func(f *fleet) {
		catchUp := WithCatchUp(3, time.Hour)
		old := f.deploy("old", everyMinute(), 0, catchUp)
		f.sleepUntil(50 * second)
		old.stop()
		f.sleepUntil(4*time.Minute - second/10)
		f.deploy("new", everyMinute(), time.Hour, catchUp)
		f.sleepUntil(4*time.Minute + 30*second)
		f.powerCut(second, 2)
		f.sleepUntil(4*time.Minute + 59*second)
		f.wantRunsAfter(0, 4*time.Minute)
		f.wantReports("3+2 lost")
	})
}
