package model

import (
	"github.com/quorumlock/quorumlock/internal/tools/model/late"
	"github.com/quorumlock/quorumlock/internal/tools/model/search"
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

// lateRows returns the rows for late claims (ADR 0022).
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
	again := two
	again.Attempts, again.AllNodes = "AAB", true
	three := late.Config{Rules: late.Sound(), Attempts: "ABC", Crashes: 1, CatchUp: true}

	return []Row{
		lateRow("two replicas", "", two, holds(17_314)),
		lateRow("two replicas/starts after a later claim", "",
			lateWithout(two, func(r *late.Rules) { r.StartInOrder = false }), breaks(lostDuringRun, 7_828)),
		lateRow("two replicas/no run lock check", "",
			lateWithout(two, func(r *late.Rules) { r.CheckRunLock = false }), breaks(lostDuringRun, 6_344)),
		lateRow("two replicas/checks the run lock before the claim", "",
			lateWithout(two, func(r *late.Rules) { r.CheckAfterClaim = false }), breaks(lostDuringRun, 7_507)),
		lateRow("two replicas/run lock released before the result write", "",
			lateWithout(two, func(r *late.Rules) { r.ResultBeforeRelease = false }), breaks(lostThoughDone, 7_626)),
		lateRow("two replicas catch up", "", runs, holds(29_970)),
		lateRow("three replicas catch up", "", three, holds(650_309)),

		lateRow("restart", "", restart, holds(206_622)),
		lateRow("restart/restarted nodes count as read", "",
			lateWithout(restart, func(r *late.Rules) { r.DistrustNewDataset = false }), breaks(lateRunsTwice, 117_226)),
		lateRow("clock behind, restart", "", behind, holds(213_901)),
		lateRow("clock behind, restart/votes before the scheduled time", "",
			lateWithout(behind, func(r *late.Rules) { r.NotBeforeDue = false }), breaks(lateRunsTwice, 280_720)),
		lateRow("record expires", "", expires, holds(17_314)),
		lateRow("record expires/while it is needed", "",
			lateWithout(expires, func(r *late.Rules) { r.LongRecords = false }), breaks(reportedTwice, 7_062)),

		lateRow("mixed versions", "", old, holds(5_601)),
		lateRow("mixed versions/ticks without a result count as lost", "",
			lateWithout(old, func(r *late.Rules) { r.SkipOldVersion = false }), breaks(lostThoughDone, 4_918)),
		lateRow("longer Grace", "", longGrace, holds(76_526)),
		lateRow("longer Grace/committed although lost", "",
			lateWithout(longGrace, func(r *late.Rules) { r.CommitSeesEnd = false }), breaks(runsThoughReported, 57_587)),

		lateRow("two attempts", "", again, holds(119_688)),
		lateRow("two attempts/lost overwrites the tick record", "",
			lateWithout(again, func(r *late.Rules) { r.OwnField = false }), breaks(missedThoughRun, 64_787)),
		lateRow("two attempts/one node is enough", "",
			lateWithout(again, func(r *late.Rules) { r.PerOwner = false }), stuck(117_234, 142, 0)),
		lateRow("two attempts/lost and then missed", "",
			lateWithout(again, func(r *late.Rules) { r.StaysLost = false }), stuck(118_575, 2, 0)),
		lateRow("two attempts/own attempts count", "",
			lateWithout(again, func(r *late.Rules) { r.OwnAttempts = false }), stuck(100_922, 112, 0)),
	}
}
