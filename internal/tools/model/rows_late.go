package model

import (
	"github.com/quorumlock/quorumlock/internal/tools/model/late"
	"github.com/quorumlock/quorumlock/internal/tools/model/search"
)

// What can be told wrongly of a tick.
const (
	lostDuringRun  = "told as lost while it runs"
	lostThoughDone = "told as lost although its run ended well"
	missedThoughIt = "told as missed although it ran"
	runsThoughTold = "the tick runs although it was told"
	toldTwice      = "the tick is told twice"
	lateRunsTwice  = "the tick runs twice"
)

func lateRow(name, finding string, c late.Config, w Want) Row {
	return Row{
		Name: "late/" + name, Finding: finding, Want: w,
		rules: c.Rules, sound: late.Sound(),
		check: func(limit int) search.Report { return late.Check(c, limit) },
	}
}

func lateWithout(c late.Config, change func(*late.Rules)) late.Config {
	change(&c.Rules)
	return c
}

// lateRows are the rules of late claims, see ADR 0022.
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
	patient := late.Config{Rules: late.Sound(), Attempts: "ABC", Patient: "C"}
	again := two
	again.Attempts, again.Whole = "AAB", true
	three := late.Config{Rules: late.Sound(), Attempts: "ABC", Crashes: 1, CatchUp: true}

	return []Row{
		lateRow("two replicas", "", two, holds(17_314)),
		lateRow("two replicas/starts after a later claim", "",
			lateWithout(two, func(r *late.Rules) { r.StartInOrder = false }), breaks(lostDuringRun, 7_828)),
		lateRow("two replicas/no look at the run lock", "",
			lateWithout(two, func(r *late.Rules) { r.Look = false }), breaks(lostDuringRun, 6_344)),
		lateRow("two replicas/looks before the claim", "",
			lateWithout(two, func(r *late.Rules) { r.ClaimThenLook = false }), breaks(lostDuringRun, 7_507)),
		lateRow("two replicas/run lock freed before the note", "",
			lateWithout(two, func(r *late.Rules) { r.NoteThenFree = false }), breaks(lostThoughDone, 7_626)),
		lateRow("two replicas run it late", "", runs, holds(29_970)),
		lateRow("three replicas run it late", "", three, holds(650_309)),

		lateRow("restart", "", restart, holds(206_622)),
		lateRow("restart/forgotten marks", "",
			lateWithout(restart, func(r *late.Rules) { r.Memory = false }), breaks(lateRunsTwice, 117_226)),
		lateRow("clock behind, restart", "", behind, holds(213_901)),
		lateRow("clock behind, restart/votes before the instant", "",
			lateWithout(behind, func(r *late.Rules) { r.NotBeforeInstant = false }), breaks(lateRunsTwice, 280_720)),
		lateRow("record expires", "", expires, holds(17_314)),
		lateRow("record expires/while it is needed", "",
			lateWithout(expires, func(r *late.Rules) { r.LongRecords = false }), breaks(toldTwice, 7_062)),

		lateRow("old beside new", "", old, holds(5_601)),
		lateRow("old beside new/ticks without an end are lost", "",
			lateWithout(old, func(r *late.Rules) { r.OnlyNoted = false }), breaks(lostThoughDone, 4_918)),
		lateRow("longer Grace", "", patient, holds(76_526)),
		lateRow("longer Grace/taken although lost", "",
			lateWithout(patient, func(r *late.Rules) { r.CommitSeesEnd = false }), breaks(runsThoughTold, 57_587)),

		lateRow("two attempts", "", again, holds(119_688)),
		lateRow("two attempts/lost is written over marks", "",
			lateWithout(again, func(r *late.Rules) { r.OwnField = false }), breaks(missedThoughIt, 64_787)),
		lateRow("two attempts/one node is enough", "",
			lateWithout(again, func(r *late.Rules) { r.PerOwner = false }), stuck(117_234, 142, 0)),
		lateRow("two attempts/lost and then missed", "",
			lateWithout(again, func(r *late.Rules) { r.StaysLost = false }), stuck(118_575, 2, 0)),
		lateRow("two attempts/own attempts count", "",
			lateWithout(again, func(r *late.Rules) { r.OwnAttempts = false }), stuck(100_922, 112, 0)),
	}
}
