package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// A replacement is the state of a job's hash when a replica replaces the stored schedule, and the
// expected result. Times are in minutes before now.
type replacement struct {
	name     string
	age      int // of the announcing replica
	written  int // when the other schedule was stored
	writerAt int // when a schedule was last replaced; equals written if the writer is known
	theirAge int
	oldEnd   int // of a stored conflict; 0 for none
	wantEnd  int // 0 if no conflict is in force
}

var replacements = []replacement{
	{name: "two old replicas", age: 6, theirAge: 5, wantEnd: -2},
	{name: "a young announcer", age: 4, theirAge: 60},
	{name: "a young writer", age: 60, theirAge: 4},
	{name: "a write from before the announcer was old", age: 5, written: 1, writerAt: 1, theirAge: 60},
	{name: "a stale write", age: 600, written: 60, writerAt: 60, theirAge: 60},
	{name: "a young replica extends a conflict", age: 1, oldEnd: -1, wantEnd: -2},
	{name: "a young replica revives no conflict", age: 1, oldEnd: 1},
	{name: "an unknown writer proves no conflict", age: 60, writerAt: 5, theirAge: 55},
	{name: "an unknown writer shortens no conflict", age: 1, writerAt: 1, oldEnd: -50, wantEnd: -50},
}

// conflictCases test conflict.lua.
var conflictCases = func() []testCase {
	all := []testCase{
		{"the writer is stored", func(f *fixture) {
			f.Data.SetHash(f.keys.Hash, map[string]string{"plan": fmt.Sprint(f.now(), " 8 0 theirs"),
				"writer": "1 2 3 4 before"}, week)
			f.announceAs(jobscript.Announcer{Replica: "web 1", Age: time.Second}, script.Watch)
			f.wantHash(f.keys.Hash, "writer", fmt.Sprintf("%d 1000 0 0 web 1", f.ticks(0).ScheduleSince))
		}},
		{"a request is watched until it has a result", func(f *fixture) {
			for owner, letter := range map[string]byte{"ql1:me/1": script.Done,
				"ql1:me/1.m": script.Watch, "ql1:me/1.2.7.r": script.Watch} {
				f.Data.SetHash(f.keys.Hash, map[string]string{"t1000": "1 skip other"}, week)
				f.Data.Set(f.keys.Lock, owner, time.Minute)
				f.commitState(owner, "1000", jobscript.StateOnce, 8, script.Done)
				f.announceAs(jobscript.Announcer{}, letter)
				f.writeResult(1000, failedRun(owner, 8), storedSchedule(8), script.Done)
				f.announceAs(jobscript.Announcer{}, script.Done)
			}
		}},
		{"waiting ticks are stored only in an existing hash, and removed", func(f *fixture) {
			store := func(ticks string, want ...int64) {
				f.parsed(Command(jobscript.Waiting, f.keys.Hash, ticks), jobscript.ParseCommit, script.Done)
				if got := f.ticks(5); !slices.Equal(got.Waiting, want) || len(got.Ticks) > 0 {
					f.Errorf("after %q: got %+v, want the waiting ticks %v", ticks, got, want)
				}
			}
			store("1000")
			f.announceAs(jobscript.Announcer{}, script.Done)
			store("2000 x 1000 2000", 1000, 2000)
			store("")
		}},
		{"a report is replaced, and the newest given-up ticks are kept once each", func(f *fixture) {
			store := func(field, value string) {
				f.parsed(Command(jobscript.Owed, f.keys.Hash, field, value),
					jobscript.ParseCommit, script.Done)
			}
			if store("owed", "early"); f.ticks(5).Owed != "" {
				f.Errorf("a report has created the hash")
			}
			f.announceAs(jobscript.Announcer{}, script.Done)
			line := func(letter string) string { return strings.Repeat(letter, 3000) }
			for _, letter := range []string{"a", "b", "c", "c"} {
				store("owed", letter)
				store("givenup", line(letter))
			}
			if got := f.ticks(5); got.Owed != "c" || got.GivenUp != line("c")+"\n"+line("b")+"\n" {
				f.Errorf("got %q and %d bytes, want c and two lines", got.Owed, len(got.GivenUp))
			}
		}},
		{"a request without a run lock is watched for a minute", func(f *fixture) {
			for age, letter := range map[int64]byte{0: script.Watch, 61_000: script.Done} {
				f.Data.SetHash(f.keys.Hash, map[string]string{"t1000": "1 skip other"}, week)
				f.Data.Set(f.keys.Lock, "ql1:me/1.m", time.Minute)
				f.commitState("ql1:me/1.m", "1000", jobscript.StateRun,
					uint64(f.now()-age)*1000, script.Done)
				f.announceAs(jobscript.Announcer{}, letter)
			}
		}},
		{"a retry is stored only from the tick's commit to its result", func(f *fixture) {
			const owner = "ql1:me/1"
			store := func(fencing uint64, stored bool) {
				f.Helper()
				retry := jobscript.Retry{Fencing: fencing, Failed: 2,
					Next: time.UnixMilli(5).UTC(), Err: "a\nb"}
				f.parsed(Command(jobscript.StoreRetry, f.keys.Hash, 1000, retry.String()),
					jobscript.ParseCommit, script.Done)
				if _, has := f.Data.HGet(f.keys.Hash, "r1000"); has != stored {
					f.Fatalf("token %d: got stored = %v, want %v", fencing, has, stored)
				}
				if got := f.ticks(5).Ticks; stored && (got[0].Retry == nil || *got[0].Retry != retry) {
					f.Errorf("got %+v, want %+v", got[0].Retry, retry)
				}
			}
			store(8, false)
			f.Data.Set(f.keys.Lock, owner, time.Minute)
			f.commitState(owner, "1000", jobscript.StateOnce, 8, script.Done)
			store(7, false)
			store(8, true)
			f.writeResult(1000, failedRun(owner, 8), storedSchedule(8), script.Done)
			store(8, false)
		}},
		{"damaged fields are no conflict", func(f *fixture) {
			for _, text := range []string{"", "x", "1 2", "99999999999999 7 short"} {
				f.Data.SetHash(f.keys.Hash, map[string]string{"plan": "7 8 0 theirs", "writer": text,
					"conflict": text}, week)
				if got := f.ticks(0).Conflict; got.InForce() {
					f.Errorf("for %q: got %+v, want no conflict", text, got)
				}
				if _, err := jobscript.ParseCommit(f.text(refreshAs(f.keys,
					jobscript.Announcer{}))); err != nil {
					f.Errorf("for %q: %v", text, err)
				}
			}
		}},
	}
	for _, r := range replacements {
		all = append(all, testCase{r.name, r.check})
	}
	return all
}()

