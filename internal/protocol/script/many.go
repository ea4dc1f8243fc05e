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

// A Shape gives a script's numbers of keys and arguments, in total and per lock.
type Shape struct{ Keys, Args, OwnKeys, OwnArgs int }

// NewWithMany builds a script for one lock, and its Many variant. The text must define the
// variable head, and a function with the script's name. That function takes the per-lock keys and
// arguments. It returns the letter of the reply and the part that follows the head.
func NewWithMany(name, text string, s Shape, traits ...Trait) *Script {
	one := New(name, text+fmt.Sprintf(`
local letter, rest = %s(%s)
return letter .. head .. rest
`, name, s.perLockArgs("", "")), s.Keys)
	many := New(name+"_many", text+fmt.Sprintf(`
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
`, name, s.perLockArgs("", ""), s.Args, s.Keys, s.OwnKeys,
		s.perLockArgs("k + ", "a + "), s.OwnArgs), s.Keys)
	one.Many = &Many{Script: *many, OwnKeys: s.OwnKeys, OwnArgs: s.OwnArgs}
	return one.with(traits)
}

// perLockArgs lists the per-lock keys and arguments as Lua expressions. key and arg are prefixed to
// the indexes.
func (s Shape) perLockArgs(key, arg string) string {
	var list []string
	for i := range s.OwnKeys {
		list = append(list, fmt.Sprintf("KEYS[%s%d]", key, i+1))
	}
	for i := range s.OwnArgs {
		list = append(list, fmt.Sprintf("ARGV[%s%d]", arg, i+1))
	}
	return strings.Join(list, ", ")
}
