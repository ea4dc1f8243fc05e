package mutants

// pageMutants are the mutants of the status page's controls, and of the metrics behind the alerts.
var pageMutants = []Mutant{
	{
		Name:    "page: WithActions permits every action",
		Rule:    "an upgrade does not widen the rights that WithActions grants",
		File:    "schedule/status/action.go",
		Old:     `action != actionRun || `,
		New:     ``,
		Package: "./schedule/status",
		Run:     "^(TestWithActionsPermitsOnlyRunsOfThisReplicasJobs)$",
	},
	{
		Name:    "page: controls without permission",
		Rule:    "an action needs the permission of WithControls",
		File:    "schedule/status/action.go",
		Old:     ` && p.allowControl(r, action, job)`,
		New:     ``,
		Package: "./schedule/status",
		Run:     "^(TestWithControlsAsksAboutEachActionAndChecksTheOrigin)$",
	},
	{
		Name:    "page: paused ticks count",
		Rule:    "paused ticks do not count as ticks behind a run",
		File:    "schedule/status/history.go",
		Old:     `slices.DeleteFunc(slices.Clone(ticks), isPaused)`,
		New:     `slices.Clone(ticks)`,
		Package: "./schedule/status",
		Run:     "^(TestPausedTicksDoNotCountAsTicksBehindARun)$",
	},
	{
		Name:    "page: a rerun counts at its scheduled time",
		Rule:    "a successful rerun ends the failures that happened before it",
		File:    "schedule/status/history.go",
		Old:     `return startOf(t)`,
		New:     `return t.At`,
		Package: "./schedule/status",
		Run:     "^(TestASuccessfulRerunOrManualRunEndsTheFailuresOnEveryReplica)$",
	},
	{
		Name:    "page: an old result replaces a rerun",
		Rule:    "a node that missed a rerun does not bring the failure back",
		File:    "schedule/status/history.go",
		Old:     `(a.Rerun || b.Rerun)`,
		New:     `false`,
		Package: "./schedule/status",
		Run:     "^(TestANodeThatMissedARerunDoesNotBringTheFailureBack)$",
	},
	{
		Name:    "page: failing jobs stay on later pages",
		Rule:    "jobs that need attention are listed first",
		File:    "schedule/status/index.go",
		Old:     `len(jobs) > pageSize`,
		New:     `false`,
		Package: "./schedule/status",
		Run:     "^(TestManyJobsAreListedInPagesWithThoseThatNeedAttentionFirst)$",
	},
}
