package fakenode

import (
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// speedUpLibrary replaces the library functions in which simulations would spend most of their
// time. Each replacement handles the usual arguments, and passes all others to the original.
func speedUpLibrary(l *lua.LState) {
	wrap := func(library, name string, with func(lua.LGFunction) lua.LGFunction) {
		f := l.GetField(l.GetGlobal(library), name).(*lua.LFunction)
		f.GFunction = with(f.GFunction)
	}
	wrap("string", "match", cacheMatches)
	wrap("string", "find", cacheMatches)
	wrap("table", "concat", fastConcat)
}

// The limits of a cache of matches: its entries, and the bytes of a text.
const (
	maxCachedMatches = 1 << 14
	maxCachedText    = 256
)

// cacheMatches remembers the results of a function of a text and a pattern. The interpreter
// compiles the pattern for each call, and all replicas read the same fields from all nodes.
func cacheMatches(match lua.LGFunction) lua.LGFunction {
	cache := make(map[[2]lua.LString][]lua.LValue)
	return func(l *lua.LState) int {
		text, isText := l.Get(1).(lua.LString)
		pattern, isPattern := l.Get(2).(lua.LString)
		if !isText || !isPattern || l.GetTop() > 2 || len(text) > maxCachedText {
			return match(l)
		}
		key := [2]lua.LString{text, pattern}
		if results, ok := cache[key]; ok {
			for _, value := range results {
				l.Push(value)
			}
			return len(results)
		}
		results := make([]lua.LValue, match(l))
		for i := range results {
			results[i] = l.Get(i - len(results))
		}
		if len(cache) == maxCachedMatches {
			clear(cache)
		}
		cache[key] = results
		return len(results)
	}
}

// fastConcat joins a whole list of strings and small integers, without copying it to the stack.
func fastConcat(concat lua.LGFunction) lua.LGFunction {
	var joined []byte
	return func(l *lua.LState) int {
		if l.GetTop() > 2 {
			return concat(l)
		}
		list, separator := l.CheckTable(1), l.OptString(2, "")
		joined = joined[:0]
		for i := range list.Len() {
			value := list.RawGetInt(i + 1)
			if text, ok := value.(lua.LString); ok {
				joined = append(joined, text...)
			} else if n, ok := value.(lua.LNumber); ok && n == lua.LNumber(int32(n)) {
				joined = strconv.AppendInt(joined, int64(n), 10)
			} else {
				return concat(l)
			}
			joined = append(joined, separator...)
		}
		return result(l, lua.LString(strings.TrimSuffix(string(joined), separator)))
	}
}
