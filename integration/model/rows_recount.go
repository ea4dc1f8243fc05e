package model

import "github.com/quorumlock/quorumlock/integration/model/replicas"

// recountRows check when a primary behind a plain address may lower its number of servers.
func recountRows() []Row {
	const twice = "two holders"
	node := func(servers int, address replicas.Address) replicas.Config {
		return replicas.Config{Servers: servers, Address: address, Promotions: 1}
	}
	refusing2, refusing3 := node(2, replicas.LeadsToAll), node(3, replicas.LeadsToAll)
	refusing2.MinReplicas, refusing2.Absences, refusing2.Restarts = true, 1, 1
	refusing3.MinReplicas, refusing3.Absences = true, 1
	stopped2, stopped3 := node(2, replicas.MovesAfterStop), node(3, replicas.MovesAfterStop)
	stopped2.Absences, stopped2.Restarts, stopped2.Promotions = 1, 1, 2
	prompt, tick := node(2, replicas.MovesPromptly), node(2, replicas.MovesPromptly)
	tick.TickInPause = true
	silent2, silent4 := node(2, replicas.LeadsToAll), node(4, replicas.LeadsToAll)
	silent2.Silent, silent4.Silent = true, true
	prompt3 := node(3, replicas.MovesPromptly)
	return []Row{
		replicasRow("address, pair, min-replicas-to-write", refusing2, holds(7_421)),
		replicasRow("address, 3 servers, min-replicas-to-write", refusing3, holds(45_108)),
		replicasRow("address, pair, stopped first", stopped2, holds(69_191)),
		replicasRow("address, 3 servers, stopped first", stopped3, holds(4_350)),
		replicasRow("address, pair", prompt, holds(7_370)),
		replicasRow("address, pair/checked on an old connection", prompt, breaks(twice, 8_804),
			func(r *replicas.Rules) { r.NewConnection = false }),
		replicasRow("address, pair/no wait", prompt, breaks(twice, 5_391),
			func(r *replicas.Rules) { r.WaitForAddress = false }),
		replicasRow("address, pair/no quarantine", prompt, breaks(twice, 6_904),
			func(r *replicas.Rules) { r.QuarantineBeforeRecount = false }),
		replicasRow("address, tick", tick, holds(12_145)),
		replicasRow("address, tick/the pause is caught up", tick, breaks("two runs", 11_917),
			func(r *replicas.Rules) { r.DoubtsThePause = false }),
		replicasRow("address, 3 servers", prompt3, holds(48_764)),
		replicasRow("address, 3 servers/a promoted minority waits too", prompt3,
			breaks(twice, 177_134), func(r *replicas.Rules) { r.PromotedNeedsHalf = false }),
		replicasRow("address, 4 servers", node(4, replicas.MovesPromptly), holds(526_912)),
		replicasRow("address, silence", silent2, holds(907)),
		replicasRow("address, silence/silent replicas ignored", silent2, breaks(twice, 2_583),
			func(r *replicas.Rules) { r.NoSilentReplica = false }),
		replicasRow("address, silence/gaps ignored", silent2, breaks(twice, 565),
			func(r *replicas.Rules) { r.NoGap = false }),
		replicasRow("address, 4 servers, silence", silent4, holds(85_642)),
		// The two setups that the manual rules out.
		replicasRow("address leads to both", node(2, replicas.LeadsToAll), breaks(twice, 1_890)),
		replicasRow("address moves late", node(2, replicas.MovesLate), breaks(twice, 3_376)),
	}
}
