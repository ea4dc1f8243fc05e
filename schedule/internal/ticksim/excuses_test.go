package ticksim

// An excuse is a reason for which a checker accepts a tick that did not run, a missing report, or
// another deviation. shares_test.go bounds how often each is used.
type excuse struct {
	what  string
	cites string // the words of docs/guarantees.md that allow it
}

var allExcuses []*excuse

func newExcuse(what, cites string) *excuse {
	e := &excuse{what, cites}
	allExcuses = append(allExcuses, e)
	return e
}

// Why a tick did not run, or started late.
var (
	winnerFailed = newExcuse("not run: the winner failed after its commit",
		"The replica that took the tick crashed or stalled.")
	nodesUnreachable = newExcuse("not run: no replica reached the nodes",
		"Nodes that may have a record of the tick did not answer within Grace.")
	partialCommit = newExcuse("not run: a partial commit, and nodes failing",
		"Nodes that may have a record of the tick did not answer within Grace.")
	pauseUnrecorded = newExcuse("not run: paused, but no majority recorded that",
		"No tick starts that is due between `Pause` and `Resume`.")
	noHealthyReplica = newExcuse("not run: no replica was healthy until Grace ended",
		"All replicas were down or frozen until Grace ended.")
	metRequest = newExcuse("not run: due during a manual run or a rerun, and then beyond catch-up",
		"Under `OverlapSkip`, a run was still in progress.")
	restartWhileWaiting = newExcuse("not run: most nodes restarted while the tick may have waited",
		"Most nodes restarted after the tick was due")
	metRun = newExcuse("skipped: a run was in progress",
		"Under `OverlapSkip`, a run was still in progress.")
	metFaultyRun = newExcuse("skipped: run lock of a faulty replica's run",
		"A crashed run counts until its lock expires.")
	metRequestLock = newExcuse("skipped: run lock of a request whose run had not started",
		"A crashed run counts until its lock expires.")
	waitedForStrayLock = newExcuse("late: it waited for the run lock of a faulty replica",
		"a replica that fails while it takes a tick can delay that tick until its lock expires")
	replacedWhileWaiting = newExcuse("skipped: it waited for a run until the next tick was due",
		"Under `OverlapWait`, the next tick became due first")
)

// Why a report is missing, late or wrong.
var (
	noResultPromised = newExcuse("unreported: a run that promised no result",
		"The replica crashed during a run that has `WithHistory(0)`, or `OverlapAllow`")
	neverStarted = newExcuse("unreported: a run that promised no result, and never started",
		"or just before such a run")
	possiblyPaused = newExcuse("unreported: the outcome of Pause or Resume was not known",
		"An error that says \"outcome unknown\" promises nothing.")
	jobGone = newExcuse("unreported: no replica had the job with this schedule for long enough",
		"No replica has the job any more.")
	rowLostTime = newExcuse("unreported: its row lost the time before a report was due",
		"The row was deleted, or got a schedule that lacks the tick, before the tick started.")
	rowUnknown = newExcuse("unreported: no replica knew the row in time, and Since does not cover it",
		"No replica knew the row's times when the tick was due")
	allDataGone = newExcuse("unreported: all nodes lost their data before the report",
		"All nodes lost their data, and no replica is left that failed to decide the tick.")
	reporterGone = newExcuse("unreported: the replica that committed the report was gone",
		"The reporting replica crashes after it began to record the report")
	restartBeforeReport = newExcuse("unreported: most nodes restarted before the report",
		"All nodes lost their data, and no replica is left that failed to decide the tick.")
	scheduleNotStored = newExcuse("unreported: due before the nodes had stored this schedule",
		"The nodes did not have the job's schedule yet, and no replica from that time is left.")
	lateAfterRestart = newExcuse("late: most nodes restarted before the deadline",
		"A replica that starts afterwards assumes that such a tick was already handled")
	wrongReport = newExcuse("reported twice, or despite a run, after most nodes restarted",
		"A tick can be reported twice if most nodes lose their data between the reports.")
	rowGotTimeBack = newExcuse("a row got its time back, without Since or unseen by the replica",
		"Suppose that a customer moves a report")
)

// Why an action of an operator had another effect than usual.
var (
	cancelLate = newExcuse("Cancel was late, broken connections may have failed a poll",
		"Without permission for Pub/Sub, replicas take up to 10 s to see a request, a `Cancel`")
	cancelMissed = newExcuse("Cancel missed a run of a fast clock, whose record a node lost",
		"`Cancel` can miss a run whose record no answering node has kept")
	cancelHitLaterRun = newExcuse("a failed Cancel arrived late, and ended a run of a slow clock",
		"An error that says \"outcome unknown\" promises nothing.")
	oldStatus = newExcuse("a history showed the status from before a rerun, after a restart",
		"After a loss of data, the history can show a tick's old result")
	rerunOmitted = newExcuse("a history omitted a rerun that never started",
		"The history can omit a rerun that never started.")
	pauseReplaced = newExcuse("a paused tick ran or was reported after a later pause",
		"The nodes remember only a job's last pause.")
	pauseLost = newExcuse("a pause was outdated: nodes lost data while no replica was up",
		"if the nodes lose their data and no replica that has read it is running")
	rerunOfSuccess = newExcuse("rerun after a success whose result was lost in a restart",
		"a second `Rerun` runs it again.")
	requestLost = newExcuse("a request was committed, but its replica failed before the run",
		"A replica can crash after a request has succeeded and before the run starts.")
	requestCutOff = newExcuse("a request was committed, but its replica missed a node's reply",
		"if its replica is cut off between taking and starting it")
)
