package mutants

// redlockMutants are the mutants of waiting for and renewing locks.
var redlockMutants = []Mutant{
	{
		Name: "extend after validity",
		Rule: "an extend never succeeds after the lock's validity has ended",
		File: "redlock/renew.go",
		Old: "\tl.checkExpiry() // an extend never succeeds after the local validity\n" +
			"\tif l.state != held {\n" +
			"\t\treturn l.endedError(\"extend\")\n" +
			"\t}\n",
		New: "\tif l.state != held && l.state != lost {\n" +
			"\t\treturn l.endedError(\"extend\")\n" +
			"\t}\n" +
			"\tl.state = held\n",
		Package: "./internal/testing/sim",
		Run:     "^TestSchedules$",
		Env:     shortRun,
	},
	{
		Name:    "token reused over attempts",
		Rule:    "every attempt has its own owner token (P2 and V3 in docs/design.md)",
		File:    "redlock/acquire.go",
		Old:     "Token: vote.NewToken(c.cfg.Identity)",
		New:     "Token: \"ql1:\" + c.cfg.Identity + \"/\" + calledAt.String()",
		Package: "./redlock",
		Run:     "^TestSpecRetryUsesAFreshValue$",
	},
	{
		Name:    "no fresh attempt after a yield",
		Rule:    "a contender that has yielded tries again",
		File:    "redlock/acquire.go",
		Old:     "const maxAttempts = 3",
		New:     "const maxAttempts = 1",
		Package: "./redlock",
		Run:     "^TestSpecRetryAfterAYield$",
	},
	{
		Name:    "unlimited attempts",
		Rule:    "a split vote ends after a few attempts, with ErrNoQuorum",
		File:    "redlock/acquire.go",
		Old:     "const maxAttempts = 3",
		New:     "const maxAttempts = 1000",
		Package: "./redlock",
		Run:     "^TestSpecRetryUsesAFreshValue$",
	},
	{
		Name:    "loss reported after the validity",
		Rule:    "a lock's context ends before another client can win",
		File:    "redlock/renewer.go",
		Old:     "due := r.locks[0].due\n",
		New:     "due := r.locks[0].due + 300*time.Millisecond\n",
		Package: "./redlock",
		Run:     "^TestSpecExtendIsLimited$",
	},
	{
		Name:    "suspension not deducted from locks",
		Rule:    "time that the local clocks missed is deducted from the validity of held locks",
		File:    "redlock/client.go",
		Old:     "l.shorten(d)",
		New:     "_ = l",
		Package: "./redlock",
		Run:     "^(TestP9SuspendedMachine)$",
	},
	{
		Name:    "rounds begun before a suspension count",
		Rule:    "a round that began before a suspension is discarded, because its start is unknown",
		File:    "redlock/renew.go",
		Old:     "case c.startedBeforeSuspend(extension.Started):",
		New:     "case false:",
		Package: "./redlock",
		Run:     "^(TestP9SuspendedMachine)$",
	},
	{
		Name:    "slewed clocks not allowed for",
		Rule:    "a renewed lock ends before its keys expire, even while chrony slews the clocks",
		File:    "redlock/config.go",
		Old:     "renewedDriftFactor = 0.16",
		New:     "renewedDriftFactor = DefaultDriftFactor",
		Package: "./redlock",
		Run:     "^(TestSlewedClocksNeverAllowTwoHolders)$",
	},
}
