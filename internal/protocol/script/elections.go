package script

import _ "embed"

//go:embed elections.lua
var electionsText string

// Elections adds an election to the list that operators read.
var Elections = unordered(*newScript("elections", electionsText, 1))
