package model

import (
	"github.com/quorumlock/quorumlock/integration/model/late"
	"github.com/quorumlock/quorumlock/integration/model/search"
)

// The violations for a late tick.
const (
	lostDuringRun      = "reported as lost while it runs"
	lostThoughDone     = "reported as lost although its run finished"
	missedThoughRun    = "reported as missed although it ran"
	runsThoughReported = "the tick runs although it was reported"
	reportedTwice      = "the tick is reported twice"
	lateRunsTwice      = "the tick runs twice"
)

func lateRow(name, label string, c late.Config, w Want) Row {
	return Row{
		Name: "late/" + name, Label: label, Want: w,
		rules: c.Rules, sound: late.Sound(),
		check: func(limit int) search.Report { return late.Check(c, limit) },
	}
}

func lateWithout(c late.Config, change func(*late.Rules)) late.Config {
	change(&c.Rules)
	return c
}

// lateRows returns the rows for late claims.
func lateRows() []Row {
	two := late.Config{Rules: late.Sound(), Attempts: "AB", Crashes: 1, Freezes: 1}
	runs := two
	runs.CatchUp = true
	restart := runs
	restart.Restarts = 1
	behind := restart
	behind.Behind = true
	old := two
	old.Old = "A"
	expires := two
	expires.Expires = true
	longGrace := late.Config{Rules: late.Sound(), Attempts: "ABC", LongGrace: "C"}
	twoAttempts := two
	twoAttempts.Attempts, twoAttempts.AllNodes = "AAB", true
	three := late.Config{Rules: late.Sound(), Attempts: "ABC", Crashes: 1, CatchUp: true}

	return []Row{
		lateRow("two replicas", "", two, holds(17_314)),
		lateRow("two replicas/starts after a later claim", "",
			lateWithout(two, func(r *late.Rules) { r.StartInOrder = false }),
			breaks(lostDuringRun, 7_828)),
		lateRow("two replicas/no run lock check", "",
			lateWithout(two, func(r *late.Rules) { r.CheckRunLock = false }),
			breaks(lostDuringRun, 6_344)),
		lateRow("two replicas/checks the run lock before the claim", "",
			lateWithout(two, func(r *late.Rules) { r.CheckAfterClaim = false }),
			breaks(lostDuringRun, 7_507)),
		lateRow("two replicas/run lock released before the result write", "",
			lateWithout(two, func(r *late.Rules) { r.ResultBeforeRelease = false }),
			breaks(lostThoughDone, 7_626)),
		lateRow("two replicas catch up", "", runs, holds(29_970)),
		lateRow("three replicas catch up", "", three, holds(650_309)),

		lateRow("restart", "", restart, holds(206_622)),
		lateRow("restart/restarted nodes count as read", "",
			lateWithout(restart, func(r *late.Rules) { r.DistrustNewDataset = false }),
			breaks(lateRunsTwice, 117_226)),
		lateRow("clock behind, restart", "", behind, holds(213_901)),
		lateRow("clock behind, restart/votes before the scheduled time", "",
			lateWithout(behind, func(r *late.Rules) { r.NotBeforeDue = false }),
			breaks(lateRunsTwice, 280_720)),
		lateRow("record expires", "", expires, holds(17_314)),
		lateRow("record expires/while it is needed", "",
			lateWithout(expires, func(r *late.Rules) { r.LongRecords = false }),
			breaks(reportedTwice, 7_062)),

		lateRow("mixed versions", "", old, holds(5_601)),
		lateRow("mixed versions/ticks without a result count as lost", "",
			lateWithout(old, func(r *late.Rules) { r.SkipOldVersion = false }),
			breaks(lostThoughDone, 4_918)),
		lateRow("longer Grace", "", longGrace, holds(76_526)),
		lateRow("longer Grace/committed although lost", "",
			lateWithout(longGrace, func(r *late.Rules) { r.CommitSeesEnd = false }),
			breaks(runsThoughReported, 57_587)),

		lateRow("two attempts", "", twoAttempts, holds(119_688)),
		lateRow("two attempts/lost overwrites the tick record", "",
			lateWithout(twoAttempts, func(r *late.Rules) { r.OwnField = false }),
			breaks(missedThoughRun, 64_787)),
		lateRow("two attempts/one node is enough", "",
			lateWithout(twoAttempts, func(r *late.Rules) { r.PerOwner = false }),
			stuck(117_234, 142, 0)),
		lateRow("two attempts/lost and then missed", "",
			lateWithout(twoAttempts, func(r *late.Rules) { r.StaysLost = false }),
			stuck(118_575, 2, 0)),
		lateRow("two attempts/own attempts count", "",
			lateWithout(twoAttempts, func(r *late.Rules) { r.OwnAttempts = false }),
			stuck(100_922, 112, 0)),
	}
}

// The violations for a tick that is retried.
const (
	twoRunsAtOnce = "a run starts while another holds the run lock"
	runAfterEnd   = "a run starts although a result is stored"
	runOutOfOrder = "a later run has no larger number or token"
	runUsedUp     = "an attempt is used up while a run is active"
)

