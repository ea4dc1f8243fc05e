package mutants

// jumpMutants change what a client does when the clocks of most nodes jump ahead.
var jumpMutants = []Mutant{
	{
		Name:    "jump: the client goes on at once",
		Rule:    "a client that sees most clocks jump waits for the holders whose keys ended early",
		File:    "internal/nodes/guard/clockwatch.go",
		Old:     "g.clock.addJump(j)",
		New:     "_ = g",
		Package: "./redlock/internal/guardtest",
		Run:     "^TestAJumpOfAllNodesGivesNoSecondHolder$",
	},
	{
		Name:    "jump: the part that passed for slewing is ignored",
		Rule:    "the wait covers the whole jump",
		File:    "internal/nodes/guard/dataset/jump.go",
		Old:     "unexplained+j.Slew",
		New:     "unexplained",
		Package: "./internal/nodes/guard/dataset",
		Run:     "^TestScenes$",
	},
	{
		Name:    "jump: the local wall clock explains nothing",
		Rule:    "a machine that was paused goes on once its clock shows the pause",
		File:    "internal/nodes/guard/dataset/jump.go",
		Old:     "j.Step - max(wallShift, 0)",
		New:     "j.Step - 0*wallShift",
		Package: "./internal/nodes/guard/dataset",
		Run:     "^TestScenes$",
	},
	{
		Name:    "jump: a later one replaces the wait",
		Rule:    "the longest wait counts",
		File:    "internal/nodes/guard/nodeclock.go",
		Old:     "c.jumpLeft(j, now) > c.jumpLeft(c.jump, now)",
		New:     "c.jumpLeft(j, now) > 0",
		Package: "./redlock/internal/guardtest",
		Run:     "^TestASmallJumpDoesNotShortenTheWaitAfterALargeOne$",
	},
}
