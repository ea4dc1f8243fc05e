package model

import (
	"github.com/quorumlock/quorumlock/integration/model/replicas"
	"github.com/quorumlock/quorumlock/integration/model/search"
)

func replicasRow(name string, c replicas.Config, w Want, changes ...func(*replicas.Rules)) Row {
	c.Rules = replicas.Sound()
	for _, change := range changes {
		change(&c.Rules)
	}
	return Row{
		Name: "replicas/" + name, Label: "G3", Want: w,
		rules: c.Rules, sound: replicas.Sound(),
		check: func(limit int) search.Report { return replicas.Check(c, limit) },
	}
}

// faults shortens the rows of package replicas.
type faults = replicas.Faults

var onePromotion = faults{Promotions: 1}

// withMistakes returns c for an operator who also makes these mistakes.
func withMistakes(c replicas.Config, mistakes replicas.Mistakes) replicas.Config {
	c.Mistakes |= mistakes
	return c
}

// withTick returns c with a tick instead of the lock.
func withTick(c replicas.Config) replicas.Config {
	c.Tick = true
	return c
}

// replicasRows check the majority of a node's servers, while clients reach every primary.
func replicasRows() []Row {
	const twice = "two holders"
	one := replicas.Config{Servers: 1, Faults: faults{Restarts: 2, Losses: 1}}
	pair := replicas.Config{Servers: 2, Faults: faults{Promotions: 2}}
	three := replicas.Config{Servers: 3, Faults: faults{Promotions: 2, Absences: 1}}
	four := replicas.Config{Servers: 4, Faults: faults{Promotions: 1, Absences: 1}}
	// While the number of servers is constant, none is uncounted, so the operator need not care.
	three.Mistakes = replicas.KeepsUncounted
	four.Mistakes = replicas.KeepsUncounted
	growing := replicas.Config{Servers: 3, Spares: 2,
		Faults: faults{Promotions: 2, Absences: 1, Removals: 1, Restarts: 1}}
	need := func(n replicas.Need) func(*replicas.Rules) {
		return func(r *replicas.Rules) { r.Need = n }
	}
	return []Row{
		replicasRow("no replica, restarts", one, holds(51)),
		replicasRow("pair", pair, holds(299)),
		replicasRow("pair/votes without its replica", pair, breaks(twice, 203),
			need(replicas.NoReplicas)),
		replicasRow("pair/held keys count without its replica", pair, breaks(twice, 295),
			func(r *replicas.Rules) { r.ExtendChecksNeed = false }),
		replicasRow("pair/held keys count during quarantine", pair, breaks(twice, 215),
			func(r *replicas.Rules) { r.ExtendChecksQuarantine = false }),
		replicasRow("pair/lag ignored", pair, breaks(twice, 138),
			func(r *replicas.Rules) { r.WaitForLag = false }),
		replicasRow("pair/an admission reaches the old primary", pair, breaks(twice, 549),
			func(r *replicas.Rules) { r.StampsAdmissions = false }),
		replicasRow("3 servers", three, holds(4_402)),
		replicasRow("3 servers/quarantine starts without a majority", three, breaks(twice, 7_448),
			func(r *replicas.Rules) { r.AdmitChecksNeed = false }),
		replicasRow("3 servers/min-replicas-to-write 1 on the first", three, breaks(twice, 4_077),
			need(replicas.OneOnFirst)),
		replicasRow("3 servers/a promoted replica always suffices", three,
			breaks(twice, 7_431), func(r *replicas.Rules) { r.OnlyPairs = false }),
		replicasRow("4 servers", four, holds(553)),
		replicasRow("4 servers/min-replicas-to-write 1 on all", four, breaks(twice, 877),
			need(replicas.OneReplica)),
		replicasRow("4 servers/the server count decreases", four, breaks(twice, 2_129),
			func(r *replicas.Rules) { r.NeverFewer = false }),
		replicasRow("1 server grows to 4",
			replicas.Config{Servers: 4, Spares: 3, Faults: onePromotion}, holds(841)),
		replicasRow("servers come and go", growing, holds(68_220)),
		replicasRow("tick", withTick(growing), holds(82_695)),
		replicasRow("tick/overlap ignored", withTick(growing), breaks("two runs", 65_166),
			func(r *replicas.Rules) { r.DoubtsTheOverlap = false }),
	}
}

// clusterRows check when a primary in a Redis Cluster may lower its number of servers.
func clusterRows() []Row {
	const twice = "two holders"
	shard := func(servers int, f faults) replicas.Config {
		return replicas.Config{Cluster: true, Servers: servers, Faults: f}
	}
	pair := shard(2, faults{Promotions: 1, Removals: 1})
	three := shard(3, faults{Promotions: 1, Removals: 1, Restarts: 1})
	tick := withTick(shard(3, faults{Promotions: 2}))
	forgotten := withMistakes(shard(3, onePromotion), replicas.ForgetsPrimary)
	return []Row{
		replicasRow("cluster, pair", pair, holds(261)),
		replicasRow("cluster, pair/lowered although a listed replica is missing", pair,
			breaks(twice, 311), func(r *replicas.Rules) { r.AllListedConnected = false }),
		replicasRow("cluster, pair, reboot",
			shard(2, faults{Promotions: 2, Removals: 1, Restarts: 2}), holds(5_572)),
		replicasRow("cluster, 3 servers", three, holds(6_272)),
		replicasRow("cluster, 3 servers/lowered beside a primary without slots", three,
			breaks(twice, 3_497), func(r *replicas.Rules) { r.NoSlotlessPrimary = false }),
		replicasRow("cluster, 4 servers", shard(4, pair.Faults), holds(1_335)),
		replicasRow("cluster, tick", tick, holds(1_276)),
		replicasRow("cluster, tick/overlap ignored", tick, breaks("two runs", 999),
			func(r *replicas.Rules) { r.DoubtsTheOverlap = false }),
		// This holds only within its bounds; see mistakeRows.
		replicasRow("cluster, old primary forgotten", forgotten, holds(276)),
		replicasRow("cluster, old primary forgotten/lowered after a promotion", forgotten,
			breaks(twice, 337), func(r *replicas.Rules) { r.NotAfterPromotion = false }),
	}
}
