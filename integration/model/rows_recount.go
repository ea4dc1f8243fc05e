package model

import "github.com/quorumlock/quorumlock/integration/model/replicas"

// recountRows check when a primary behind a plain address may lower its number of servers. These
// rules must suffice for clients that do not follow the address.
func recountRows() []Row {
	const twice = "two holders"
	node := func(servers int, address replicas.Address, f faults) replicas.Config {
		return replicas.Config{Servers: servers, Address: address, Faults: f, OldClients: true}
	}
	losses := faults{Promotions: 1, Absences: 1, Losses: 1}
	refusing := withMistakes(node(3, replicas.LeadsToAll, losses), replicas.KeepsUncounted)
	refusing.MinReplicas = true
	stopped := withMistakes(node(2, replicas.MovesAfterStop, losses), replicas.KeepsUncounted)
	pair := node(2, replicas.MovesUnevenly, onePromotion)
	three := node(3, replicas.MovesUnevenly, onePromotion)
	four := node(4, replicas.MovesPromptly, onePromotion)
	rollback := withMistakes(node(2, replicas.MovesPromptly, onePromotion), replicas.RollsBack)
	restart := faults{Promotions: 1, Restarts: 1}
	rebooted := node(2, replicas.MovesUnevenly, restart)
	anySnapshot := func(r *replicas.Rules) { r.PromotedHasReplicated = false }
	silent := node(2, replicas.LeadsToAll, onePromotion)
	silent.Silent = true
	silent4 := silent
	silent4.Servers = 4
	return []Row{
		replicasRow("recount, min-replicas-to-write", refusing, holds(40_117)),
		replicasRow("recount, min-replicas-to-write/an empty server counts as alone", refusing,
			breaks(twice, 7_671), ignoreSetting),
		// docs/failovers.md states this limit: an empty primary doubts no ticks.
		replicasRow("recount, min-replicas-to-write, tick on an empty primary", withTick(refusing),
			breaks("two runs", 62_480)),
		replicasRow("recount, stopped first", stopped, holds(1_502)),
		replicasRow("recount, stopped first, tick", withTick(stopped), holds(5_349)),
		replicasRow("recount, 3 servers, stopped first",
			node(3, replicas.MovesAfterStop, onePromotion), holds(102)),
		replicasRow("recount, pair", pair, holds(247)),
		replicasRow("recount, pair/checked on an old connection", pair, breaks(twice, 341),
			func(r *replicas.Rules) { r.NewConnection = false }),
		replicasRow("recount, pair/no wait", pair, breaks(twice, 305),
			func(r *replicas.Rules) { r.WaitForAddress = false }),
		replicasRow("recount, reboot", rebooted, holds(1_971)),
		replicasRow("recount, reboot/a snapshot passes for a promotion", rebooted,
			breaks(twice, 1_652), anySnapshot),
		replicasRow("recount, reboot, tick", withTick(rebooted), holds(7_468)),
		replicasRow("recount, reboot, tick/a snapshot passes for a promotion", withTick(rebooted),
			breaks("two runs", 5_540), anySnapshot),
		replicasRow("recount, reboot, two failovers",
			node(2, replicas.MovesUnevenly, faults{Promotions: 2, Restarts: 2}), holds(20_430)),
		replicasRow("recount, reboot, 3 servers",
			node(3, replicas.MovesUnevenly, restart), holds(6_248)),
		replicasRow("recount, reboot, 4 servers",
			node(4, replicas.MovesPromptly, restart), holds(10_938)),
		replicasRow("recount, 3 servers", three, holds(785)),
		replicasRow("recount, 3 servers/a promoted minority waits too", three,
			breaks(twice, 1_934), func(r *replicas.Rules) { r.PromotedNeedsHalf = false }),
		replicasRow("recount, 4 servers", four, holds(967)),
		replicasRow("recount, rollback", rollback, holds(353)),
		replicasRow("recount, rollback/no quarantine", rollback, breaks(twice, 363),
			func(r *replicas.Rules) { r.QuarantineBeforeRecount = false }),
		replicasRow("recount, rollback/a gap counts as quarantine", rollback,
			breaks(twice, 359), func(r *replicas.Rules) { r.GapRestartsQuarantine = false }),
		replicasRow("recount, tick", withTick(rollback), holds(1_215)),
		replicasRow("recount, tick/the pause is caught up", withTick(rollback),
			breaks("two runs", 1_215), func(r *replicas.Rules) { r.DoubtsThePause = false }),
		replicasRow("recount, silence", silent, holds(112)),
		replicasRow("recount, silence/silent replicas ignored", silent, breaks(twice, 179),
			func(r *replicas.Rules) { r.NoSilentReplica = false }),
		replicasRow("recount, silence/gaps ignored", silent, breaks(twice, 227),
			func(r *replicas.Rules) { r.NoGap = false }),
		// This holds only for one promotion; see mistakeRows.
		replicasRow("recount, 4 servers, silence", silent4, holds(523)),
	}
}
