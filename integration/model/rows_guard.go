package model

import (
	"slices"

	"github.com/quorumlock/quorumlock/integration/model/guard"
	"github.com/quorumlock/quorumlock/integration/model/search"
)

const voteForOther = "a vote for B while A's lock is valid"

func guardRows() []Row {
	return slices.Concat(guardServer(), guardPair(), guardCutOff(), guardShortCuts(), guardKeep())
}

func guardRow(name, label string, c guard.Config, w Want) Row {
	return Row{
		Name: "guard/" + name, Label: label, Want: w,
		rules: c.Rules, sound: guard.Sound(),
		check: func(limit int) search.Report { return guard.Check(c, limit) },
	}
}

// guardWith returns c with changed rules.
func guardWith(c guard.Config, changes ...func(*guard.Rules)) guard.Config {
	for _, change := range changes {
		change(&c.Rules)
	}
	return c
}

func guardEvidence(w guard.Evidence) func(*guard.Rules) {
	return func(r *guard.Rules) { r.Evidence = w }
}

// guardIgnoreLag removes the replication lag from the quarantine. A pair does not need it unless a
// server is cut off.
func guardIgnoreLag(r *guard.Rules) { r.WaitForLag = false }

func guardServer() []Row {
	restart := guard.Config{Rules: guard.Sound(), LastTime: 9, Restarts: 1, Snapshots: 1}
	restarts2 := guard.Config{Rules: guard.Sound(), LastTime: 9, Restarts: 2, Snapshots: 2}
	return []Row{
		guardRow("restarts, snapshots", "G2", restarts2, holds(17_209)),
		guardRow("restarts, snapshots/script, checked by EVAL", "G1",
			guardWith(restarts2, guardEvidence(guard.ScriptChecked)), holds(46_237)),
		guardRow("restart, snapshot/marker alone", "",
			guardWith(restart, guardEvidence(guard.MarkerOnly)), breaks(voteForOther, 534)),
		guardRow("restart, snapshot/script, by SCRIPT LOAD", "G1",
			guardWith(restart, guardEvidence(guard.ScriptLoaded)), breaks(voteForOther, 2_073)),
		guardRow("restart, snapshot/script, by EVAL", "G1",
			guardWith(restart, guardEvidence(guard.ScriptEvaled)), breaks(voteForOther, 2_073)),
	}
}

func guardPair() []Row {
	failBack := guard.Config{Rules: guard.Sound(), LastTime: 9, FailOvers: 2}
	failOvers2 := guard.Config{
		Rules: guard.Sound(), LastTime: 11, FailOvers: 2, Restarts: 1, Snapshots: 1,
	}
	failOvers3 := guard.Config{
		Rules: guard.Sound(), LastTime: 9, FailOvers: 3, Restarts: 1, Snapshots: 1,
	}
	runID := func(r *guard.Rules) { r.ReplicationID = false }
	script := guardEvidence(guard.ScriptChecked)
	return []Row{
		guardRow("two failovers", "G2", failOvers2, holds(656_968)),
		guardRow("three failovers/lag ignored", "G2",
			guardWith(failOvers3, guardIgnoreLag), holds(2_063_871)),
		guardRow("failback/run ID", "G2", guardWith(failBack, runID), breaks(voteForOther, 888)),
		guardRow("failback/run ID, lag ignored", "G2",
			guardWith(failBack, guardIgnoreLag, runID), breaks(voteForOther, 677)),
		guardRow("failback/script and run ID, lag ignored", "G2",
			guardWith(failBack, guardIgnoreLag, script, runID), breaks(voteForOther, 1_134)),
		guardRow("failback/script, lag ignored", "G2",
			guardWith(failBack, guardIgnoreLag, script), breaks(voteForOther, 1_410)),
	}
}

// guardCutOff returns the rows in which the old primary may keep running. The clock must pass 11,
// when both quarantines are over: first the one before A's grant, then the one before B's.
func guardCutOff() []Row {
	cutOff := guard.Config{Rules: guard.Sound(), LastTime: 13, FailOvers: 1, CutOff: true}
	restart := cutOff
	restart.FailOvers, restart.Restarts = 2, 1
	noMinReplicas := func(r *guard.Rules) { r.MinReplicas = false }
	return []Row{
		guardRow("cut off", "G3", cutOff, holds(5_055)),
		guardRow("cut off, restart", "G3", restart, holds(569_660)),
		guardRow("cut off/no min-replicas", "G3",
			guardWith(cutOff, noMinReplicas), breaks(voteForOther, 5_253)),
		guardRow("cut off/lag ignored", "G3",
			guardWith(cutOff, guardIgnoreLag), breaks(voteForOther, 2_186)),
		guardRow("cut off/neither", "G3",
			guardWith(cutOff, noMinReplicas, guardIgnoreLag), breaks(voteForOther, 2_194)),
	}
}

