package recovery

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// What the nodes' records say about a tick.
const (
	closed   = ledger.LateClosed    // it ran, or was skipped or reported, with any offset
	notRun   = ledger.LateMissed    // no replica can have run it
	started  = ledger.LateLost      // a replica may have started it, and it has no result
	dataLost = ledger.LateForgotten // most nodes have restarted or lost their data since it was due
	unread   = ledger.LateUndecided // the answer depends on nodes that were not read
)

// inGrace is a value of facts.overdue.
const inGrace = -time.Second

// The options of a job.
var (
	defaults      = policy{}
	catchUp2In1h  = policy{catchUp: CatchUp{Last: 2, Within: time.Hour}}
	threeAttempts = policy{attempts: 3}
	repeats       = policy{attempts: 5, catchUp: CatchUp{Last: 1, Within: time.Hour, AfterLoss: true}}
	overlapWait   = policy{waitForRun: true}
)

// decisions says what happens to any past tick. Find the group for its records; if several rows of
// the group apply, the first decides. Unless a row says otherwise, Grace has ended.
//
// Only the three actions that report a tick reach Observer.Missed. TestDelayRuns says when a
// chosen run starts. With WithCatchUpAfterRestart, a node that has restarted with its data counts
// as if it had not, so the records say notRun or started instead of dataLost.
var decisions = []struct {
	tick   string
	policy policy
	facts  facts
	want   action
}{
	{"ran, failed, or was skipped or reported", catchUp2In1h, facts{records: closed}, ignore},

	// No replica ran the tick.
	{"was seen closed by this replica earlier", catchUp2In1h,
		facts{records: notRun, skimmed: true}, ignore},
	{"was removed by an edit, and due during a pause", catchUp2In1h,
		facts{records: notRun, removed: true, paused: true}, closePaused},
	{"was removed by an edit, and may have been due during a pause", catchUp2In1h,
		facts{records: notRun, removed: true, paused: true, unproven: true}, ignore},
	{"was removed by an edit, and is within Grace", catchUp2In1h,
		facts{records: notRun, removed: true, overdue: inGrace}, awaitStart},
	{"was removed by an edit, and may never have been due", catchUp2In1h,
		facts{records: notRun, removed: true, unproven: true}, warnRemoved},
	{"was removed by an edit after it was due", catchUp2In1h,
		facts{records: notRun, removed: true, leftRow: true}, reportRemoved},
	{"is no longer a time of its row", catchUp2In1h, facts{records: notRun, leftRow: true}, ignore},
	{"has moved, because WithSpread has changed", catchUp2In1h,
		facts{records: notRun, newOffset: true}, ignore},
	{"met a run, but during a pause", overlapWait,
		facts{records: notRun, metRun: true, paused: true}, closePaused},
	{"met a run, but a replica began to report it", overlapWait,
		facts{records: notRun, metRun: true, reportBegun: true}, reportMissed},
	{"met a run, and the next tick is due", overlapWait,
		facts{records: notRun, metRun: true, replaced: true}, closeSkipped},
	{"met a run, however long ago", overlapWait,
		facts{records: notRun, metRun: true, overdue: 24 * time.Hour}, startWaiting},
	{"met a run, within Grace", overlapWait,
		facts{records: notRun, metRun: true, overdue: inGrace}, startWaiting},
	{"would be within Grace under the former schedule, but was paused", defaults,
		facts{records: notRun, carried: true, paused: true}, closePaused},
	{"would be within Grace under the former schedule, but was dropped", defaults,
		facts{records: notRun, carried: true, dropped: true}, reportMissed},
	{"would be within Grace under the former schedule, but a replica began to report it", defaults,
		facts{records: notRun, carried: true, reportBegun: true}, reportMissed},
	{"would be within Grace under the former schedule, as with a wider spread", defaults,
		facts{records: notRun, carried: true}, startCarried},
	{"is within a long Grace, but 30 s old and from before a restart", catchUp2In1h,
		facts{records: notRun, overdue: inGrace, restarted: true, age: 30 * time.Second}, startCatchUp},
	{"is within Grace", catchUp2In1h, facts{records: notRun, overdue: inGrace}, awaitStart},
	{"was due during a pause", catchUp2In1h, facts{records: notRun, paused: true}, closePaused},
	{"has no catch-up", defaults, facts{records: notRun}, reportMissed},
	{"has no catch-up, and met no run", overlapWait, facts{records: notRun}, reportMissed},
	{"is the third newest missed tick", catchUp2In1h,
		facts{records: notRun, newerMissed: 2}, reportMissed},
	{"is older than the catch-up window", catchUp2In1h,
		facts{records: notRun, age: 61 * time.Minute}, reportMissed},
	{"was dropped by an operator", catchUp2In1h, facts{records: notRun, dropped: true}, reportMissed},
	{"is recorded as missed on a minority", catchUp2In1h,
		facts{records: notRun, reportBegun: true}, reportMissed},
	{"is older than a tick that is to be reported", catchUp2In1h,
		facts{records: notRun, newerMissed: 1, newerReport: true}, reportMissed},
	{"is about to leave the history", catchUp2In1h,
		facts{records: notRun, newerRecords: 69}, reportMissed},
	{"is within all limits of its catch-up", catchUp2In1h,
		facts{records: notRun, newerMissed: 1, age: time.Hour, newerRecords: 68}, startCatchUp},

	// A replica may have started the tick, and there is no result. Catch-up never applies.
	{"is within Grace, and not committed on a majority", defaults,
		facts{records: started, overdue: inGrace}, awaitStart},
	{"holds its run lock", defaults,
		facts{records: started, running: true, stoppedFor: time.Hour}, keepOpen},
	{"has lacked its run lock for less than 15 s", defaults,
		facts{records: started, stoppedFor: 14 * time.Second}, keepOpen},
	{"has lacked its run lock for 15 s", catchUp2In1h,
		facts{records: started, stoppedFor: 15 * time.Second}, reportLost},
	{"was committed and interrupted, even within Grace", defaults,
		facts{records: started, overdue: inGrace, taken: true, stoppedFor: time.Minute}, reportLost},
	{"was seen closed, and its rerun was interrupted", defaults,
		facts{records: started, skimmed: true, stoppedFor: time.Minute}, reportLost},

	// The same, with WithAttempts. A tick that gets no further attempt follows the rows above.
	{"was interrupted in its last attempt", threeAttempts,
		facts{records: started, nextAttempt: 4, stoppedFor: time.Minute}, reportLost},
	{"was interrupted, and is a manual run or a rerun", threeAttempts,
		facts{records: started, nextAttempt: 0, stoppedFor: time.Minute}, reportLost},
	{"was interrupted and canceled", threeAttempts,
		facts{records: started, nextAttempt: 2, canceled: true, stoppedFor: time.Minute}, reportLost},
	{"was interrupted, and its one-time row has moved", policy{attempts: 3, oneTime: true},
		facts{records: started, nextAttempt: 2, leftRow: true, stoppedFor: time.Minute}, reportLost},
	{"has attempts left, but too few nodes with its data answer", threeAttempts,
		facts{records: started, nextAttempt: 2, fewNodes: true, stoppedFor: time.Minute}, keepOpen},
	{"has attempts left, and holds its run lock", threeAttempts,
		facts{records: started, nextAttempt: 2, running: true, stoppedFor: time.Hour}, awaitAttempt},
	{"was interrupted less than 5 s ago", threeAttempts,
		facts{records: started, nextAttempt: 2, stoppedFor: 4 * time.Second}, awaitAttempt},
	{"was interrupted less than 8 s ago, and another replica is younger", threeAttempts,
		facts{records: started, nextAttempt: 2, newerReplica: true, stoppedFor: 7 * time.Second},
		awaitAttempt},
	{"was interrupted on this replica again, less than 6 s ago", threeAttempts,
		facts{records: started, nextAttempt: 3, stuckHere: true, stoppedFor: 5 * time.Second},
		awaitAttempt},
	{"was interrupted on a younger replica again, 5 s ago", threeAttempts,
		facts{records: started, nextAttempt: 3, newerReplica: true, stuckElsewhere: true,
			stoppedFor: 5 * time.Second}, startAttempt},
	{"was interrupted 5 s ago", threeAttempts,
		facts{records: started, nextAttempt: 3, stoppedFor: 5 * time.Second}, startAttempt},
	{"was interrupted, and its recurring row has new times", threeAttempts,
		facts{records: started, nextAttempt: 2, leftRow: true, stoppedFor: time.Minute}, startAttempt},

	// Most nodes have lost their data for the tick. It runs only with RepeatUnfinished.
	{"was seen closed before the loss", defaults,
		facts{records: dataLost, skimmed: true, lacksResult: true}, ignore},
	{"is within a long Grace, but 30 s old and known not to have finished", defaults,
		facts{records: dataLost, overdue: inGrace, restarted: true, age: 30 * time.Second, owed: true},
		reportLost},
	{"is within Grace, after a loss", defaults,
		facts{records: dataLost, overdue: inGrace, restarted: true, age: time.Minute}, awaitStart},
	{"was due during a pause, before a loss", defaults,
		facts{records: dataLost, paused: true, owed: true}, ignore},
	{"may still hold its run lock", defaults,
		facts{records: dataLost, lacksResult: true, running: true}, keepOpen},
	{"was removed by an edit, and may not have finished", defaults,
		facts{records: dataLost, removed: true, unproven: true, owed: true}, warnRemoved},
	{"may be repeated, but was canceled", repeats,
		facts{records: dataLost, owed: true, mayRepeat: true, canceled: true}, reportLost},
	{"may be repeated, but is not the newest missed tick", repeats,
		facts{records: dataLost, owed: true, mayRepeat: true, newerMissed: 1}, reportLost},
	{"may be repeated, but is too old", repeats,
		facts{records: dataLost, owed: true, mayRepeat: true, age: 61 * time.Minute}, reportLost},
	{"may be repeated, and may not have finished", repeats,
		facts{records: dataLost, owed: true, mayRepeat: true}, startCatchUp},
	{"was waiting, undecided or interrupted, or its row came after it", catchUp2In1h,
		facts{records: dataLost, owed: true}, reportLost},
	{"lacks its result on a node, and this replica saw it open", defaults,
		facts{records: dataLost, lacksResult: true, staleRecord: true, wasOpen: true}, reportLost},
	{"lacks its result on a node, but later runs show that it was over", defaults,
		facts{records: dataLost, lacksResult: true, staleRecord: true}, ignore},
	{"lacks its result on a node that kept its data", threeAttempts,
		facts{records: dataLost, lacksResult: true}, reportLost},
	{"lacks its result on a node, while this replica is still claiming it", defaults,
		facts{records: dataLost, lacksResult: true, claiming: true}, reportLost},
	{"lacks its result on a node, while it waits in this replica's queue", defaults,
		facts{records: dataLost, lacksResult: true, queued: true}, reportLost},
	{"left no sign, but this replica is still claiming it", defaults,
		facts{records: dataLost, claiming: true}, awaitStart},
	{"left no sign, but still waits in this replica's queue", defaults,
		facts{records: dataLost, queued: true}, awaitStart},
	{"left no sign that it did not finish", catchUp2In1h, facts{records: dataLost}, ignore},

	// Too few nodes were read.
	{"depends on joining nodes, 15 s after Grace", defaults,
		facts{records: unread, undecidable: true, overdue: 15 * time.Second}, ignore},
	{"depends on joining nodes", defaults, facts{records: unread, undecidable: true}, keepOpen},
	{"is within Grace, while nodes are down", defaults,
		facts{records: unread, overdue: inGrace}, awaitStart},
	{"depends on nodes that are down", catchUp2In1h,
		facts{records: unread, overdue: time.Hour}, keepOpen},
}

