package model

import (
	"slices"

	"github.com/quorumlock/quorumlock/integration/model/lists"
	"github.com/quorumlock/quorumlock/integration/model/search"
)

func listsRow(name string, c lists.Config, w Want, changes ...func(*lists.Rules)) Row {
	c.Rules = lists.Sound()
	for _, change := range changes {
		change(&c.Rules)
	}
	return Row{
		Name: "lists/" + name, Want: w, rules: c.Rules, sound: lists.Sound(),
		check: func(limit int) search.Report { return lists.Check(c, limit) },
	}
}

func listsRows() []Row {
	return slices.Concat(plannedRows(), listRuleRows(), unplannedRows(), warningRows())
}

// plannedRows checks the plans of internal/nodes/nodeplan.
func plannedRows() []Row {
	every := func(changes func() []lists.Change, restarts bool) lists.Config {
		return lists.Config{Changes: changes, Restarts: restarts, Silent: true,
			Writes: []lists.Write{lists.Lock, lists.Token, lists.Tick, lists.LateTick, lists.Pause}}
	}
	return []Row{
		listsRow("1 to 3, restarts", every(lists.Planned("A", "ABC"), true), holds(979)),
		listsRow("3 to 5, restarts", every(lists.Planned("ABC", "ABCDE"), true), holds(11_262)),
		listsRow("replace 1 of 3, restarts", every(lists.Planned("ABC", "ABD"), true), holds(2_826)),
		listsRow("1 to another, restarts", every(lists.Planned("A", "B"), true), holds(446)),
		listsRow("1 to 3 others, restarts", every(lists.Planned("A", "BCD"), true), holds(4_424)),
		listsRow("3 to 3 others, restarts", every(lists.Planned("ABC", "DEF"), true), holds(31_034)),
		listsRow("5 to 3, restarts", every(lists.Planned("ABCDE", "ABC"), true), holds(15_521)),
		listsRow("4 to 3", every(lists.Planned("ABCD", "ABC"), false), holds(284)),
		listsRow("five changes in a row",
			every(lists.Planned("A", "ABC", "ABD", "ABCDE", "ABC", "F"), false), holds(10_476)),
		listsRow("all plans of up to 5 nodes", every(lists.All(1, 2, 3, 4, 5), false), holds(173_774)),
		listsRow("all plans of 1, 3 and 5 nodes, abandoned",
			every(lists.Abandoned(lists.All(1, 3, 5)), false), holds(744_621)),
	}
}

// listRuleRows shows that each rule of a change is needed.
func listRuleRows() []Row {
	only := func(w lists.Write, from, to string) lists.Config {
		return lists.Config{Changes: lists.Planned(from, to), Writes: []lists.Write{w}}
	}
	replace := func(w lists.Write) lists.Config { return only(w, "ABC", "ABD") }
	on := func(r *lists.Rules) { r.JoiningIsOff = false }
	used := func(r *lists.Rules) { r.JoinsNew = false }
	noReset := func(r *lists.Rules) { r.Resets = false }
	const n = 1_000
	return []Row{
		listsRow("replace, locks/joining node on", replace(lists.Lock),
			breaks(lists.TwoHolders, n), on),
		listsRow("replace, locks/joining node admitted", replace(lists.Lock),
			breaks(lists.TwoHolders, n), func(r *lists.Rules) { r.JoinsQuarantined = false }),
		listsRow("replace, locks/deploy skipped", replace(lists.Lock),
			breaks(lists.TwoHolders, n), func(r *lists.Rules) { r.EveryDeploy = false }),
		listsRow("replace, tokens/joining node used before", replace(lists.Token),
			breaks(lists.TokenFalls, n), used),
		listsRow("replace, ticks/joining node on", replace(lists.Tick),
			breaks(lists.TickTwice, n), on),
		listsRow("replace, ticks/deploys overlap", replace(lists.Tick),
			breaks(lists.TickTwice, n), func(r *lists.Rules) { r.OneDeployAtATime = false }),
		listsRow("replace, late ticks/joining node used before", replace(lists.LateTick),
			breaks(lists.CaughtUp, n), used),
		listsRow("replace, late ticks/no restart guard", replace(lists.LateTick),
			breaks(lists.CaughtUp, n), func(r *lists.Rules) { r.Guard = false }),
		listsRow("replace, late ticks/two deploys rolled back", replace(lists.LateTick),
			breaks(lists.CaughtUp, n), func(r *lists.Rules) { r.RollBackOneDeploy = false }),
		listsRow("replace, WithCatchUpAfterRestart", replace(lists.Restored), holds(91)),
		listsRow("replace, WithCatchUpAfterRestart/only ql:node deleted", replace(lists.Restored),
			breaks(lists.CaughtUp, n), func(r *lists.Rules) { r.JoinsEmpty = false }),
		listsRow("replace, pauses/not copied", replace(lists.Pause),
			breaks(lists.PauseIgnored, n), func(r *lists.Rules) { r.WaitForPauses = false }),
		listsRow("1 to another, late ticks/no reset", only(lists.LateTick, "A", "B"),
			breaks(lists.CaughtUp, n), noReset),
		listsRow("5 to 3, tokens/no reset", only(lists.Token, "ABCDE", "ABC"),
			breaks(lists.TokenFalls, n), noReset),
		// A known exception: such a job trusts the data of a node that was reset.
		listsRow("1 to another, WithCatchUpAfterRestart", only(lists.Restored, "A", "B"),
			breaks(lists.CaughtUp, n)),
	}
}

// unplannedRows checks changes that seem safe.
func unplannedRows() []Row {
	only := func(w lists.Write, all ...string) lists.Config {
		return lists.Config{Changes: lists.Unplanned(all...), Writes: []lists.Write{w}}
	}
	return []Row{
		listsRow("one node added, locks", only(lists.Lock, "ABC", "ABCD"), holds(49)),
		listsRow("one node added, ticks", only(lists.Tick, "ABC", "ABCD"),
			breaks(lists.TickTwice, 100)),
		listsRow("1 to another through both, ticks", only(lists.Tick, "A", "AB", "B"),
			breaks(lists.TickTwice, 100)),
		listsRow("3 to 3 through 5, late ticks", only(lists.LateTick, "ABC", "ABCDe", "ADe"),
			breaks(lists.CaughtUp, 1_000)),
	}
}

// warningRows checks the rule by which clients warn of each other's lists.
func warningRows() []Row {
	row := func(name string, rules lists.Rules, w Want) Row {
		return Row{Name: "lists/warning, up to 7 nodes" + name, Want: w, rules: rules,
			sound: lists.Sound(),
			check: func(limit int) search.Report { return lists.CheckWarning(rules, 7, limit) }}
	}
	locksOnly := lists.Sound()
	locksOnly.WarnOfTicks = false
	return []Row{
		row("", lists.Sound(), holds(2_821)),
		row("/only of two holders", locksOnly, breaks(lists.NoWarning, 3_000)),
	}
}
