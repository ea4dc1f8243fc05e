package model

import "github.com/quorumlock/quorumlock/integration/model/replicas"

func ignoreSetting(r *replicas.Rules) { r.SettingImpliesReplicas = false }

// minReplicasRows check three servers with min-replicas-to-write 1, while clients reach every
// primary. They show when docs/failovers.md may waive the minute of waiting before a failover.
func minReplicasRows() []Row {
	const twice = "two holders"
	node := func(mistakes replicas.Mistakes, f faults) replicas.Config {
		return replicas.Config{Servers: 3, MinReplicas: true, Mistakes: mistakes, Faults: f}
	}
	row := func(name string, c replicas.Config, w Want, changes ...func(*replicas.Rules)) Row {
		return replicasRow("min-replicas-to-write, "+name, c, w, changes...)
	}
	loss := node(0, faults{Promotions: 1, Losses: 1})
	hurried := node(replicas.SkipsTheMinute, onePromotion)
	twoFailovers := node(replicas.SkipsTheMinute, faults{Promotions: 2, Removals: 1})
	restarts := node(replicas.SkipsTheMinute,
		faults{Promotions: 1, Absences: 1, Restarts: 1, Losses: 1})
	behindProxy := node(replicas.SkipsTheMinute, faults{Promotions: 1, Absences: 1, Losses: 1})
	behindProxy.Address = replicas.LeadsToAll
	growing := node(replicas.SkipsTheMinute, faults{Promotions: 2})
	growing.Spares = 2
	synced := node(replicas.SkipsTheMinute&^replicas.PromotesUnsynced,
		faults{Promotions: 2, Restarts: 1})
	unset := hurried
	unset.MinReplicas = false
	return []Row{
		row("loss", loss, holds(2_898)),
		row("loss/an empty server counts as alone", loss, breaks(twice, 1_883), ignoreSetting),
		// docs/failovers.md states this limit: new clients doubt no ticks on an empty primary.
		row("loss, tick", withTick(loss), breaks("two runs", 4_054)),
		row("no minute", hurried, holds(755)),
		row("no minute/an empty server counts as alone", hurried, breaks(twice, 698),
			ignoreSetting),
		row("no minute, two failovers", twoFailovers, holds(67_986)),
		row("no minute, restarts", restarts, holds(147_161)),
		row("no minute, plain address", behindProxy, holds(329_434)),
		row("no minute, 1 server grows to 3", growing, holds(61_657)),
		row("no minute, tick", withTick(hurried), breaks("two runs", 941)),
		row("no minute, tick, synced", withTick(synced), holds(9_446)),
		row("no minute, the old primary gets a replica",
			withMistakes(hurried, replicas.GrowsReplaced), breaks(twice, 2_242)),
		replicasRow("mistake, no minute without min-replicas-to-write", unset, breaks(twice, 381)),
	}
}
