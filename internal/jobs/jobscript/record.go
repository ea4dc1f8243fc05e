package jobscript

import (
	_ "embed"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

//go:embed plan.lua
var planText string

//go:embed conflict.lua
var conflictText string

//go:embed former.lua
var formerText string

//go:embed announce.lua
var announceText string

//go:embed result.lua
var resultText string

//go:embed waiting.lua
var waitingText string

//go:embed retry.lua
var retryText string

// The scripts that write to a job's hash without a lock.
var (
	Announce = script.NewWithMany("announce",
		openText+conflictText+formerText+planText+script.ReadText+announceText,
		script.Shape{Keys: 2, Args: 6, OwnKeys: 1, OwnArgs: 5},
		script.MayWait, script.OncePerServer, script.ParsedBy(ParseCommit))
	Result = script.NewWithMany("result",
		openText+prunedText+dropText+planText+marksText+script.FieldsText+offsetsText+resultText,
		script.Shape{Keys: 2, Args: 5, OwnKeys: 1, OwnArgs: 4},
		script.MayWait, script.OncePerServer, script.ParsedBy(ParseCommit), script.UsesSpares)
	Waiting = script.NewWithMany("waiting", waitingText,
		script.Shape{Keys: 1, Args: 1, OwnKeys: 1, OwnArgs: 1}, script.MayWait)
	StoreRetry = script.NewWithMany("retry", openText+retryText,
		script.Shape{Keys: 1, Args: 2, OwnKeys: 1, OwnArgs: 2}, script.MayWait)
)

// IfDifferent is the mode of announce.lua for a refresh.
const IfDifferent = "?"
