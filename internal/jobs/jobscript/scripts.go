package jobscript

import (
	_ "embed"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

//go:embed marks.lua
var marksText string

//go:embed offsets.lua
var offsetsText string

//go:embed claim.lua
var claimText string

//go:embed open.lua
var openText string

//go:embed drop.lua
var dropText string

//go:embed commit.lua
var commitText string

//go:embed ticks.lua
var ticksText string

//go:embed jobs.lua
var jobsText string

//go:embed control.lua
var controlText string

// ControlRecords reads and writes what operators have asked of jobs.
var ControlRecords = script.New("control", controlText, 2, script.Timed, script.UsesSpares)

// The scripts for ticks. Claim includes the text of acquire.lua.
var (
	Claim = script.NewWithMany("claim",
		script.AcquireText+marksText+script.FieldsText+offsetsText+claimText,
		script.Shape{Keys: 4, Args: 12, OwnKeys: 2, OwnArgs: 2}, script.Timed, script.UsesSpares)
	Commit = script.NewWithMany("commit",
		openText+prunedText+dropText+marksText+script.FieldsText+offsetsText+commitText,
		script.Shape{Keys: 3, Args: 8, OwnKeys: 2, OwnArgs: 2}, script.NeedsKey, script.UsesSpares)
	Ticks = script.New("ticks",
		openText+prunedText+marksText+briefText+ticksText, 5, script.Timed, script.UsesSpares)
	Jobs = script.New("jobs", jobsText, 1, script.Timed)
)