func (r replacement) check(f *fixture) {
	// A slow test makes the announcer younger, and brings the end of a conflict closer. Each case
	// leaves it almost a minute.
	now := f.now()
	ago := func(minutes int) int64 { return now - int64(minutes)*60_000 }
	fields := map[string]string{"plan": fmt.Sprint(ago(r.written), " 8 0 every\nhour"),
		"writer": fmt.Sprintf("%d %d 3 4 web 2", ago(r.writerAt), r.theirAge*60_000)}
	if r.oldEnd != 0 {
		fields["conflict"] = fmt.Sprint(ago(r.oldEnd), " 1 a 1 b 1 c 1 d")
	}
	f.Data.SetHash(f.keys.Hash, fields, week)
	letter, want := byte(script.Watch), jobscript.ScheduleConflict{}
	if r.wantEnd != 0 {
		letter, want.Until = script.Conflict, ago(r.wantEnd)
		want.Sides[0] = jobscript.ConflictSide{Replica: "web 1",
			Schedule: storedSchedule(8).Description}
		want.Sides[1].Schedule = "every\nhour"
		if r.writerAt == r.written {
			want.Sides[1].Replica = "web 2"
		}
	}
	for range 2 { // the second refresh finds its own schedule
		f.announceAs(jobscript.Announcer{Replica: "web 1", Age: time.Duration(r.age) * time.Minute},
			letter)
		if got := f.ticks(0).Conflict; got != want {
			f.Errorf("got %+v, want %+v", got, want)
		}
	}
}

// refreshAs is like Refresh, with an announcer.
func refreshAs(keys Keys, a jobscript.Announcer) *script.Command {
	return Command(jobscript.Announce, keys.Hash, keys.Jobs, "?", a.String(),
		storedSchedule(8).String(), keys.Lock, 0, week.Milliseconds())
}

func (f *fixture) announceAs(a jobscript.Announcer, letter byte) {
	f.Helper()
	f.parsed(refreshAs(f.keys, a), jobscript.ParseCommit, letter)
}
