package mutants

func init() { All = append(All, lateRules...) }

// decided makes a mutant that the table of DecideLate has to notice.
func decided(m Mutant) Mutant {
	m.File, m.Package, m.Run = "quorum/late.go", "./quorum", "^TestDecideLate$"
	return m
}

const lateNodes = "^TestMiniredis$/^late$"

// lateRules are the mutants of the rules by which a missed tick is told, or run late, once.
var lateRules = []Mutant{
	decided(Mutant{Name: "one node is enough for a lost tick",
		Rule: "that a tick was lost counts only if one owner may have it on a majority",
		Old:  "if sure[owner]+silent+blank >= quorum {\n\t\t\treturn LateUndecided", New: "if sure[owner]+silent+blank > 0 {\n\t\t\treturn LateClosed"}),
	decided(Mutant{Name: "lost and then missed",
		Rule: "once a node has it that the tick was lost, it is closed only as that",
		Old:  "case verdict == TickFree && !sawCourse:", New: "case verdict == TickFree && !(sawCourse && unread < 0):"}),
	decided(Mutant{Name: "told again after most forgot it",
		Rule: "a tick that may have been told before most nodes forgot it is not told again",
		Old:  "if forgotten && len(lost) > 0 {", New: "if forgotten && len(lost) > len(reads) {"}),
	decided(Mutant{Name: "ends are overlooked",
		Rule: "a tick whose end is on any node was not lost",
		Old:  "case r.Answered && r.Ended:", New: "case r.Answered && r.Ended && r.Knows:"}),
	{Name: "a lost tick is taken, script",
		Rule: "a node takes no mark of a tick that has ended, or was told as lost",
		File: "internal/script/commit.lua",
		Old:  "return had[2] or isLater(had[1], fencing)", New: "return isLater(had[1], fencing)",
		Package: nodes, Run: lateNodes},
	{Name: "lost is written over an end, script",
		Rule:    "a tick that has ended is not closed as lost",
		File:    "internal/script/commit.lua",
		Old:     "outcome ~= 'try' and outcome ~= state or isLater(had[2], fencing)",
		New:     "isLater(had[2], fencing)",
		Package: nodes, Run: lateNodes},
	claimed("TestALongRunIsNotLost", Mutant{Name: "nobody looks at the run lock",
		Rule: "a tick is not lost while its replica has the run lock",
		File: "schedule/late.go",
		Old:  `gone := !held || runsAnother(r, runner, d)`, New: `gone := runner != "nobody"`}),
	claimed("TestTicksOfAnOutageAreToldOnce", Mutant{Name: "told without a commit",
		Rule: "only who has put on record that a tick was missed tells it",
		File: "schedule/late.go",
		Old:  "if c.close(ctx, found.missed, out, ttl, ErrTickMissed) {",
		New:  "if len(found.missed) > 0 {"}),
	claimed("TestATickOfAReplicaThatStoodStillIsRunLate", Mutant{Name: "lost at first sight",
		Rule: "who had a tick and did not begin it has time to say so",
		File: "schedule/look.go",
		Old:  "lostAfter = watchEvery + leastAgain", New: "lostAfter = 0"}),
	{Name: "any schedule of the job counts",
		Rule: "ticks from before the nodes knew this schedule were not missed",
		File: "quorum/planned.go",
		Old:  " || j.Plan.Words != words {", New: " {",
		Package: "./quorum", Run: "^TestWhatAMajorityRemembersOfAJob$"},
	claimed("TestATickThatRanBeforeTheNodesForgotItIsNotLost", Mutant{Name: "forgotten is lost",
		Rule: "a forgotten tick is told only if there is a sign that it did not run",
		File: "schedule/late.go",
		Old:  "&& !j.mayBeLost(r, ms)", New: "&& ms == 0"}),
	claimed("TestCrontabsOnTheDayOfAClockChange", Mutant{Name: "a daily crontab runs twice in autumn",
		Rule: "a crontab's only time in the repeated hour has one tick",
		File: "schedule/crontimes.go",
		Old:  "case previous > offset && ", New: "case false && "}),
	claimed("TestCrontabsOnTheDayOfAClockChange", Mutant{Name: "crontabs ignore the policy",
		Rule: "with RunAfterTransition, a time of day that the clocks skip has a tick",
		File: "schedule/crontimes.go",
		Old:  "if c.runAfter && ", New: "if false && "}),
}