func guardShortCuts() []Row {
	config := func(change func(*guard.Config)) guard.Config {
		c := guard.Config{Rules: guard.Sound(), LastTime: 9}
		change(&c)
		return c
	}
	flush := config(func(c *guard.Config) { c.Flushes = 1 })
	flushRestart := config(func(c *guard.Config) { c.Flushes, c.Restarts, c.Snapshots = 1, 1, 1 })
	slowBoot := config(func(c *guard.Config) { c.SlowBoots = 1 })
	failOver := config(func(c *guard.Config) { c.FailOvers = 1 })
	failBack := config(func(c *guard.Config) { c.FailOvers, c.Flushes = 2, 1 })
	moves := config(func(c *guard.Config) { c.FailOvers, c.Moves = 1, true })
	movesFlush := config(func(c *guard.Config) { c.FailOvers, c.Flushes, c.Moves = 2, 1, true })

	as := func(s guard.ShortCut) func(*guard.Rules) {
		return func(r *guard.Rules) { r.ShortCut = s }
	}
	return []Row{
		guardRow("flush/new by its uptime", "G4a",
			guardWith(flush, as(guard.ByUptime)), breaks(voteForOther, 53)),
		guardRow("flush/new by the script cache", "G4a",
			guardWith(flush, as(guard.ByScriptCache)), holds(160)),
		guardRow("flush, restart/new by script and counters", "G4a",
			guardWith(flushRestart, as(guard.ByCounters)), holds(10_030)),
		guardRow("failover/new by the script cache", "G4b",
			guardWith(failOver, guardIgnoreLag, as(guard.ByScriptCache)),
			breaks(voteForOther, 164)),
		guardRow("failback, flush/new by script and counters", "G4b",
			guardWith(failBack, guardIgnoreLag, as(guard.ByCounters)), holds(15_188)),
		guardRow("address moves/new by script and counters", "G4c",
			guardWith(moves, guardIgnoreLag, as(guard.ByCounters)),
			breaks(voteForOther, 164)),
		guardRow("slow boot/new by script and counters", "G4d",
			guardWith(slowBoot, as(guard.ByCounters)), breaks(voteForOther, 156)),
		guardRow("slow boot", "G4d", slowBoot, holds(424)),
		guardRow("address moves, flush/lag ignored", "G4",
			guardWith(movesFlush, guardIgnoreLag), holds(25_280)),
	}
}

// guardKeep returns the rows in which a new identity can take over the marker.
func guardKeep() []Row {
	synced := guard.Config{
		Rules: guard.Sound(), LastTime: 9, TrustAOF: true, Synced: true, Restarts: 2, Flushes: 1,
	}
	restored := synced
	restored.Snapshots = 1
	unsynced := restored
	unsynced.Synced = false
	pair := guard.Config{
		Rules: guard.Sound(), LastTime: 9, TrustAOF: true, Synced: true, Restarts: 2, FailOvers: 1,
	}
	restart := guard.Config{Rules: guard.Sound(), LastTime: 9, IDChanges: 1, Restarts: 1, Snapshots: 1}
	failBack := guard.Config{Rules: guard.Sound(), LastTime: 9, IDChanges: 1, FailOvers: 2}
	return []Row{
		guardRow("AOF", "", synced, holds(6_586)),
		guardRow("AOF/restored from a backup", "", restored, breaks(voteForOther, 4_719)),
		guardRow("AOF not synced", "", unsynced, holds(33_251)),
		guardRow("AOF not synced/trusted", "",
			guardWith(unsynced, func(r *guard.Rules) { r.CheckSync = false }),
			breaks(voteForOther, 3_638)),
		guardRow("AOF, failover", "", pair, holds(61_373)),
		guardRow("AOF, failover/trusted", "",
			guardWith(pair, func(r *guard.Rules) { r.CheckPair = false }),
			breaks(voteForOther, 20_858)),
		guardRow("new ID, restart", "", restart, holds(17_440)),
		guardRow("new ID, restart/any process", "",
			guardWith(restart, func(r *guard.Rules) { r.CheckProcess = false }),
			breaks(voteForOther, 2_876)),
		guardRow("new ID, failback", "", failBack, holds(46_151)),
		guardRow("new ID, failback/by the previous ID", "",
			guardWith(failBack, func(r *guard.Rules) { r.CheckReplicated = false }),
			breaks(voteForOther, 12_040)),
	}
}
