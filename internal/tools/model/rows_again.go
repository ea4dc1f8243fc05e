package model

import "github.com/quorumlock/quorumlock/internal/tools/model/late"

// What can go wrong with a tick that is run again.
const (
	twoRunsAtOnce = "a run begins while another has the run lock"
	runAfterEnd   = "a run begins although an end is on record"
	runOutOfOrder = "a later run has no larger number or token"
	runUsedUp     = "a run is used up while a runner is at work"
)

// againRows are the rules of further attempts, see ADR 0023.
func againRows() []Row {
	two := late.Config{Rules: late.Sound(), Attempts: "AB", Runs: 2, CatchUp: true, Crashes: 1, Freezes: 1}
	restart, old, expires := two, two, two
	restart.Restarts, old.Old, expires.Expires = 1, "A", true
	three := late.Config{Rules: late.Sound(), Attempts: "ABC", Runs: 3, Freezes: 2}
	twice, patient := three, three
	twice.Attempts = "ABB"
	patient.Patient, patient.Freezes = "C", 1
	both := patient
	both.Restarts, both.Whole = 1, true
	return []Row{
		lateRow("again, two replicas", "", two, holds(69_414)),
		lateRow("again, two replicas/starts after a later claim", "L1",
			lateWithout(two, func(r *late.Rules) { r.StartInOrder = false }), breaks(runUsedUp, 11_570)),
		lateRow("again, two replicas/looks before the claim", "L2",
			lateWithout(two, func(r *late.Rules) { r.ClaimThenLook = false }), breaks(runUsedUp, 9_984)),
		lateRow("again, two replicas/no look at the run lock", "L3",
			lateWithout(two, func(r *late.Rules) { r.Look = false }), breaks(runUsedUp, 8_351)),
		lateRow("again, two replicas/run lock freed before the note", "L4",
			lateWithout(two, func(r *late.Rules) { r.NoteThenFree = false }), breaks(runAfterEnd, 23_023)),
		lateRow("again, two replicas/commit after an end", "L5",
			lateWithout(two, func(r *late.Rules) { r.NotAfterEnd = false }), breaks(runAfterEnd, 47_396)),
		lateRow("again, two replicas/starts without the run lock", "L8",
			lateWithout(two, func(r *late.Rules) { r.StartWithLock = false }), breaks(twoRunsAtOnce, 20_138)),

		lateRow("again, restart", "", restart, holds(448_770)),
		lateRow("again, restart/commit on nodes that forgot", "L6",
			lateWithout(restart, func(r *late.Rules) { r.OnlyRemembering = false }), breaks(runAfterEnd, 365_235)),
		lateRow("again, restart/late answers count", "L7",
			lateWithout(restart, func(r *late.Rules) { r.ConfirmedInTime = false }), breaks(runAfterEnd, 248_722)),
		lateRow("again, restart/forgotten marks", "L10",
			lateWithout(restart, func(r *late.Rules) { r.Memory = false }), breaks(runOutOfOrder, 148_831)),

		lateRow("again, old beside new", "", old, holds(7_327)),
		lateRow("again, old beside new/its ticks are repeated", "L9",
			lateWithout(old, func(r *late.Rules) { r.OnlyNoted = false }), breaks(runAfterEnd, 8_184)),

		lateRow("again, record expires", "", expires, holds(69_414)),
		lateRow("again, record expires/while it is needed", "L11",
			lateWithout(expires, func(r *late.Rules) { r.LongRecords = false }), breaks(runOutOfOrder, 63_015)),

		lateRow("again, three runs", "", three, holds(1_358_834)),
		lateRow("again, three runs/not counted", "",
			lateWithout(three, func(r *late.Rules) { r.CountOn = false }), breaks(runOutOfOrder, 243_532)),
		lateRow("again, three runs/written over marks", "L13",
			lateWithout(three, func(r *late.Rules) { r.OwnField = false }), breaks(missedThoughIt, 160_906)),

		lateRow("again, one replica claims twice", "", twice, holds(147_013)),

		lateRow("again, longer Grace", "", patient, holds(397_790)),
		lateRow("again, longer Grace/first run after the second", "L13",
			lateWithout(patient, func(r *late.Rules) { r.CommitSeesEnd = false }), breaks(runOutOfOrder, 221_278)),

		lateRow("again, longer Grace, restart", "", both, holds(2_339_016)),
	}
}
