package fakenode

import (
	"testing"

	lua "github.com/yuin/gopher-lua"
)

func TestFastLibraryReturnsWhatTheOriginalDoes(t *testing.T) {
	t.Parallel()
	original, fast := lua.NewState(), newInterpreter().state
	results := func(l *lua.LState, call string) (all string) {
		defer l.SetTop(0)
		if l.DoString("return "+call) != nil {
			return "an error"
		}
		for i := range l.GetTop() {
			all += l.Get(i+1).Type().String() + ":" + l.Get(i+1).String() + "|"
		}
		return all
	}
	for _, call := range []string{
		`string.match('12 run', '^(%d+) (%a+)')`, `string.match('12 run', '^%a')`,
		`string.match('12 run', '%d')`, `string.match('12 run', '%d', 2)`, `string.match(false, '')`,
		`string.find('12 run', '%d')`, `string.find('12 run', '%d', 1, true)`, `string.find(12, '2')`,
		`table.concat({})`, `table.concat({1, '', -3, ''}, ' ')`, `table.concat({1.5, 2^40}, ' ')`,
		`table.concat({'a', 'b'}, ' ', 2)`, `table.concat({'a', false})`,
	} {
		for range 2 { // the second result may come from a cache
			if got, want := results(fast, call), results(original, call); got != want {
				t.Errorf("%s = %s, want %s", call, got, want)
			}
		}
	}
}
