package mutants

// stallMutants break the rules for answers that arrive late.
var stallMutants = []Mutant{
	{
		Name:    "own keys count as a holder",
		Rule:    "ErrHeld never names a failed bid of the same client",
		File:    "quorum/abandoned.go",
		Old:     "return t.newer[token] || t.older[token]",
		New:     "return false",
		Package: "./redlock",
		Run:     "^TestKeyOfAFailedBidIsNoHolder$",
	},
	{
		Name:    "stalled grant repeats a tick",
		Rule:    "an unbound Locker that got its lock late checks for another start",
		File:    "schedule/internal/locker/unbound.go",
		Old:     "if took <= u.spacing/4 {",
		New:     "if true {",
		Package: "./schedule",
		Run:     "^TestHooksRunATickOnceThroughAStall$",
	},
	{
		Name:    "stalled start shortens the spacing",
		Rule:    "the spacing counts from the start of a late run",
		File:    "schedule/internal/locker/unbound.go",
		Old:     "KeepFor(lock, u.spacing)",
		New:     "KeepFor(lock, 0)",
		Package: "./schedule",
		Run:     "^TestUnboundLockerKeepsTheSpacingAfterALateStart$",
	},
}
