package mutants

// rosterMutants change the owners of ticks and the watchers of jobs.
var rosterMutants = []Mutant{
	{
		Name:    "a peek takes one record for a commit",
		Rule:    "a replica leaves a tick to another only if a majority has the record",
		File:    "schedule/internal/tick/roster/peek.go",
		Old:     "s.count(p.Record) >= majority",
		New:     "majority > 0",
		Package: "./schedule/internal/tick/claim",
		Run:     "^(TestTurnEndsAsTakenOnlyAfterCommitOnMajority)$",
	},
	{
		Name:    "a skim closes a tick that lacks its result",
		Rule:    "a lost tick is reported in time although the job's watchers are dead",
		File:    "schedule/internal/tick/recovery/skim.go",
		Old:     "jobscript.PromisesResult(s.State) || ",
		New:     "",
		Package: "./schedule",
		Run:     "^(TestSurvivorNeedsNoOwnerAndNoWatcher)$",
	},
}
