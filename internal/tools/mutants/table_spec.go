package mutants

// specMutants are the mutants of computing when a job fires.
var specMutants = []Mutant{
	{
		Name:    "a daily crontab runs twice in autumn",
		Rule:    "a crontab's only time in the repeated hour has one tick",
		File:    "schedule/internal/spec/croncalendar.go",
		Old:     "case previous > offset && ",
		New:     "case false && ",
		Package: "./schedule/internal/spec",
		Run:     "^(TestCrontabsOnTheDayOfAClockChange)$",
	},
	{
		Name:    "crontabs ignore the policy",
		Rule:    "with RunAfterTransition, a time of day that the clocks skip has a tick",
		File:    "schedule/internal/spec/croncalendar.go",
		Old:     "if c.runAfter && ",
		New:     "if false && ",
		Package: "./schedule/internal/spec",
		Run:     "^(TestCrontabsOnTheDayOfAClockChange)$",
	},
	{
		Name:    "gocron stops at the stop",
		Rule:    "all instants before WithStopAt run",
		File:    "schedule/internal/spec/spec.go",
		Old:     "p.Bounds.StopAt.Add(max(MaxDefaultGrace, p.Bounds.Grace))",
		New:     "p.Bounds.StopAt",
		Package: "./schedule",
		Run:     "^(TestTheLastInstantBeforeTheStop)$",
	},
}
