package model

import "github.com/quorumlock/quorumlock/integration/model/replicas"

// mistakeRows show why docs/failovers.md has its rules for failovers. Each row keeps all rules of the
// protocol, and breaks one of the manual.
func mistakeRows() []Row {
	row := func(name string, c replicas.Config, states int) Row {
		return replicasRow("mistake, "+name, c, breaks("two holders", states))
	}
	at := func(address replicas.Address, c replicas.Config) replicas.Config {
		c.Address = address
		return c
	}
	after := func(f faults, c replicas.Config) replicas.Config {
		c.Faults = f
		return c
	}
	shard := func(servers int, mistakes replicas.Mistakes, f faults) replicas.Config {
		return replicas.Config{Cluster: true, Servers: servers, Mistakes: mistakes, Faults: f}
	}
	absence := faults{Promotions: 1, Absences: 1}
	pair := growingNode(2, 0)
	returned := after(absence, growingNode(2, replicas.PromotesOnReturn))
	return []Row{
		row("address leads to both", at(replicas.LeadsToAll, pair), 179),
		row("address leads to two promoted halves", replicas.Config{Servers: 4, Silent: true,
			Address: replicas.LeadsToAll, Faults: faults{Promotions: 2}}, 13_388),
		row("address moves late", at(replicas.MovesLate, pair), 215),
		row("loss without min-replicas-to-write",
			after(faults{Promotions: 1, Losses: 1}, pair), 1_209),
		row("chain, Sentinel", at(replicas.NoAddress, growingNode(4, replicas.Chains)), 1_284),
		row("chain, uneven move",
			at(replicas.MovesUnevenly, growingNode(4, replicas.Chains)), 8_629),
		row("end of a chain promoted", growingNode(3, replicas.Chains|replicas.Unseen), 1_231),
		row("old primary grows at once",
			growingNode(3, replicas.GrowsReplaced|replicas.Unseen), 1_358),
		row("successor grows, Sentinel",
			at(replicas.NoAddress, growingNode(4, replicas.GrowsSuccessor)), 560),
		row("brief return, uneven move", at(replicas.MovesUnevenly, returned), 2_121),
		row("promoted after a recount",
			after(absence, growingNode(2, replicas.KeepsUncounted)), 573),
		row("promoted after its replacement",
			after(absence, growingNode(3, replicas.KeepsUncounted)), 2_905),
		row("rollback without a restart",
			growingNode(4, replicas.Chains|replicas.RollsBack), 7_187),
		row("cluster, three primaries",
			shard(4, replicas.KeepsUncounted, faults{Promotions: 2}), 7_757),
		row("cluster, replica forgotten", shard(2, replicas.ForgetsReplica, onePromotion), 178),
		row("cluster, old primary forgotten",
			shard(3, replicas.ForgetsPrimary, faults{Promotions: 1, Restarts: 1}), 1_387),
	}
}
