package mutants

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
