package nodetest

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// CommitState returns the command for commit.lua with an explicit state. ticks holds scheduled
// times separated by spaces. state is "miss" or "lost" for late ticks that will not run, or the
// number of a further attempt.
func CommitState(keys Keys, token, ticks, state string, fencing uint64) *script.Command {
	return Command(jobscript.Commit, keys.Lock, keys.Hash, keys.Node, token,
		fencing, ticks, state, 1000, week.Milliseconds(), 0, 0)
}

// lateCases test what commit.lua does with ticks whose Grace has passed.
var lateCases = []testCase{
	{"a commit for several ticks is all or nothing", func(f *fixture) {
		f.Data.Set(f.keys.Lock, "ql1:me/2", time.Minute)
		f.setRecord(2000, digits(longToken+1)+" run ql1:me/1")
		f.commitState("ql1:me/2", "1000 2000", "miss", longToken, script.Conflict)
		f.wantRecord(1000, "")
		f.commitState("ql1:me/2", "1000 3000", "miss", longToken, script.Done)
		f.wantRecord(1000, digits(longToken)+" miss ql1:me/2")
		f.wantRecord(3000, digits(longToken)+" miss ql1:me/2")
	}},
	{"a lost tick keeps the record of the replica that claimed it", func(f *fixture) {
		f.Data.Set(f.keys.Lock, "ql1:me/2", time.Minute)
		f.setRecord(1000, digits(longToken)+" once ql1:me/1")
		f.commitState("ql1:me/2", "1000 2000", "lost", longToken+1, script.Done)
		f.wantRecord(1000, digits(longToken)+" once ql1:me/1")
		got := f.ticks(5).Ticks
		want := jobscript.RunResult{Fencing: longToken + 1, Attempt: 1, Outcome: "lost",
			Began: time.UnixMilli(0).UTC(),
			Owner: "ql1:me/2"}
		if len(got) != 2 || got[1].Result != want {
			f.Errorf("got %+v, want %+v for the second tick", got, want)
		}
		f.commitState("ql1:me/2", "1000", "lost", longToken, script.Conflict)
		f.commitState("ql1:me/2", "1000", "lost", longToken+2, script.Done)
	}},
	{"a finished or lost tick cannot be committed", func(f *fixture) {
		f.Data.Set(f.keys.Lock, "ql1:me/2", time.Minute)
		ended, lost := failedRun("ql1:me/1", 1), failedRun("ql1:me/1", 1)
		lost.Outcome = "lost"
		f.Data.SetHash(f.keys.Hash,
			map[string]string{"e1000": ended.String(), "e2000": lost.String()}, week)
		for _, tick := range []int64{1000, 2000} {
			f.commit("ql1:me/2", tick, longToken, script.Conflict)
			f.commitState("ql1:me/2", digits(uint64(tick)), "miss", longToken, script.Conflict)
		}
		f.commitState("ql1:me/2", "1000", "lost", longToken, script.Conflict)
	}},
	{"a late result replaces the state lost", func(f *fixture) {
		f.Data.Set(f.keys.Lock, "ql1:me/2", time.Minute)
		f.commitState("ql1:me/2", "1000", "lost", longToken+1, script.Done)
		result := failedRun("ql1:me/1", longToken)
		f.writeResult(1000, result, storedSchedule(8), script.Done)
		f.wantResult(1000, result.String())
	}},
	{"a further attempt keeps the tick record and rejects earlier attempts", func(f *fixture) {
		f.Data.Set(f.keys.Lock, "ql1:me/2", time.Minute)
		f.setRecord(1000, digits(longToken)+" try ql1:me/1")
		f.commitState("ql1:me/2", "1000", "2", longToken+1, script.Done)
		f.commitState("ql1:me/2", "1000", "3", longToken+2, script.Done)
		f.commitState("ql1:me/2", "1000", "2", longToken+1, script.Conflict)
		f.commit("ql1:me/2", 1000, longToken+3, script.Conflict)
		f.writeResult(1000, failedRun("ql1:me/1", longToken), storedSchedule(8), script.Conflict)
		f.wantRecord(1000, digits(longToken)+" try ql1:me/1")
		f.wantResult(1000, digits(longToken+2)+" 3 try 0 0 ql1:me/2\n")
	}},
	{"no attempt follows a result, even one that may have been dropped", func(f *fixture) {
		f.Data.Set(f.keys.Lock, "ql1:me/2", time.Minute)
		f.Data.SetHash(f.keys.Hash, map[string]string{"low": "2000", "t1000": "1 try ql1:me/1",
			"e3000": failedRun("ql1:me/1", 1).String()}, week)
		f.commitState("ql1:me/2", "3000", "2", longToken, script.Conflict)
		f.commitState("ql1:me/2", "2000", "2", longToken, script.Conflict)
		f.commitState("ql1:me/2", "1000", "2", longToken, script.Done)
	}},
	{"a late commit reopens no tick that was dropped", func(f *fixture) {
		f.Data.Set(f.keys.Lock, "ql1:me/1", time.Minute)
		f.Data.SetHash(f.keys.Hash, map[string]string{"low": "2000", "t1000": "1 try ql1:me/0"}, week)
		for _, state := range []string{jobscript.StateOnce, jobscript.StateTry} {
			f.commitState("ql1:me/1", "2000", state, longToken, script.Conflict)
			f.commitState("ql1:me/1", "1000", state, longToken, script.Done)
			f.commitState("ql1:me/1", "3000", state, longToken, script.Done)
		}
	}},
	{"a lost tick keeps its last attempt and gets no further one", func(f *fixture) {
		f.Data.Set(f.keys.Lock, "ql1:me/2", time.Minute)
		f.commitState("ql1:me/2", "1000", "2", longToken, script.Done)
		f.commitState("ql1:me/2", "1000", "lost", longToken+1, script.Done)
		f.commitState("ql1:me/2", "1000", "lost", longToken+2, script.Done)
		f.commitState("ql1:me/2", "1000", "3", longToken+3, script.Conflict)
		if got := f.ticks(1).Ticks[0].LastAttempt(); got.Attempt != 2 || got.Fencing != longToken {
			f.Errorf("got %+v, want attempt 2", got)
		}
	}},
	{"old unfinished ticks are listed on request", func(f *fixture) {
		f.Data.SetHash(f.keys.Hash,
			map[string]string{"t6": "1 run x", "t5": "1 run x", "t4": "1 try x",
				"t3": "1 try x", "e3": failedRun("x",
					1).String(), "e2": "2 2 try 0 0 x\n", "t1": "1 once x"}, week)
		ask := ticksWith(f.keys, 1, "open")
		job, err := jobscript.ParseTicks(f.exec(ask).Calls[0].Reply)
		var got []int64
		for _, t := range job.Ticks {
			got = append(got, t.At)
		}
		if want := []int64{6, 4, 2, 1}; err != nil || !slices.Equal(got, want) {
			f.Errorf("got %v, %v; want %v", got, err, want)
		}
	}},
}

func (f *fixture) commitState(token, ticks, state string, fencing uint64, letter byte) {
	f.Helper()
	f.parsed(CommitState(f.keys, token, ticks, state, fencing), jobscript.ParseCommit, letter)
}
