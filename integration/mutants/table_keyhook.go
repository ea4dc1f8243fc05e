package mutants

// keyHookMutants change the refusal of a go-redis hook that renames keys.
var keyHookMutants = []Mutant{
	{
		Name:    "key hook: the probe shows nothing",
		Rule:    "a node does not vote if plain commands and scripts reach different keys",
		File:    "internal/redisnode/keyprobe.go",
		Old:     "deleted.Val() != 0",
		New:     "true",
		Package: "./redlock",
		Run:     "^TestRealAHookThatMissesTheKeysOfScriptsIsRefused$",
	},
	{
		Name:    "key hook: a vote counts beside a renamed key",
		Rule:    "each guarded batch shows a hook that came after the probe",
		File:    "quorum/internal/guard/keyhook.go",
		Old:     "voidVotes(batch, refusal)",
		New:     "_ = refusal",
		Package: "./redlock",
		Run:     "^TestRealAHookThatIsAddedLaterIsRefused$",
	},
	{
		Name:    "key hook: any error reply rules it out",
		Rule:    "a probe that a full server has refused is repeated",
		File:    "quorum/internal/guard/keyhook.go",
		Old:     `redisnode.HasCode(err, "NOPERM")`,
		New:     "redisnode.IsErrorReply(err)",
		Package: "./redlock",
		Run:     "^TestRealAFullServerDoesNotHideAHook$",
	},
}
