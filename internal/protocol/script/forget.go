package script

import _ "embed"

//go:embed forget.lua
var forgetText string

var forget = New("forget", forgetText, 1, Unordered)

// Forget returns forget.lua with the number of keys for the given number of locks, from 1 to
// MaxMany. A node sees the same script for any number.
func Forget(locks int) *Script {
	s := *forget
	s.Keys += 2 * locks
	return &s
}
