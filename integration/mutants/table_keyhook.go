package mutants

// keyHookMutants change the refusal of a go-redis hook that renames keys.
var keyHookMutants = []Mutant{
	{
		Name:    "key hook: the probe shows nothing",
		Rule:    "a node does not vote if plain commands and scripts reach different keys",
		File:    "internal/redis/goredis/keyprobe.go",
		Old:     "return err == nil && plain != script, err",
		New:     "return plain == script+\"!\", err",
		Package: "./redlock/internal/servertest",
		Run:     "^TestRealAHookThatMissesTheKeysOfScriptsIsRefused$",
	},
	{
		Name:    "key hook: a vote counts beside a renamed key",
		Rule:    "each guarded batch shows a hook that came after the probe",
		File:    "internal/nodes/guard/keyhook.go",
		Old:     "voidVotes(batch, refusal)",
		New:     "_ = refusal",
		Package: "./redlock/internal/servertest",
		Run:     "^TestRealAHookThatIsAddedLaterIsRefused$",
	},
	{
		Name:    "key hook: a ClusterClient's own hooks are not probed",
		Rule:    "scripts bypass those hooks",
		File:    "internal/redis/goredis/keyprobe.go",
		Old:     "return plain != key && plain != script, nil",
		New:     "return false, nil",
		Package: "./redlock/internal/servertest",
		Run:     "^TestAHookOfAClusterClientIsRefused$",
	},
}
