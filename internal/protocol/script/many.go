package script

import (
	"fmt"
	"strings"
)

// Many is the variant of a script that handles many locks in one call. It takes all keys and
// arguments of the first lock, followed by only the per-lock ones of each further lock. The other
// keys and arguments must be the same for all locks.
//
// Nodes otherwise spend most of their time setting up scripts. Redis functions have the same cost,
// and plain commands cannot compare and set.
//
// The reply is an array. Its first element is the head: the part after the letter that all replies
// share. One element per lock follows, in order, with the single-lock reply minus the head. An
// empty element means an error; send that lock's call again on its own.
type Many struct {
	Script
	OwnKeys, OwnArgs int // the numbers of per-lock keys and arguments, which come first
}

// MaxMany is the maximum number of locks per call. The node serves no other client during a call.
const MaxMany = 64

// A shape gives a script's numbers of keys and arguments, in total and per lock.
type shape struct{ keys, args, ownKeys, ownArgs int }

// newScriptWithMany builds a script for one lock, and its Many variant. The text must define the
// variable head, and a function with the script's name. That function takes the per-lock keys and
// arguments. It returns the letter of the reply and the part that follows the head.
func newScriptWithMany(name, text string, s shape) *Script {
	one := newScript(name, text+fmt.Sprintf(`
local letter, rest = %s(%s)
return letter .. head .. rest
`, name, s.perLockArgs("", "")), s.keys)
	many := newScript(name+"_many", text+fmt.Sprintf(`
local replies, count = {head}, 1
local function take(...)
  local ok, letter, rest = pcall(%s, ...)
  count = count + 1
  replies[count] = not ok and '' or rest == '' and letter or letter .. rest
end
take(%s)
local a = %d
for k = %d, #KEYS - 1, %d do
  take(%s)
  a = a + %d
end
return replies
`, name, s.perLockArgs("", ""), s.args, s.keys, s.ownKeys,
		s.perLockArgs("k + ", "a + "), s.ownArgs), s.keys)
	one.Many = &Many{Script: *many, OwnKeys: s.ownKeys, OwnArgs: s.ownArgs}
	return one
}

// perLockArgs lists the per-lock keys and arguments as Lua expressions. key and arg are prefixed to
// the indexes.
func (s shape) perLockArgs(key, arg string) string {
	var list []string
	for i := range s.ownKeys {
		list = append(list, fmt.Sprintf("KEYS[%s%d]", key, i+1))
	}
	for i := range s.ownArgs {
		list = append(list, fmt.Sprintf("ARGV[%s%d]", arg, i+1))
	}
	return strings.Join(list, ", ")
}