func TestDecide(t *testing.T) {
	t.Parallel()
	for _, row := range decisions {
		if got := decide(row.policy, row.facts); got.action != row.want {
			t.Errorf("a tick that %s: got %q because %s, want %q", row.tick, got.action, got.reason,
				row.want)
		}
	}
}

// The runs of a job start in this order: further attempts, catch-up runs from the oldest, and the
// tick that waits for a run. No obstacle delays a report.
func TestDelayRuns(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		when      string
		policy    policy
		obstacles obstacles
		wait      bool
	}{
		{"the job is paused", threeAttempts, obstacles{paused: true, attemptNext: true}, true},
		{"a run holds the run lock", catchUp2In1h, obstacles{runLock: true}, true},
		{"runs may overlap", policy{allowOverlap: true}, obstacles{runLock: true, runsHere: true}, false},
		{"the previous attempt still runs here", threeAttempts,
			obstacles{attemptNext: true, runsHere: true}, true},
		{"one attempt is ready, and another is not", threeAttempts,
			obstacles{attemptNext: true, attemptLater: true}, false},
		{"a catch-up run would overtake an attempt", threeAttempts, obstacles{attemptLater: true}, true},
		{"a catch-up run would make a due tick skip", catchUp2In1h, obstacles{tickDue: true}, true},
		{"a due tick may overlap", policy{allowOverlap: true}, obstacles{tickDue: true}, false},
		{"a due tick would wait", policy{waitForRun: true}, obstacles{tickDue: true}, false},
		{"an attempt goes before a due tick", threeAttempts,
			obstacles{attemptNext: true, tickDue: true}, false},
		{"there is no obstacle", catchUp2In1h, obstacles{}, false},
	} {
		if got := row.obstacles.delayRuns(row.policy); got != row.wait {
			t.Errorf("%s: got wait %t, want %t", row.when, got, row.wait)
		}
	}
}
