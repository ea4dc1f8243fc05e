package mutants

func init() { All = append(All, simulatedDeploys...) }

// deployed makes a mutant that the simulation of deploys has to notice. That stops at the first seed
// that fails. Its nodes are fakes, so the rules of scripts are taken out of package fakenode.
func deployed(m Mutant) Mutant {
	m.Name += ", simulated deploys"
	m.Package, m.Run = ticks, "^TestDeploys$"
	return m
}

// moreSeeds is for a fault that the default seeds do not always meet.
var moreSeeds = []string{"QUORUMLOCK_TICK_SEEDS=50"}

// simulatedDeploys are faults that random deploys have to find without a test written for each.
var simulatedDeploys = []Mutant{
	deployed(Mutant{Name: "no refresh",
		Rule: "each replica compares the stored schedules with its own twice a minute",
		File: "schedule/announce.go",
		Old:  "leastRefresh = 20 * time.Second", New: "leastRefresh = time.Hour"}),
	deployed(Mutant{Name: "a refresh leaves another schedule",
		Rule: "the stored schedule follows the replicas that remain",
		File: "internal/testing/fakenode/note.go",
		Old:  "if check && same {", New: `if check && had != "" {`}),
	deployed(Mutant{Name: "a refresh leaves an empty node",
		Rule: "jobs are announced again to a node that lost its data",
		File: "internal/testing/fakenode/note.go",
		Old:  "if check && same {", New: `if check && (same || had == "") {`}),
	deployed(Mutant{Name: "Start runs a tick of a new schedule",
		Rule: "no tick runs for a time at which no replica had its schedule",
		File: "quorum/planned.go",
		Old:  "return ran && !storesSchedule", New: "return ran || storesSchedule"}),
	deployed(Mutant{Name: "a missed tick waits for a long Grace",
		Rule: "WithCatchUp keeps its limit if Grace is longer than the interval",
		File: "schedule/look.go",
		Old:  "return times[later]", New: "return end", Env: moreSeeds}),
	deployed(Mutant{Name: "OverlapAllow ignores the run lock",
		Rule: "a run of a replica with other options is not reported as lost",
		File: "schedule/late.go",
		Old:  "gone := !held || ", New: "gone := !l.busy || ", Env: moreSeeds}),
}
