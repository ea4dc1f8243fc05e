package mutants

// waitMutants break OverlapWait.
var waitMutants = []Mutant{
	{
		Name:    "a waiting tick is committed before the run lock",
		Rule:    "a tick that waits has no record",
		File:    "schedule/internal/tick/claim/commit.go",
		Old:     "if (c.WaitForRun || t.WaitsForRun) && t.Retry.Number == 0 {",
		New:     "if policy = retryOnOverlap; false {",
		Package: "./schedule",
		Run:     "^TestOverlapWait$",
	},
	{
		Name:    "a waiting tick starts although the next is due",
		Rule:    "only the newest tick waits",
		File:    "schedule/internal/tick/recovery/decide.go",
		Old:     " && f.replaced",
		New:     " && false",
		Package: "./schedule/internal/tick/recovery",
		Run:     "^TestDecide$",
	},
	{
		Name:    "a waiting tick is skipped without a commit",
		Rule:    "a skip is committed on a majority",
		File:    "schedule/internal/tick/claim/late.go",
		Old:     "!l.close(ctx, ticks, jobscript.StateSkip)",
		New:     "false",
		Package: "./schedule/internal/testing/ticksim",
		Run:     "^TestWaiting$",
	},
	{
		Name:    "a waiting tick overtakes an attempt",
		Rule:    "further attempts go first",
		File:    "schedule/internal/tick/recovery/backlog.go",
		Old:     "slices.Concat(by[startAttempt],",
		New:     "slices.Concat(by[startWaiting], by[startAttempt],",
		Package: "./schedule",
		Run:     "^TestOverlapWait$",
	},
	{
		Name:    "a waiting tick is dropped after a restart",
		Rule:    "a replica reports the ticks that it saw waiting",
		File:    "schedule/internal/tick/recovery/recorded.go",
		Old:     "j.local.addUnresolved(at)",
		New:     "_ = at",
		Package: "./schedule",
		Run:     "^TestTickThatWaitsForCatchUpIsReportedAfterPowerCut$",
	},
}
