package nodetest

import (
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
)

// prunedCases test pruned.lua, hold.lua and unrecorded.lua.
var prunedCases = []testCase{
	{"ticks that did not succeed count once, whether they are left out or pruned", func(f *fixture) {
		const want = "[miss 2 1 2  lost 1 4 4 ]"
		f.storeOutcomes(script.StateMiss, script.StateMiss, script.OutcomeOK, script.OutcomeLost,
			script.OutcomeOK)
		f.wantPruned(want)
		f.closeMissed("200")
		f.wantRecord(1, "")
		f.wantPruned(want)
	}},
	{"a repeated commit counts nothing again", func(f *fixture) {
		f.storeOutcomes()
		ticks := ""
		for at := 1000; at < 1050; at++ {
			ticks += fmt.Sprint(" ", at)
		}
		for range 2 {
			f.closeMissed(ticks)
			f.wantPruned("[miss 42 1000 1041 ]")
		}
	}},
	{"unrecorded ticks count once, and only in an existing hash", func(f *fixture) {
		count := func(line string) {
			f.parsed(Command(script.Unrecorded, f.keys.Hash, line, 1), script.ParseCommit, script.Done)
		}
		count("miss 5 1 5 1")
		f.wantPruned("[]")
		f.storeOutcomes()
		count("miss 5 1 5 1")
		count("miss 2 6 7 1")
		count("miss 2 6 7 1")
		count("miss 1 700000 700000 1")
		f.wantPruned("[miss 7 1 7 1 miss 1 700000 700000 1]")
	}},
	{"a hold keeps and lists ticks until it expires", func(f *fixture) {
		hold := func(at, ttl int) {
			f.parsed(Command(script.Hold, f.keys.Hash, at, at, ttl), script.ParseCommit, script.Done)
		}
		f.storeOutcomes(script.StateMiss, script.StateMiss, script.StateMiss, script.OutcomeOK)
		hold(2, 600_000)
		hold(3, 600_000)
		f.closeMissed("200")
		f.wantOldTicks(8, "results", "[4 3 2]")
		hold(2, 0)
		f.closeMissed("201")
		f.wantOldTicks(100, "results", "[4]")
	}},
}

// closeMissed commits ticks as missed, which prunes the hash.
func (f *fixture) closeMissed(ticks string) {
	f.Helper()
	f.Data.Set(f.keys.Lock, "ql1:me/1", time.Minute)
	f.commitState("ql1:me/1", ticks, script.StateMiss, 8, script.Done)
}

// wantPruned checks the spans that ticks.lua returns beside the newest eight ticks.
func (f *fixture) wantPruned(want string) {
	f.Helper()
	job, err := script.ParseTicks(f.text(ticksWith(f.keys, 8, "results")))
	if got := fmt.Sprint(job.Pruned); err != nil || got != want {
		f.Errorf("got the spans %s, %v; want %s", got, err, want)
	}
}
