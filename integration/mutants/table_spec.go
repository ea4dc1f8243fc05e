package mutants

// specMutants break the code that computes when a job fires.
var specMutants = []Mutant{
	{
		Name:    "an hourly crontab has a gap in autumn",
		Rule:    "an hourly crontab has a tick in both repeated hours",
		File:    "schedule/internal/spec/croncalendar.go",
		Old:     "isOnlyTime && !c.wall.isHourly()",
		New:     "isOnlyTime",
		Package: "./schedule/internal/spec",
		Run:     "^(TestHourlyCrontabRunsEveryHour)$",
	},
	{
		Name:    "lost schedules wait for their round",
		Rule:    "the schedules of rows are stored again after a loss of data",
		File:    "schedule/internal/recovery/rowannouncer.go",
		Old:     "if nodes.changed(engine) {",
		New:     "if false {",
		Package: "./schedule",
		Run:     "^(TestSchedulesOfRowsAreStoredAgainWithinAMinute)$",
	},
	{
		Name:    "a daily crontab runs twice in autumn",
		Rule:    "a crontab's only time in the repeated hour has one tick",
		File:    "schedule/internal/spec/croncalendar.go",
		Old:     "case previousOffset > offset && ",
		New:     "case false && ",
		Package: "./schedule/internal/spec",
		Run:     "^(TestCrontabsOnTheDayOfAClockChange)$",
	},
	{
		Name:    "crontabs ignore the daylight saving policy",
		Rule:    "with RunAfterTransition, a time of day that the clocks skip has a tick",
		File:    "schedule/internal/spec/croncalendar.go",
		Old:     "if c.runAfter && ",
		New:     "if false && ",
		Package: "./schedule/internal/spec",
		Run:     "^(TestCrontabsOnTheDayOfAClockChange)$",
	},
	{
		Name:    "gocron stops the job exactly at WithStopAt",
		Rule:    "every tick scheduled before WithStopAt runs",
		File:    "schedule/internal/spec/spec.go",
		Old:     "s.Bounds.StopAt.Add(max(MaxDefaultGrace, s.Bounds.Grace))",
		New:     "s.Bounds.StopAt",
		Package: "./schedule",
		Run:     "^(TestLastTickBeforeStopAtRuns)$",
	},
	{
		Name:    "a reloaded job has its own abandoned claims",
		Rule:    "an unconfirmed report outlives Remove and Add",
		File:    "schedule/registry.go",
		Old:     "&r.abandoned",
		New:     "new(claim.Abandoned)",
		Package: "./schedule",
		Run:     "^(TestReloadKeepsAnUnconfirmedReport)$",
	},
}
