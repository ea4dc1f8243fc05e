package nodetest

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum"
)

// Closing has the arguments of commit.lua for late ticks that nobody runs: their instants with spaces
// between, and miss or lost; or for a further attempt, with its number.
func Closing(keys Keys, token, ticks, state string, fencing uint64) *quorum.Command {
	return Command(script.Commit, keys.Lock, keys.Register, token, fencing, ticks, state, 1000,
		week.Milliseconds(), 0)
}

// lateClaims are about what commit.lua does with ticks whose time is over.
var lateClaims = []claim{
	{"several ticks are closed at once, or none", func(a *asker) {
		a.Data.Set(a.keys.Lock, "ql1:me/2", time.Minute)
		a.mark(2000, digits(sixteen+1)+" run ql1:me/1")
		a.closes("ql1:me/2", "1000 2000", "miss", sixteen, script.Marked)
		a.wantMark(1000, "")
		a.closes("ql1:me/2", "1000 3000", "miss", sixteen, script.Done)
		a.wantMark(1000, digits(sixteen)+" miss ql1:me/2")
		a.wantMark(3000, digits(sixteen)+" miss ql1:me/2")
	}},
	{"a lost tick keeps the mark of who had it", func(a *asker) {
		a.Data.Set(a.keys.Lock, "ql1:me/2", time.Minute)
		a.mark(1000, digits(sixteen)+" once ql1:me/1")
		a.closes("ql1:me/2", "1000 2000", "lost", sixteen+1, script.Done)
		a.wantMark(1000, digits(sixteen)+" once ql1:me/1")
		got := a.ticks(5).Ticks
		want := script.Course{Fencing: sixteen + 1, Attempt: 1, Outcome: "lost", Began: time.UnixMilli(0).UTC(),
			Owner: "ql1:me/2"}
		if len(got) != 2 || got[1].Course != want {
			a.Errorf("got %+v, want %+v at the second", got, want)
		}
		a.closes("ql1:me/2", "1000", "lost", sixteen, script.Marked)
		a.closes("ql1:me/2", "1000", "lost", sixteen+2, script.Done)
	}},
	{"a tick that has ended, or was lost, is not taken", func(a *asker) {
		a.Data.Set(a.keys.Lock, "ql1:me/2", time.Minute)
		ended, lost := courseOf("ql1:me/1", 1), courseOf("ql1:me/1", 1)
		lost.Outcome = "lost"
		a.Data.SetHash(a.keys.Register, map[string]string{"e1000": ended.String(), "e2000": lost.String()}, week)
		for _, tick := range []int64{1000, 2000} {
			a.commit("ql1:me/2", tick, sixteen, script.Marked)
			a.closes("ql1:me/2", digits(uint64(tick)), "miss", sixteen, script.Marked)
		}
		a.closes("ql1:me/2", "1000", "lost", sixteen, script.Marked)
	}},
	{"a run that has ended after all was not lost", func(a *asker) {
		a.Data.Set(a.keys.Lock, "ql1:me/2", time.Minute)
		a.closes("ql1:me/2", "1000", "lost", sixteen+1, script.Done)
		course := courseOf("ql1:me/1", sixteen)
		a.note(1000, course, plan(8), script.Done)
		a.wantCourse(1000, course.String())
	}},
	{"a further attempt leaves the mark, and shuts earlier ones out", func(a *asker) {
		a.Data.Set(a.keys.Lock, "ql1:me/2", time.Minute)
		a.mark(1000, digits(sixteen)+" try ql1:me/1")
		a.closes("ql1:me/2", "1000", "2", sixteen+1, script.Done)
		a.closes("ql1:me/2", "1000", "3", sixteen+2, script.Done)
		a.closes("ql1:me/2", "1000", "2", sixteen+1, script.Marked)
		a.commit("ql1:me/2", 1000, sixteen+3, script.Marked)
		a.note(1000, courseOf("ql1:me/1", sixteen), plan(8), script.Marked)
		a.wantMark(1000, digits(sixteen)+" try ql1:me/1")
		a.wantCourse(1000, digits(sixteen+2)+" 3 try 0 0 ql1:me/2\n")
	}},
	{"no attempt follows an end, nor one that may have been dropped", func(a *asker) {
		a.Data.Set(a.keys.Lock, "ql1:me/2", time.Minute)
		a.Data.SetHash(a.keys.Register, map[string]string{"low": "2000", "t1000": "1 try ql1:me/1",
			"e3000": courseOf("ql1:me/1", 1).String()}, week)
		a.closes("ql1:me/2", "3000", "2", sixteen, script.Marked)
		a.closes("ql1:me/2", "2000", "2", sixteen, script.Marked)
		a.closes("ql1:me/2", "1000", "2", sixteen, script.Done)
	}},
	{"a lost tick keeps its last attempt, and gets no other", func(a *asker) {
		a.Data.Set(a.keys.Lock, "ql1:me/2", time.Minute)
		a.closes("ql1:me/2", "1000", "2", sixteen, script.Done)
		a.closes("ql1:me/2", "1000", "lost", sixteen+1, script.Done)
		a.closes("ql1:me/2", "1000", "lost", sixteen+2, script.Done)
		a.closes("ql1:me/2", "1000", "3", sixteen+3, script.Marked)
		if got := a.ticks(1).Ticks[0].LastAttempt(); got.Attempt != 2 || got.Fencing != sixteen {
			a.Errorf("got %+v, want attempt 2", got)
		}
	}},
	{"old ticks without an end are listed on request", func(a *asker) {
		a.Data.SetHash(a.keys.Register, map[string]string{"t6": "1 run x", "t5": "1 run x", "t4": "1 try x",
			"t3": "1 try x", "e3": courseOf("x", 1).String(), "e2": "2 2 try 0 0 x\n", "t1": "1 once x"}, week)
		ask := ticksWith(a.keys, 1, "open")
		job, err := script.ParseTicks(a.exec(ask).Calls[0].Reply)
		var got []int64
		for _, t := range job.Ticks {
			got = append(got, t.At)
		}
		if want := []int64{6, 4, 2, 1}; err != nil || !slices.Equal(got, want) {
			a.Errorf("got %v, %v; want %v", got, err, want)
		}
	}},
}

func (a *asker) closes(token, ticks, state string, fencing uint64, letter byte) {
	a.Helper()
	a.parsed(Closing(a.keys, token, ticks, state, fencing), script.ParseCommit, letter)
}
