package mutants

// specMutants are the mutants of computing when a job fires.
var specMutants = []Mutant{
	{
		Name:    "a daily crontab runs twice in autumn",
		Rule:    "a crontab's only time in the repeated hour has one tick",
		File:    "schedule/crontimes.go",
		Old:     "case previous > offset && ",
		New:     "case false && ",
		Package: "./schedule",
		Run:     "^(TestCrontabsOnTheDayOfAClockChange)$",
	},
	{
		Name:    "crontabs ignore the policy",
		Rule:    "with RunAfterTransition, a time of day that the clocks skip has a tick",
		File:    "schedule/crontimes.go",
		Old:     "if c.runAfter && ",
		New:     "if false && ",
		Package: "./schedule",
		Run:     "^(TestCrontabsOnTheDayOfAClockChange)$",
	},
	{
		Name:    "gocron stops at the stop",
		Rule:    "all instants before WithStopAt run",
		File:    "schedule/plan.go",
		Old:     "p.asked.stopAt.Add(max(mostGrace, p.asked.grace))",
		New:     "p.asked.stopAt",
		Package: "./schedule",
		Run:     "^(TestTheLastInstantBeforeTheStop)$",
	},
}
