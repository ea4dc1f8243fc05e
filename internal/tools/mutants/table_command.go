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

// planMutants break the plans for a change of the nodes, and the command that checks each step.
var planMutants = []Mutant{
	{
		Name:    "plan: only consecutive lists are compared",
		Rule:    "each list of a plan notices the writes of all earlier lists",
		File:    "internal/nodeplan/stage.go",
		Old:     "if !s.notices(stages[i], newer) {",
		New:     "if false {",
		Package: "./internal/tools/model",
		Run:     "^TestSmallRows$/^lists$",
	},
	{
		Name:    "plan: old clients need not notice the writes of new ones",
		Rule:    "the two lists of a deploy notice each other's writes",
		File:    "internal/nodeplan/stage.go",
		Old:     " || !stages[last-1].notices(s, 0) {",
		New:     " {",
		Package: "./internal/tools/model",
		Run:     "^TestSmallRows$/^lists$",
	},
	{
		Name:    "plan: a deploy relies on a quarantined node",
		Rule:    "a majority votes from the start of each deploy",
		File:    "internal/nodeplan/search.go",
		Old:     "return s.on & stages[len(stages)-1].on &^ c.down",
		New:     "return s.on &^ c.down",
		Package: "./internal/nodeplan",
		Run:     "^TestEachDeployStartsWithAVotingMajority$",
	},
	{
		Name:    "plan: lists ignores the data of a joining node",
		Rule:    "a joining node is empty when it is switched on",
		File:    "redlock/cmd/quorumlock/probe.go",
		Old:     "case len(n.keys) > 0:",
		New:     "case false:",
		Package: "./redlock/cmd/quorumlock",
		Run:     "^TestListsWaitsUntilTheNodesAreReady$",
	},
	{
		Name:    "plan: lists does not wait for the pauses",
		Rule:    "the next deploy begins only when the nodes have the pauses",
		File:    "redlock/cmd/quorumlock/lists.go",
		Old:     "_, lacking := controls.Merge(nil)",
		New:     "var lacking []script.Control",
		Package: "./redlock/cmd/quorumlock",
		Run:     "^TestListsWaitsUntilTheNodesAreReady$",
	},
	{
		Name:    "plan: a command writes to the clients' joining node",
		Rule:    "commands that write leave out a node that a running client has as joining",
		File:    "redlock/cmd/quorumlock/lists.go",
		Old:     "t.joining = joining\n",
		New:     "",
		Package: "./redlock/cmd/quorumlock",
		Run:     "^TestWritingCommandsLeaveOutTheClientsJoiningNodes$",
	},
}
