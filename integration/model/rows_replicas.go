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

func replicasRows() []Row {
	const twice = "two holders"
	one := replicas.Config{Servers: 1, LastTime: 16, Restarts: 2}
	pair := replicas.Config{Servers: 2, LastTime: 18, Promotions: 2}
	three := replicas.Config{Servers: 3, LastTime: 16, Promotions: 2}
	four := replicas.Config{Servers: 4, LastTime: 14, Promotions: 1}
	first, absence3, absence4 := pair, three, four
	first.Alone, first.Restarts = true, 1
	absence3.Absences, absence4.Absences = 1, 1
	pairTick, threeTick, clusterTick := first, three, three
	pairTick.Tick, threeTick.Tick, clusterTick.Tick, clusterTick.Cluster = true, true, true, true
	noOverlap := func(r *replicas.Rules) { r.DoubtsTheOverlap = false }
	need := func(n replicas.Need) func(*replicas.Rules) {
		return func(r *replicas.Rules) { r.Need = n }
	}
	return append([]Row{
		replicasRow("no replica, restarts with its data", one, holds(575)),
		replicasRow("pair", pair, holds(6_016)),
		replicasRow("pair/votes without its replica", pair, breaks(twice, 1_076),
			need(replicas.NoReplicas)),
		replicasRow("pair/held keys count without its replica", pair, breaks(twice, 2_514),
			func(r *replicas.Rules) { r.ExtendChecksNeed = false }),
		replicasRow("pair/held keys count during quarantine", pair, breaks(twice, 706),
			func(r *replicas.Rules) { r.ExtendChecksQuarantine = false }),
		replicasRow("pair/lag ignored", pair, breaks(twice, 459),
			func(r *replicas.Rules) { r.WaitForLag = false }),
		replicasRow("pair/an admission reaches the old primary", pair, breaks(twice, 4_603),
			func(r *replicas.Rules) { r.StampsAdmissions = false }),
		replicasRow("tick, pair", pairTick, holds(72_546)),
		replicasRow("tick, pair/overlap ignored", pairTick, breaks("two runs", 46_323), noOverlap),
		replicasRow("tick, 3 servers", threeTick, holds(106_007)),
		replicasRow("tick, cluster", clusterTick, holds(293_597)),
		replicasRow("tick, cluster/overlap ignored", clusterTick, breaks("two runs", 49_489), noOverlap),
		replicasRow("first replica, restart", first, holds(30_752)),
		replicasRow("3 servers", three, holds(42_623)),
		replicasRow("3 servers/quarantine starts without a majority", three, breaks(twice, 33_119),
			func(r *replicas.Rules) { r.AdmitChecksNeed = false }),
		replicasRow("3 servers/min-replicas-to-write 1 on the first", three, breaks(twice, 22_356),
			need(replicas.OneOnFirst)),
		replicasRow("3 servers, absence", absence3, holds(221_499)),
		replicasRow("3 servers, absence/a promoted replica always suffices", absence3,
			breaks(twice, 214_852), func(r *replicas.Rules) { r.OnlyPairs = false }),
		replicasRow("4 servers", four, holds(14_879)),
		replicasRow("4 servers/min-replicas-to-write 1 on all", four, breaks(twice, 22_016),
			need(replicas.OneReplica)),
		replicasRow("4 servers, absence", absence4, holds(137_671)),
		replicasRow("4 servers, absence/the server count decreases", absence4,
			breaks(twice, 1_084_923), func(r *replicas.Rules) { r.NeverFewer = false }),
	}, clusterRows()...)
}

// clusterRows check when a primary in a Redis Cluster may lower its number of servers.
func clusterRows() []Row {
	const twice = "two holders"
	pair := replicas.Config{Cluster: true, Servers: 2, LastTime: 14, Promotions: 1, Removals: 1}
	forgotten, three := pair, pair
	forgotten.ForgetsReplica = true
	three.Servers = 3
	four := replicas.Config{Cluster: true, Servers: 4, LastTime: 13, Promotions: 1, Removals: 1}
	restart := replicas.Config{Cluster: true, Servers: 3, LastTime: 14, Promotions: 1, Restarts: 1}
	replaced := restart
	replaced.Restarts, replaced.ForgetsPrimary = 0, true
	return []Row{
		replicasRow("cluster, pair", pair, holds(3_335)),
		replicasRow("cluster, pair/lowered although a listed replica is missing", pair,
			breaks(twice, 2_947), func(r *replicas.Rules) { r.AllListedConnected = false }),
		replicasRow("cluster, pair, a running replica is forgotten", forgotten,
			breaks(twice, 5_061)),
		replicasRow("cluster, 3 servers", three, holds(76_303)),
		replicasRow("cluster, 4 servers", four, holds(502_032)),
		replicasRow("cluster, old primary forgotten", replaced, holds(10_521)),
		replicasRow("cluster, old primary forgotten/lowered after a promotion", replaced,
			breaks(twice, 13_187), func(r *replicas.Rules) { r.NotAfterPromotion = false }),
		replicasRow("cluster, restart", restart, holds(27_538)),
		replicasRow("cluster, restart/lowered beside a primary without slots", restart,
			breaks(twice, 24_324), func(r *replicas.Rules) { r.NoSlotlessPrimary = false }),
	}
}
