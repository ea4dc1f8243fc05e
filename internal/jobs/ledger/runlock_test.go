package ledger

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

func TestTheRunLockShowsWhichTickRuns(t *testing.T) {
	t.Parallel()
	micros := func(second int64) uint64 { return uint64(tickAt+second*1000) * 1000 }
	// tick returns a tick that is due and claimed at the given seconds. The nodes are read at
	// second 61.
	tick := func(due, claimed int64, state, owner, outcome string) jobscript.Tick {
		t := jobscript.Tick{At: tickAt + due*1000,
			Record: jobscript.TickRecord{Fencing: micros(claimed), State: state, Owner: owner}}
		if outcome != "" {
			t.Result = jobscript.RunResult{Fencing: micros(claimed), Outcome: outcome, Owner: owner}
		}
		return t
	}
	old, young := tick(0, 0, "once", "A", ""), tick(60, 60, "once", "A", "")
	for _, c := range []struct {
		name   string
		ticks  []jobscript.Tick
		locked int64 // the second at which A took the run lock
		want   string
	}{
		{"the next tick is about to be skipped", []jobscript.Tick{young, old}, 0, "[open runs]"},
		{"another replica is about to skip the next tick",
			[]jobscript.Tick{tick(60, 60, "once", "B", ""), old}, 0, "[open runs]"},
		{"the next tick of a job with attempts is about to be skipped",
			[]jobscript.Tick{tick(60, 60, "try", "A", ""), tick(0, 0, "try", "A", "")}, 0,
			"[open runs]"},
		{"a skip was never recorded", []jobscript.Tick{tick(30, 30, "once", "A", ""), old}, 0,
			"[unknown runs]"},
		{"the lock's token is from a slow clock, and an old claim has no result", []jobscript.Tick{
			tick(40, 40, "once", "A", ""), tick(20, 20, "once", "B", "ok"), old}, 20, "[runs done lost]"},
		{"the replica restarted and runs the next tick", []jobscript.Tick{young, old},
			60, "[runs lost]"},
		{"the replica restarted, finished the next tick and has not yet unlocked",
			[]jobscript.Tick{tick(60, 60, "once", "A", "ok"), old}, 60, "[done lost]"},
		{"an older tick is caught up", []jobscript.Tick{tick(10, 10, "once", "A", ""),
			tick(0, 50, "once", "A", "")}, 50, "[unknown runs]"},
		{"a fast clock raised the tokens of the claims",
			[]jobscript.Tick{young, tick(30, 35, "once", "A", ""),
				tick(0, 5, "once", "A", "ok")}, 30, "[open runs done]"},
		{"a later tick ran without the lock", []jobscript.Tick{tick(30, 30, "run", "A", "ok"), old}, 0,
			"[done runs]"},
	} {
		j := intact.job()
		j.Time = time.Duration(tickAt+61_000) * time.Millisecond
		j.Ticks, j.Holder, j.LockToken = c.ticks, "A", micros(c.locked)+1
		var got []Status
		for _, f := range MergeJob([]*jobscript.Job{j, j, j}, 9).Ticks {
			if got = append(got, f.Status); f.Status == StatusOpen && f.Replica != "" {
				t.Errorf("%s: got %q of a tick that has not begun", c.name, f)
			}
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: got %v, want %s", c.name, got, c.want)
		}
	}
}

func TestStoredTextsAreTruncated(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("é", 1<<17)
	j := intact.record(long).timedResult(long, jobscript.OutcomeFail).job()
	j.Schedule.Description, j.Ticks[0].Result.Err = long, long
	h := MergeJob([]*jobscript.Job{j}, 9)
	for _, text := range []string{h.Schedule, h.Ticks[0].Replica, h.Ticks[0].Err} {
		if text != long[:maxStoredText] {
			t.Errorf("got %d bytes, want the first %d", len(text), maxStoredText)
		}
	}
}
