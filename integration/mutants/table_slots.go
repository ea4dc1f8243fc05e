package mutants

// slotMutants break WithConcurrency.
var slotMutants = []Mutant{
	{
		Name:    "slots: the newest tick goes first",
		Rule:    "the oldest scheduled time gets the next slot",
		File:    "schedule/internal/slots/pool.go",
		Old:     "a.request.Place.Compare(b.request.Place)",
		New:     "b.request.Place.Compare(a.request.Place)",
		Package: "./schedule",
		Run:     "^(TestOldestTickGetsTheSlot)$",
	},
	{
		Name:    "slots: an undecided tick keeps its slot",
		Rule:    "a tick that cannot be decided does not hold up other ticks",
		File:    "schedule/internal/claim/slot.go",
		Old:     "!t.InSlot ||",
		New:     "true ||",
		Package: "./schedule",
		Run:     "^(TestUndecidedTickGivesUpItsSlot)$",
	},
	{
		Name:    "slots: a tick from before a restart waits for its Grace",
		Rule:    "a tick that cannot start on time any more is caught up or reported soon",
		File:    "schedule/internal/recovery/decide.go",
		Old:     " && !f.graceIsVoid()",
		New:     "",
		Package: "./schedule/internal/recovery",
		Run:     "^TestDecide$",
	},
	{
		Name:    "slots: a job with attempts commits nothing after a restart",
		Rule:    "WithCatchUpAfterRestart works together with WithAttempts",
		File:    "schedule/internal/claim/commit.go",
		Old:     " && !t.Trusted.Has(i)",
		New:     "",
		Package: "./schedule",
		Run:     "^(TestTickFromBeforeARestartDoesNotWaitForItsGrace)$",
	},
	{
		Name:    "slots: a removed job keeps its slot",
		Rule:    "every slot is released",
		File:    "schedule/internal/recovery/scanner.go",
		Old:     "s.releaseRemoved()",
		New:     "",
		Package: "./schedule",
		Run:     "^(TestTickWithoutASlotIsReportedOrCaughtUp)$",
	},
	{
		Name:    "slots: a catch-up run overtakes a waiting tick",
		Rule:    "a tick that waits for a slot is not skipped for a run that starts later",
		File:    "schedule/internal/recovery/slots.go",
		Old:     "pool.HasTickAfter(j.name, t.At)",
		New:     "false",
		Package: "./schedule",
		Run:     "^(TestCatchUpRunDoesNotMakeAWaitingTickSkip)$",
	},
}
