package mutants

// countedMutants are the mutants that count a reply of a failed batch, or one server twice.
var countedMutants = []Mutant{
	{
		Name:    "counted: a renewal in a failed batch",
		Rule:    "a reply that the guard has not checked proves no held key",
		File:    "quorum/internal/member/request.go",
		Old:     "call.Guarded || call.Command.Script.NeedsKey",
		New:     "call.Guarded",
		Package: "./quorum/internal/member",
		Run:     "^TestWhichRepliesOfAFailedBatchCount$",
	},
	{
		Name:    "counted: the renewal of a duplicate",
		Rule:    "a key on the server of another node proves nothing",
		File:    "quorum/internal/guard/replicaset.go",
		Old:     "g.checkOwnServer(ctx, state.Identity)",
		New:     "g.checkOwnServer(ctx, \"\")",
		Package: "./redlock",
		Run:     "^TestOneServerDoesNotRenewALockTwice$",
	},
	{
		Name:    "counted: a duplicate with TrustReplicas",
		Rule:    "TrustReplicas does not vouch for the addresses",
		File:    "quorum/internal/guard/run.go",
		Old:     " || g.hasOtherNodes()",
		New:     "",
		Package: "./redlock",
		Run:     "^TestOneServerDoesNotRenewALockTwice$",
	},
	{
		Name:    "counted: the read of a known duplicate",
		Rule:    "no reply of a known duplicate counts",
		File:    "quorum/internal/guard/run.go",
		Old:     "g.discardIfDuplicate(batch)",
		New:     "",
		Package: "./redlock",
		Run:     "^TestADuplicateAnswersNoReadUntilItsAddressIsBack$",
	},
	{
		Name:    "counted: a vote after a move during the handshake",
		Rule:    "only the dataset on the described server votes",
		File:    "quorum/internal/guard/run.go",
		Old:     "g.checkOwnServer(ctx, id)",
		New:     "g.checkOwnServer(ctx, \"\")",
		Package: "./redlock",
		Run:     "^TestAnAddressThatMovesDuringTheHandshakeGetsNoVote$",
	},
	{
		Name:    "counted: a new ID costs a vote",
		Rule:    "a vote that the check for a duplicate has skipped is repeated after the handshake",
		File:    "quorum/internal/guard/readmit.go",
		Old:     "errors.Is(c.Err, errDatasetChanged)",
		New:     "errors.Is(c.Err, errDatasetChanged) && !errors.Is(c.Err, ErrSkipped)",
		Package: "./redlock",
		Run:     "^TestANewIDOfTheSameServerCostsNoVote$",
	},
}
