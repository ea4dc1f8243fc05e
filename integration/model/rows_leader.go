package model

import (
	"github.com/quorumlock/quorumlock/integration/model/leader"
	"github.com/quorumlock/quorumlock/integration/model/search"
)

func leaderRow(name, label string, c leader.Config, w Want) Row {
	return Row{
		Name: "leader/" + name, Label: label, Want: w,
		rules: c.Rules, sound: leader.Sound(),
		check: func(limit int) search.Report { return leader.Check(c, limit) },
	}
}

// leaderWith returns c with changed rules.
func leaderWith(c leader.Config, change func(*leader.Rules)) leader.Config {
	change(&c.Rules)
	return c
}

func leaderRows() []Row {
	unread := leader.Config{Rules: leader.Sound(), Unread: true}
	restarts := leader.Config{Rules: leader.Sound(), Restarts: 2}
	outage := leader.Config{Rules: leader.Sound(), Outage: true}
	mixedUnread := leader.Config{Rules: leader.Sound(), Mixed: true, Unread: true}
	mixedRestarts := leader.Config{Rules: leader.Sound(), Mixed: true, Restarts: 2}

	noWait := func(r *leader.Rules) { r.AwaitStore = false }
	noComparison := func(r *leader.Rules) { r.Compare = false }
	noDoubt := func(r *leader.Rules) { r.DoubtLostData = false }
	noDryRun := func(r *leader.Rules) { r.DryRun = false }
	expired := func(r *leader.Rules) { r.StillValid = false }
	return []Row{
		leaderRow("unread", "E2", unread, holds(71_374)),
		leaderRow("unread/the dry run is enough", "E1",
			leaderWith(unread, noWait), breaks(leader.StartsTwice, 7_967)),
		leaderRow("unread/a node replaces any mark", "E2",
			leaderWith(unread, noComparison), breaks(leader.StartsTwice, 31_821)),
		leaderRow("unread beside an earlier release", "E2", mixedUnread, holds(81_718)),
		leaderRow("restarts", "E3", restarts, holds(833_797)),
		leaderRow("restarts/an empty node shows a free tick", "E3",
			leaderWith(restarts, noDoubt), breaks(leader.StartsTwice, 300_716)),
		leaderRow("restarts beside an earlier release", "E3", mixedRestarts, holds(833_797)),
		leaderRow("outage", "E4", outage, holds(51_573)),
		leaderRow("outage/no dry run", "E4",
			leaderWith(outage, noDryRun), breaks(leader.MarkedInOutage, 19)),
		leaderRow("outage/a mark after the validity", "E4",
			leaderWith(outage, expired), breaks(leader.MarkedInOutage, 200)),
	}
}
