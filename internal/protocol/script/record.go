package script

import _ "embed"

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
	Announce = newScriptWithMany("announce",
		openText+conflictText+formerText+planText+readText+announceText,
		shape{keys: 2, args: 6, ownKeys: 1, ownArgs: 5})
	Result = usesSpares(newScriptWithMany("result",
		openText+prunedText+dropText+planText+marksText+fieldsText+offsetsText+resultText,
		shape{keys: 2, args: 5, ownKeys: 1, ownArgs: 4}))
	Waiting = newScriptWithMany("waiting", waitingText,
		shape{keys: 1, args: 1, ownKeys: 1, ownArgs: 1})
	StoreRetry = newScriptWithMany("retry", openText+retryText,
		shape{keys: 1, args: 2, ownKeys: 1, ownArgs: 2})
)

// IfDifferent is the mode of announce.lua for a refresh.
const IfDifferent = "?"