// retryRows returns the rows for retrying a tick.
func retryRows() []Row {
	two := late.Config{Rules: late.Sound(), Attempts: "AB", Runs: 2, CatchUp: true, Crashes: 1,
		Freezes: 1}
	restart, old, expires := two, two, two
	restart.Restarts, old.Old, expires.Expires = 1, "A", true
	three := late.Config{Rules: late.Sound(), Attempts: "ABC", Runs: 3, Freezes: 2}
	twice, longGrace := three, three
	twice.Attempts = "ABB"
	longGrace.LongGrace, longGrace.Freezes = "C", 1
	both := longGrace
	both.Restarts, both.AllNodes = 1, true
	return []Row{
		lateRow("retry, two replicas", "", two, holds(69_414)),
		lateRow("retry, two replicas/starts after a later claim", "L1",
			lateWithout(two, func(r *late.Rules) { r.StartInOrder = false }),
			breaks(runUsedUp, 11_570)),
		lateRow("retry, two replicas/checks the run lock before the claim", "L2",
			lateWithout(two, func(r *late.Rules) { r.CheckAfterClaim = false }),
			breaks(runUsedUp, 9_984)),
		lateRow("retry, two replicas/no run lock check", "L3",
			lateWithout(two, func(r *late.Rules) { r.CheckRunLock = false }),
			breaks(runUsedUp, 8_351)),
		lateRow("retry, two replicas/run lock released before the result write", "L4",
			lateWithout(two, func(r *late.Rules) { r.ResultBeforeRelease = false }),
			breaks(runAfterEnd, 23_023)),
		lateRow("retry, two replicas/commit after a result", "L5",
			lateWithout(two, func(r *late.Rules) { r.NotAfterEnd = false }),
			breaks(runAfterEnd, 47_396)),
		lateRow("retry, two replicas/starts without the run lock", "L8",
			lateWithout(two, func(r *late.Rules) { r.StartWithLock = false }),
			breaks(twoRunsAtOnce, 20_138)),

		lateRow("retry, restart", "", restart, holds(448_770)),
		lateRow("retry, restart/commit on nodes that lost the tick", "L6",
			lateWithout(restart, func(r *late.Rules) { r.OnlyIntactNodes = false }),
			breaks(runAfterEnd, 365_235)),
		lateRow("retry, restart/late confirmations count", "L7",
			lateWithout(restart, func(r *late.Rules) { r.ConfirmedInTime = false }),
			breaks(runAfterEnd, 248_722)),
		lateRow("retry, restart/restarted nodes count as read", "L10",
			lateWithout(restart, func(r *late.Rules) { r.DistrustNewDataset = false }),
			breaks(runOutOfOrder, 148_831)),

		lateRow("retry, mixed versions", "", old, holds(7_327)),
		lateRow("retry, mixed versions/the old version's ticks are retried", "L9",
			lateWithout(old, func(r *late.Rules) { r.SkipOldVersion = false }),
			breaks(runAfterEnd, 8_184)),

		lateRow("retry, record expires", "", expires, holds(69_414)),
		lateRow("retry, record expires/while it is needed", "L11",
			lateWithout(expires, func(r *late.Rules) { r.LongRecords = false }),
			breaks(runOutOfOrder, 63_015)),

		lateRow("retry, three runs", "", three, holds(1_358_834)),
		lateRow("retry, three runs/attempts are not counted", "",
			lateWithout(three, func(r *late.Rules) { r.CountAttempts = false }),
			breaks(runOutOfOrder, 243_532)),
		lateRow("retry, three runs/overwrites the tick record", "L13",
			lateWithout(three, func(r *late.Rules) { r.OwnField = false }),
			breaks(missedThoughRun, 160_906)),

		lateRow("retry, one replica claims twice", "", twice, holds(147_013)),

		lateRow("retry, longer Grace", "", longGrace, holds(397_790)),
		lateRow("retry, longer Grace/first run after the second", "L13",
			lateWithout(longGrace, func(r *late.Rules) { r.CommitSeesEnd = false }),
			breaks(runOutOfOrder, 221_278)),

		lateRow("retry, longer Grace, restart", "", both, holds(2_339_016)),
	}
}

// waitRows returns the rows for a tick that waits for a run.
func waitRows() []Row {
	two := late.Config{Rules: late.Sound(), Attempts: "AB", Waits: true, Crashes: 1, Freezes: 1}
	restart := two
	restart.Restarts, restart.AllNodes = 1, true
	again := late.Config{Rules: late.Sound(), Attempts: "AAB", Waits: true, AllNodes: true}
	return []Row{
		lateRow("wait", "", two, holds(117_253)),
		lateRow("wait/commit before the run lock", "L14",
			lateWithout(two, func(r *late.Rules) { r.LockFirst = false }),
			breaks("reported as lost because it had to wait", 13_525)),
		lateRow("wait/starts although the next tick is due", "L15",
			lateWithout(two, func(r *late.Rules) { r.OnlyNewest = false }),
			breaks("the tick starts after the next tick has run", 7_848)),
		lateRow("wait/skipped without a commit", "L16",
			lateWithout(two, func(r *late.Rules) { r.CommitSkip = false }),
			breaks(reportedTwice, 170)),
		lateRow("wait, restart", "", restart, holds(764_779)),
		lateRow("wait, one replica claims twice", "", again, holds(114_666)),
	}
}
