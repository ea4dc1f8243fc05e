package nodetest

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// prunedCases test pruned.lua, hold.lua and unrecorded.lua.
var prunedCases = []testCase{
	{"ticks that did not succeed count once, whether they are left out or pruned", func(f *fixture) {
		const want = "[miss 2 1 2  lost 1 4 4 ]"
		f.storeOutcomes(jobscript.StateMiss, jobscript.StateMiss, jobscript.OutcomeOK,
			jobscript.OutcomeLost, jobscript.OutcomeOK)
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
			f.parsed(Command(jobscript.Unrecorded, f.keys.Hash, line, 1),
				jobscript.ParseCommit, script.Done)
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
	{"a full list says since when each kind is complete", func(f *fixture) {
		count := func(kind string, at int) {
			line := fmt.Sprintf("%s 1 %d %[2]d ", kind, at*1_000_000)
			f.parsed(Command(jobscript.Unrecorded, f.keys.Hash, line, 1),
				jobscript.ParseCommit, script.Done)
		}
		f.storeOutcomes()
		count(jobscript.StateMiss, 1)
		for at := 2; at <= 8; at++ {
			count(jobscript.OutcomeLost, at)
		}
		f.wantSpansSince(jobscript.SpansSince{})
		count(jobscript.OutcomeLost, 9)
		count(jobscript.OutcomeLost, 10)
		f.wantSpansSince(jobscript.SpansSince{Miss: 1_000_001, Lost: 2_000_001})

		// An earlier version writes the list without its last line.
		old := "miss 1 5 5 " + strings.Repeat("\nlost 1 7 7 ", 7)
		f.Data.SetHash(f.keys.Hash, map[string]string{"pruned": old}, time.Hour)
		f.wantSpansSince(jobscript.SpansSince{Miss: 5, Lost: 5, Fail: 5})
		count(jobscript.OutcomeLost, 11)
		f.wantSpansSince(jobscript.SpansSince{Miss: 6, Lost: 5, Fail: 5})

		// The record of a release has no full list, so this pins the stored form of the last line.
		f.Data.SetHash(f.keys.Hash, map[string]string{"pruned": old + "\nsince:1,2,3"}, time.Hour)
		f.wantSpansSince(jobscript.SpansSince{Miss: 1, Lost: 2, Fail: 3})
		count(jobscript.OutcomeLost, 12)
		f.wantSpansSince(jobscript.SpansSince{Miss: 6, Lost: 2, Fail: 3})
	}},
	{"a hold keeps and lists ticks until it expires", func(f *fixture) {
		hold := func(at, ttl int) {
			f.parsed(Command(jobscript.Hold, f.keys.Hash, at, at, ttl),
				jobscript.ParseCommit, script.Done)
		}
		f.storeOutcomes(jobscript.StateMiss, jobscript.StateMiss, jobscript.StateMiss,
			jobscript.OutcomeOK)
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
	f.commitState("ql1:me/1", ticks, jobscript.StateMiss, 8, script.Done)
}

// wantPruned checks the spans that ticks.lua returns beside the newest eight ticks.
func (f *fixture) wantPruned(want string) {
	f.Helper()
	job, err := jobscript.ParseTicks(f.text(ticksWith(f.keys, 8, "results")))
	if got := fmt.Sprint(job.Pruned); err != nil || got != want {
		f.Errorf("got the spans %s, %v; want %s", got, err, want)
	}
}

func (f *fixture) wantSpansSince(want jobscript.SpansSince) {
	f.Helper()
	job, err := jobscript.ParseTicks(f.text(ticksWith(f.keys, 8, "results")))
	if err != nil || job.SpansSince != want {
		f.Errorf("got spans since %+v, %v; want %+v", job.SpansSince, err, want)
	}
}
