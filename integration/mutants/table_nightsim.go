package mutants

// nightSeeds reach each kind of restart during an outage.
var nightSeeds = []string{"QUORUMLOCK_SEEDS=20"}

// nightSimMutants show that the simulations notice a fault of CatchUpMissed or RunAgain.
var nightSimMutants = []Mutant{
	{
		Name:    "simulated nights: CatchUpMissed trusts restarted nodes",
		Rule:    "CatchUpMissed starts no tick that may have started",
		File:    "schedule/internal/hook/locker/job.go",
		Old:     "AfterRestart: p.Repeats",
		New:     "AfterRestart: true",
		Package: "./schedule/internal/testing/ticksim",
		Run:     "^TestNights$",
		Env:     nightSeeds,
	},
	{
		Name:    "simulated nights: CatchUpMissed runs a tick whose data is lost",
		Rule:    "CatchUpMissed starts no tick that may have started",
		File:    "schedule/internal/hook/locker/job.go",
		Old:     "AfterLoss: p.Repeats",
		New:     "AfterLoss: true",
		Package: "./schedule/internal/testing/ticksim",
		Run:     "^TestNights$",
		Env:     nightSeeds,
	},
	{
		Name:    "simulated nights: CatchUpMissed does nothing",
		Rule:    "the newest missed tick is caught up",
		File:    "schedule/internal/hook/locker/job.go",
		Old:     "p.Repeats || p.CatchUp > 0",
		New:     "p.Repeats",
		Package: "./schedule/internal/testing/ticksim",
		Run:     "^TestNights$",
		Env:     nightSeeds,
	},
	{
		Name:    "simulated nights: RunAgain replaces any run",
		Rule:    "RunAgain is safe to repeat",
		File:    "schedule/internal/operator/operate/rerun.go",
		Old:     "case seen != last.Token:",
		New:     "case false:",
		Package: "./schedule/internal/testing/ticksim",
		Run:     "^TestNights$",
		Env:     nightSeeds,
	},
}
