package oracle

import (
	"fmt"
	"path"
	"reflect"
	"runtime"
)

// An allowance is an exception to a rule of the audit. The first one that applies counts.
type allowance struct {
	fault   fault
	applies func(*audit, *tick) bool
	seed    uint64  // of a program that needs it, at least in some runs
	share   float64 // of the seeds at most, if it is a rare race
}

func allow(f fault, applies func(*audit, *tick) bool, seed uint64) *allowance {
	return &allowance{fault: f, applies: applies, seed: seed}
}

func (a *allowance) atMost(share float64) *allowance {
	a.share = share
	return a
}

// String names the allowance by its fault and its function.
func (a *allowance) String() string {
	function := runtime.FuncForPC(reflect.ValueOf(a.applies).Pointer()).Name()
	return fmt.Sprintf("%s: %s", a.fault, path.Base(function))
}

var allowances = []*allowance{
	allow(notRun, hasUsedItsRuns, 4000012),
	allow(notRun, isDroppedByLimit, 4025520),
	allow(notRun, waitedInVain, 4001548),
	allow(notRun, stoppedWhileDraining, 842312020).atMost(0.002),
	allow(notRun, diedInClaim, 4004156).atMost(0.01),
	allow(notRunInGrace, neverStartsLate, 4048554),
	allow(notRunInGrace, followsMiss, 100220),
	allow(notRunInGrace, wasNotListed, 115306),
	allow(notRunInGrace, isLastBeforeStop, 6009134),
	allow(notRunInGrace, changesInGrace, 5005984),
	allow(notRunInGrace, dependsOnStart, 4011646),
	allow(notRunInGrace, isAtStartTime, 1000334),
	allow(notRunInGrace, isHeldUp, 4028628),
	allow(notCaughtUp, precedesMiss, 4019684),
	allow(notRepeated, isCanceled, 4038398),

	allow(silentMiss, hasLimitedRuns, 4000168),
	allow(silentMiss, isOffSchedule, 21),
	allow(silentMiss, hasNoWitness, 4004588),
	allow(silentMiss, isGone, 5005984),
	allow(silentMiss, awaitedItsStart, 4002984),
	allow(silentMiss, awaitsCatchUp, 112302),
	allow(silentMiss, missIsRecent, 6000421),
	allow(silentLoss, isGoneAfterLoss, 66),
	allow(silentLoss, diedWithoutWitness, 4006630),
	allow(silentLoss, isLeftToNobody, 4019004),
	allow(silentLoss, diedWithLimitedRuns, 4012812).atMost(0.002),

	allow(runsLate, waited, 4001168),
	allow(runsLate, waitedForDeadClaim, 4198286).atMost(0.01),
	allow(runsLate, startsInGrace, 4001066),
	allow(runsLate, isCaughtUp, 4015406),
	allow(wrongTime, countsFromItsStart, 4001748),

	allow(reportedUndue, wasAway, 1000141),
	allow(reportedUndue, isMovedByRestart, 1000142),
	allow(falseLoss, diedInClaim, 4001168),
	allow(wrongHistory, diedInClaim, 4001168),
	allow(wrongHistory, isSkippedByListener, 11),
}
