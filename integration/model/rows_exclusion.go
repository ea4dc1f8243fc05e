package model

import (
	"github.com/quorumlock/quorumlock/integration/model/exclusion"
	"github.com/quorumlock/quorumlock/integration/model/search"
)

const twoHolders = "two valid holders"

func exclusionRow(name, label string, c exclusion.Config, w Want) Row {
	return Row{
		Name: "exclusion/" + name, Label: label, Want: w,
		rules: c.Rules, sound: exclusion.Sound(),
		check: func(limit int) search.Report { return exclusion.Check(c, limit) },
	}
}

// exclusionWith returns c with changed rules.
func exclusionWith(c exclusion.Config, change func(*exclusion.Rules)) exclusion.Config {
	change(&c.Rules)
	return c
}

func exclusionRows() []Row {
	// A holds the lock, extends it twice and repairs it, while B asks and a node restarts.
	restart := exclusion.Config{
		Rules: exclusion.Sound(), Attempts: "AB", Extends: 2, HoldsAtStart: true,
		TTL: 2, MaxTTL: 2, RoundBound: 2, LastTime: 5, Restarts: 1,
	}
	oneTTL, restarts2, ttl3 := restart, restart, restart
	oneTTL.LastTime = 2
	restarts2.Restarts = 2
	ttl3.TTL, ttl3.MaxTTL, ttl3.RoundBound, ttl3.LastTime = 3, 3, 3, 7
	shortRound := ttl3
	shortRound.RoundBound = 2
	snapshot := exclusion.Config{
		Rules: exclusion.Sound(), Attempts: "AB", Extends: 1, HoldsAtStart: true, Unlocks: true,
		TTL: 1, MaxTTL: 1, RoundBound: 1, LastTime: 3, Restarts: 1, Snapshots: 1,
	}
	// One fault of each kind, but no extends.
	faults := exclusion.Config{
		Rules: exclusion.Sound(), Attempts: "AB", HoldsAtStart: true, Unlocks: true,
		TTL: 2, MaxTTL: 2, RoundBound: 2, LastTime: 4,
		Restarts: 1, Snapshots: 1, Duplicates: 1, LostReplies: true,
	}

	unguardedRepairs := func(r *exclusion.Rules) { r.GuardRepairs = false }
	return []Row{
		exclusionRow("restart", "P1", restart, holds(318_455)),
		exclusionRow("restart/repair during quarantine", "P1",
			exclusionWith(restart, unguardedRepairs), breaks(twoHolders, 244_464)),
		exclusionRow("restart within one TTL/repair during quarantine", "P1",
			exclusionWith(oneTTL, unguardedRepairs), breaks(twoHolders, 150_100)),
		exclusionRow("restart, short round/repair during quarantine", "P1",
			exclusionWith(shortRound, unguardedRepairs), breaks(twoHolders, 1_407_715)),
		exclusionRow("restart, longer TTL", "P1", ttl3, holds(1_682_610)),
		exclusionRow("two restarts", "P1", restarts2, holds(758_729)),
		exclusionRow("restart, snapshot, unlock", "P1", snapshot, holds(453_834)),
		exclusionRow("one of each fault", "", faults, holds(460_112)),
	}
}
