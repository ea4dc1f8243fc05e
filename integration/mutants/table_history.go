package mutants

// historyMutants show that the history checker notices two holders on real nodes. Their tests need
// a container engine.
var historyMutants = []Mutant{
	{
		Name:    "porcupine: majority off by one",
		Rule:    "any two majorities have a node in common",
		File:    "quorum/vote/majority.go",
		Old:     "return n/2 + 1",
		New:     "return max(n/2, 1)",
		Package: "./integration",
		Run:     "^TestScenariosHaveLegalHistories$/^disjoint_nodes$",
	},
	{
		Name:    "porcupine: release without owner check",
		Rule:    "only the owner releases a lock",
		File:    "internal/protocol/script/release.lua",
		Old:     "if holder ~= owner then",
		New:     "if holder == '' then",
		Package: "./integration",
		Run:     "^TestScenariosHaveLegalHistories$/^foreign_release$",
	},
	{
		Name:    "porcupine: missing keys counted",
		Rule:    "extend counts only nodes that still held our key",
		File:    "quorum/vote/hold.go",
		Old:     "case t.Ours >= quorum:\n\t\treturn HoldKept",
		New:     "case t.Ours+t.Nobody >= quorum:\n\t\treturn HoldKept",
		Package: "./integration",
		Run:     "^TestScenariosHaveLegalHistories$/^extend_after_flush$",
	},
	{
		Name: "porcupine: repaired keys counted",
		Rule: "a key that an extend has just set is no vote",
		File: "internal/protocol/script/extend.lua",
		Old:  "if not holder then\n    return '0', ''",
		New: "if not holder then\n    redis.call('SET', lock, owner, 'PX', ttl)\n" +
			"    return '+', ''",
		Package: "./integration",
		Run:     "^TestScenariosHaveLegalHistories$/^repair_race$",
	},
	{
		Name:    "history: all jobs are pruned in one burst",
		Rule:    "jobs that began together are pruned at different ticks",
		File:    "internal/jobs/jobscript/commit.lua",
		Old:     "drop(hash, job[2], ARGV[5], fencing)",
		New:     "drop(hash, job[2], ARGV[5])",
		Package: "./internal/testing/nodetest",
		Run:     "^TestJobsThatBeganTogetherArePrunedAtDifferentTicks$",
	},
}
