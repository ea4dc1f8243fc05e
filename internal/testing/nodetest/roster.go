package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

// rosterCases test roster.lua, elections.lua and peek.lua.
var rosterCases = []testCase{
	{"the roster lists the others until they leave or expire", func(f *fixture) {
		now, key := f.now(), f.keys.Hash
		f.Data.SetHash(key, map[string]string{"old": "1 x", "damaged": "x",
			"future": fmt.Sprint(now+600_000, " x"), "long": fmt.Sprint(now, " ", longText)}, 0)
		for _, step := range [][3]string{
			{"a", "1,2", "+"}, {"b", "3", "+\na 1,2"}, {"a", "4", "+\nb 3"}, {"a", "", "+"}, {"b", "3", "+"},
		} {
			if got := f.text(Command(jobscript.Roster, key, step[0], step[1],
				3_600_000)); got != step[2] {
				f.Errorf("after %q: got %q, want %q", step[:2], got, step[2])
			}
		}
		f.wantTTL(key, time.Hour)
	}},
	{"an announcement lists an election, and survives a key of another type", func(f *fixture) {
		f.Data.Set(f.keys.Lock, "text", time.Minute)
		for _, key := range []string{f.keys.Lock, f.keys.Jobs, f.keys.Jobs} {
			f.text(Command(jobscript.Elections, key, "cron", 3_600_000))
		}
		page, _, err := jobscript.ParseJobPage(f.text(Command(jobscript.Jobs, f.keys.Jobs, "", "")))
		if err != nil || len(page) != 1 || page[0].Name != "cron" {
			f.Errorf("got %v, %v, want only cron", page, err)
		}
		f.wantTTL(f.keys.Jobs, time.Hour)
	}},
	{"a peek prefers the result, and survives a key of another type", func(f *fixture) {
		hash, lock := f.keys.Hash, f.keys.Lock
		f.Data.Set(lock, "holder", time.Minute)
		f.Data.SetHash(hash, map[string]string{"t1": "7 once a", "t2": "8 once b",
			"e2": "8 1 ok 0 0 b\n" + longText, "t3": "damaged"}, week)
		got, err := jobscript.ParsePeeks(f.text(Command(jobscript.PeekOf(5),
			lock, lock, hash, lock, hash, lock, hash, hash, hash, lock, "locks", 1, 1, 2, 3, 4)), 5)
		if err != nil {
			f.Fatal(err)
		}
		f.wantMinute(got[1].LockTTL - time.Millisecond)
		want := []jobscript.Peek{{},
			{Record: jobscript.TickRecord{Fencing: 7, State: "once", Owner: "a"},
				Holder: "holder", LockTTL: got[1].LockTTL},
			{Result: jobscript.RunResult{Fencing: 8, Attempt: 1,
				Outcome: "ok", Began: time.UnixMilli(0).UTC(), Owner: "b", Err: longText[:686]}}, {}, {}}
		if !slices.Equal(got, want) {
			f.Errorf("got %+v, want %+v", got, want)
		}
	}},
	{"the largest peek fits into one call", func(f *fixture) {
		const n = jobscript.MaxPeeks
		words := slices.Concat(slices.Repeat([]any{f.keys.Hash, f.keys.Lock}, n), []any{""},
			slices.Repeat([]any{1}, n))
		if _, err := jobscript.ParsePeeks(f.text(Command(jobscript.PeekOf(n), words...)),
			n); err != nil {
			f.Error(err)
		}
	}},
}

var longText = strings.Repeat("x", 1000)
