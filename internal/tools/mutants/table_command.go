package mutants

// commandMutants break how the quorumlock command acts on jobs.
var commandMutants = []Mutant{
	{
		Name:    "rerun picks one of several ticks",
		Rule:    "rerun changes nothing if several ticks fit the time",
		File:    "redlock/cmd/quorumlock/control.go",
		Old:     "case len(ticks) > 1:",
		New:     "case false:",
		Package: "./redlock/cmd/quorumlock",
		Run:     "^(TestRerunListsSeveralFittingTicks)$",
	},
	{
		Name:    "the command reports a request with an unknown outcome as started",
		Rule:    "run and rerun succeed only if the run has started",
		File:    "redlock/cmd/quorumlock/control.go",
		Old:     "if err != nil {\n\t\ta.report(",
		New:     "if false {\n\t\ta.report(",
		Package: "./redlock/cmd/quorumlock",
		Run:     "^(TestRequestWithAnUnknownOutcome)$",
	},
	{
		Name:    "the command prints the reason for a pause unescaped",
		Rule:    "text from the nodes cannot control the terminal",
		File:    "redlock/cmd/quorumlock/history.go",
		Old:     "printable(p.Reason)",
		New:     "p.Reason",
		Package: "./redlock/cmd/quorumlock",
		Run:     "^(TestStoredPauseIsEscaped)$",
	},
}
