package jobscript

import (
	_ "embed"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

//go:embed elections.lua
var electionsText string

// Elections adds an election to the list that operators read.
var Elections = script.New("elections", electionsText, 1, script.Unordered)
