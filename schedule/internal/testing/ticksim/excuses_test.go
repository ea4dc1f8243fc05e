package ticksim

// An excuse is a reason for which a checker accepts a tick that did not run, a missing report, or
// another deviation. shares_test.go bounds how often each is used, and demands a use of each.
type excuse struct{ what string }

var allExcuses []*excuse

func newExcuse(what string) *excuse {
	e := &excuse{what}
	allExcuses = append(allExcuses, e)
	return e
}

// Why a tick did not run, or started late.
var (
	winnerFailed     = newExcuse("not run: the winner failed after its commit")
	nodesUnreachable = newExcuse("not run: no replica reached the nodes")
	partialCommit    = newExcuse("not run: a partial commit, and nodes failing")
	pauseUnrecorded  = newExcuse("not run: paused, but no majority recorded that")
	noHealthyReplica = newExcuse("not run: no replica was healthy until Grace ended")
	metRequest       = newExcuse(
		"not run: due during a manual run or a rerun, and then beyond catch-up")
	restartWhileWaiting  = newExcuse("not run: most nodes restarted while the tick may have waited")
	metRun               = newExcuse("skipped: a run was in progress")
	metFaultyRun         = newExcuse("skipped: run lock of a faulty replica's run")
	metRequestLock       = newExcuse("skipped: run lock of a request whose run had not started")
	waitedForStrayLock   = newExcuse("late: it waited for the run lock of a faulty replica")
	replacedWhileWaiting = newExcuse("skipped: it waited for a run until the next tick was due")
)

// The only excuses of TestProgress; see progressShares.
var (
	stoppedInTask   = newExcuse("not done: gocron's Shutdown canceled the running task")
	stoppedInCommit = newExcuse("not run: gocron's Shutdown fell into a Locker's commit")
	stoppedInMark   = newExcuse("not run, with a warning: gocron's Shutdown fell into a leader's mark")

	metStartRun = newExcuse("skipped: a run at the start was in progress")

	undecidedForASecond = newExcuse("not run: undecided for its one second, beside a failing node")

	allStopped = newExcuse("not run: each Locker that had the tick was stopped")
	halfCommit = newExcuse("not run: a node failed during the commit of a replica that was stopped")

	twoHalfCommits = newExcuse("not run: two replicas each left a commit, and a node failed twice")
)

// Why a run under Locker.NewScheduler is missing, or overlaps another.
var (
	startMetRun   = newExcuse("no run at the start: the run lock was held")
	startFailed   = newExcuse("no run at the start: the replica failed or was cut off")
	outlastedLock = newExcuse("overlap: a Locker's task went on without its lock")
)

// Why a report is missing, late or wrong.
var (
	noResultPromised = newExcuse("unreported: a run that promised no result")
	neverStarted     = newExcuse("unreported: a run that promised no result, and never started")
	possiblyPaused   = newExcuse("unreported: the outcome of Pause or Resume was not known")
	jobGone          = newExcuse("unreported: no replica had the job with this schedule for long enough")
	rowLostTime      = newExcuse("unreported: its row lost the time before a report was due")
	rowUnknown       = newExcuse(
		"unreported: no replica knew the row in time, and Since does not cover it")
	versionUnread    = newExcuse("unreported: no replica ever read a version of the row with that time")
	rowBecameInvalid = newExcuse("unreported: its row became invalid before the report")
	spreadCameBack   = newExcuse(
		"unreported: its row lost its spread before the tick, and got it back afterwards")
	allDataGone         = newExcuse("unreported: all nodes lost their data before the report")
	reporterGone        = newExcuse("unreported: the replica that committed the report was gone")
	restartBeforeReport = newExcuse("unreported: most nodes restarted before the report")
	scheduleNotStored   = newExcuse("unreported: due before the nodes had stored this schedule")
	lateAfterRestart    = newExcuse("late: most nodes restarted before the deadline")
	lateAfterNextRun    = newExcuse("late: the lock of the replica's next run hid a lost run")
	wrongReport         = newExcuse("reported twice, or despite a run, after most nodes restarted")
	reportedByBoth      = newExcuse("reported twice: while its replica was cut off, and at its Shutdown")
	rowGotTimeBack      = newExcuse("a row got its time back, without Since or unseen by the replica")
)

// Why an action of an operator had another effect than usual.
var (
	cancelLate        = newExcuse("Cancel was late, broken connections may have failed a poll")
	cancelMissed      = newExcuse("Cancel missed a run of a fast clock, whose record a node lost")
	cancelHitLaterRun = newExcuse("a failed Cancel arrived late, and ended a run of a slow clock")
	oldStatus         = newExcuse("a history showed the status from before a rerun, after a restart")
	rerunOmitted      = newExcuse("a history omitted a rerun that never started")
	pauseReplaced     = newExcuse("a paused tick ran or was reported after a later pause")
	pauseLost         = newExcuse("a pause was outdated: nodes lost data while no replica was up")
	rerunOfSuccess    = newExcuse("rerun after a success whose result was lost in a restart")
	requestLost       = newExcuse("a request was committed, but its replica failed before the run")
	requestCutOff     = newExcuse("a request was committed, but its replica missed a node's reply")
)
