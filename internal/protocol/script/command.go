package script

import (
	"fmt"
	"slices"
	"strconv"
)

// A Command is a script with its arguments. All nodes share it, so it must not be modified after it
// is sent.
type Command struct {
	Script *Script

	// Key is the command's ordering key. Each node executes commands with the same Key one after
	// another, in the order of submission, unless their script is Unordered.
	Key string

	// Own holds the keys, followed by the arguments. If the script accepts many locks per call, Own
	// holds only the per-lock values and Common holds the rest. Elements are strings, integers or
	// pointers to them; a pointer saves an allocation.
	Own    []any
	Common *Common
}

// Common holds the keys and arguments that all locks of one script call share. Commands with equal
// Common can be combined into one message.
type Common struct{ Keys, Args []any }

// Parts are the values of a command, in the order in which they are sent.
type Parts struct{ OwnKeys, CommonKeys, OwnArgs, CommonArgs []any }

// Parts splits the command's values.
func (c *Command) Parts() Parts {
	keys := c.Script.Keys
	if c.Common == nil {
		return Parts{OwnKeys: c.Own[:keys], OwnArgs: c.Own[keys:]}
	}
	keys -= len(c.Common.Keys)
	return Parts{OwnKeys: c.Own[:keys], CommonKeys: c.Common.Keys,
		OwnArgs: c.Own[keys:], CommonArgs: c.Common.Args}
}

// Deref dereferences a pointer argument. Hooks on a user's client expect plain values.
func Deref(arg any) any {
	switch arg := arg.(type) {
	case *string:
		return *arg
	case *int64:
		return *arg
	case *uint64:
		return *arg
	}
	return arg
}

// Words returns the keys, followed by the arguments, as text.
func (c *Command) Words() []string {
	words := make([]string, 0, 16) // enough for most scripts
	p := c.Parts()
	for _, part := range [][]any{p.OwnKeys, p.CommonKeys, p.OwnArgs, p.CommonArgs} {
		for _, arg := range part {
			words = append(words, formatArg(arg))
		}
	}
	return words
}

func formatArg(arg any) string {
	switch arg := Deref(arg).(type) {
	case string:
		return arg
	case int64:
		return strconv.FormatInt(arg, 10)
	default:
		return fmt.Sprint(arg)
	}
}

// SharesWith reports whether two commands of one script differ only in their per-lock values.
func (c *Command) SharesWith(other *Command) bool {
	if c.Common == other.Common {
		return true
	}
	return slices.Equal(c.Common.Keys, other.Common.Keys) &&
		slices.Equal(c.Common.Args, other.Common.Args)
}
