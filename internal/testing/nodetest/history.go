package nodetest

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// storedSchedule returns a job's stored schedule that keeps the given number of ticks, with a Grace
// of an hour.
func storedSchedule(keep int) jobscript.StoredSchedule {
	return jobscript.StoredSchedule{Keep: keep, Grace: time.Hour, Description: "every day at 03:00"}
}

// failedRun returns the result of a failed run.
func failedRun(owner string, fencing uint64) jobscript.RunResult {
	return jobscript.RunResult{Fencing: fencing, Attempt: 1, Outcome: jobscript.OutcomeFail,
		Began: time.UnixMilli(2000).UTC(), Took: 3 * time.Second, Owner: owner,
		Err: "disk\nfull \x00"}
}

// historyCases test the scripts that write and read job histories.
var historyCases = []testCase{
	{"a run result is stored", func(f *fixture) {
		f.setRecord(1000, digits(longToken)+" once ql1:me/1")
		result := failedRun("ql1:me/1", longToken)
		f.writeResult(1000, result, storedSchedule(8), script.Done)
		f.writeResult(1000, result, storedSchedule(8), script.Done) // a duplicate
		f.wantResult(1000, result.String())
		f.wantRecord(1000, digits(longToken)+" once ql1:me/1")
		got := f.ticks(5)
		want := jobscript.Tick{At: 1000, Result: result,
			Record: jobscript.TickRecord{Fencing: longToken, State: "once", Owner: "ql1:me/1"}}
		if len(got.Ticks) != 1 || got.Ticks[0] != want || got.Schedule != storedSchedule(8) ||
			got.ScheduleSince == 0 {
			f.Errorf("got %+v, want %+v", got, want)
		}
	}},
	{"the result of a run that another replica has taken over is refused", func(f *fixture) {
		f.setRecord(1000, digits(longToken+1)+" once ql1:me/2")
		f.writeResult(1000, failedRun("ql1:me/1", longToken), storedSchedule(8), script.Conflict)
		f.wantResult(1000, "")
		f.writeResult(1000, failedRun("ql1:me/2", longToken+1), storedSchedule(8), script.Done)
		f.writeResult(1000, failedRun("ql1:me/1", longToken), storedSchedule(8), script.Conflict)
		f.wantResult(1000, failedRun("ql1:me/2", longToken+1).String())
	}},
	{"results live as long as tick records and do not shorten their TTL", func(f *fixture) {
		f.writeResult(0, jobscript.RunResult{}, storedSchedule(8), script.Done)
		f.wantTTL(f.keys.Hash, week)
		f.Data.SetHash(f.keys.Hash, map[string]string{"low": "7"}, 3*week)
		f.writeResult(1000, failedRun("ql1:me/1", 1), storedSchedule(8), script.Done)
		f.wantTTL(f.keys.Hash, 3*week)
		f.wantTTL(f.keys.Jobs, week)
	}},
	{"a run result does not replace a different schedule", func(f *fixture) {
		f.Data.SetHash(f.keys.Hash, map[string]string{"plan": "7 8 0 every hour"}, week)
		f.writeResult(1000, failedRun("ql1:me/1", 1), storedSchedule(8), script.Done)
		f.wantHash(f.keys.Hash, "plan", "7 8 0 every hour")
		f.wantResult(1000, failedRun("ql1:me/1", 1).String())
	}},
	{"a refresh writes only where the schedule differs or is missing", func(f *fixture) {
		f.Data.SetHash(f.keys.Hash,
			map[string]string{"plan": "7 " + storedSchedule(8).String()}, week)
		f.parsed(Refresh(f.keys, storedSchedule(9), 0, week), jobscript.ParseCommit, script.Done)
		f.wantHash(f.keys.Hash, "plan", "7 "+storedSchedule(8).String())
		if ttl := f.Data.TTL(f.keys.Jobs); ttl != noKey {
			f.Errorf("TTL of the job list: got %v, want no key", ttl)
		}
		for _, fields := range []map[string]string{{"plan": "7 8 0 every hour"},
			{"plan": "", "low": "1"}} {
			f.Data.SetHash(f.keys.Hash, fields, time.Hour)
			f.parsed(Refresh(f.keys, storedSchedule(9), 0, week), jobscript.ParseCommit, script.Done)
			if got := f.ticks(0); got.Schedule != storedSchedule(9) || got.ScheduleSince <= 7 {
				f.Errorf("after %v: got %+v, want a new stored schedule", fields, got)
			}
			f.wantTTL(f.keys.Hash, week)
			f.wantTTL(f.keys.Jobs, week)
		}
	}},
	{"the zones belong to the stored schedule", func(f *fixture) {
		zoned := storedSchedule(8)
		zoned.Zones = "Asia/Tokyo,JST,32400,JST,32400"
		for _, schedule := range []jobscript.StoredSchedule{zoned, storedSchedule(8), zoned} {
			f.parsed(Refresh(f.keys, schedule, 0, week), jobscript.ParseCommit, script.Done)
			f.wantHash(f.keys.Hash, "plan",
				fmt.Sprint(f.ticks(0).ScheduleSince, " 8 3600000 every day at 03:00"))
			if got := f.ticks(0).Schedule; got != schedule {
				f.Errorf("got %+v, want %+v", got, schedule)
			}
		}
		f.Data.SetHash(f.keys.Hash, map[string]string{"plan": "7 8 0 every hour", "zones": "6 x"}, week)
		f.writeResult(1000, failedRun("ql1:me/1", 1), zoned, script.Done)
		if got := f.ticks(0).Schedule.Zones; got != "" {
			f.Errorf("after an earlier version has replaced the schedule: got %q", got)
		}
	}},
	{"the latest replica start time is kept", func(f *fixture) {
		for _, started := range []int64{5000, 9000, 7000, 0} {
			f.parsed(Refresh(f.keys, storedSchedule(8), started, week), jobscript.ParseCommit,
				script.Done)
		}
		if got := f.ticks(0).Started; got != 9000 {
			f.Errorf("got %d, want 9000", got)
		}
	}},
	{"the stored schedule's timestamp changes only with its description", func(f *fixture) {
		f.Data.SetHash(f.keys.Hash,
			map[string]string{"plan": "7 " + storedSchedule(8).String()}, week)
		f.writeResult(0, jobscript.RunResult{}, storedSchedule(8), script.Done)
		f.wantHash(f.keys.Hash, "plan", "7 "+storedSchedule(8).String())
		f.writeResult(0, jobscript.RunResult{}, storedSchedule(9), script.Done)
		f.wantHash(f.keys.Hash, "plan", "7 "+storedSchedule(9).String())
		other := storedSchedule(9)
		other.Description = "every day at 04:00"
		f.writeResult(0, jobscript.RunResult{}, other, script.Done)
		if got := f.ticks(0); got.ScheduleSince < f.now()-time.Minute.Milliseconds() ||
			got.Schedule != other {
			f.Errorf("got %+v, want a new stored schedule", got)
		}
	}},
	{"a record too large for a reply is an error", func(f *fixture) {
		result := failedRun("ql1:me/1", 1)
		result.Err = fmt.Sprintf("%*s", script.MaxReadReply, "")
		f.writeResult(1000, result, storedSchedule(8), script.Done)
		f.wantError(Ticks(f.keys, 1), "too large")
	}},
	{"one call reads many jobs, up to its budget", func(f *fixture) {
		jobs := f.storeJobs("a", "b", "c")
		f.wantJobs(jobs, 1000, "a", "b", "c")
		f.wantJobs(jobs, 2, "a", "b")
		f.wantJobs(jobs, 0, "a")
	}},
	{"a read of many jobs ends before one that fails or does not fit", func(f *fixture) {
		half := fmt.Sprintf("%*s", script.MaxReadReply/2, "")
		f.wantJobs(f.storeJobs("a", half, half), 1000, "a", half)
		jobs := f.storeJobs("a", "b", "c")
		f.Data.Set(jobs[1].Hash, "no hash", week)
		f.wantJobs(jobs, 1000, "a")
	}},
	{"jobs are listed until no replica refreshes them", func(f *fixture) {
		jobs := func() map[string]time.Time {
			page, _, err := jobscript.ParseJobPage(f.text(Jobs(f.keys)))
			if err != nil {
				f.Fatal(err)
			}
			list := make(map[string]time.Time)
			for _, j := range page {
				list[j.Name] = j.Seen
			}
			return list
		}
		f.keys.Jobs = f.keys.Lock + "/jobs" // private to this case
		if got := jobs(); len(got) != 0 {
			f.Errorf("got %v, want none", got)
		}
		send := func(name string, retention time.Duration) {
			keys := KeysOf("", name)
			keys.Jobs, keys.Hash = f.keys.Jobs, f.keys.Hash
			f.parsed(Note(keys, 0, jobscript.RunResult{}, storedSchedule(8), retention),
				jobscript.ParseCommit, script.Done)
		}
		send("a job\n1 ", week)
		send("b", week)
		got := jobs()
		if at := got["a job\n1 "]; len(got) != 2 || time.Since(at).Abs() > time.Minute {
			f.Errorf("got %v, want both, announced just now", got)
		}
		f.eventually("the oldest job is gone", func() bool {
			send("b", 200*time.Millisecond)
			send("c", week) // the list itself must not expire
			got := jobs()
			if _, listed := got["b"]; !listed { // the list expired anyway
				send("a job\n1 ", week)
				return false
			}
			_, listed := got["a job\n1 "]
			return !listed
		})
	}},
	{"the stored schedule sets how many ticks are kept", func(f *fixture) {
		at := f.history(200, storedSchedule(50), "run")
		if got := len(f.ticks(200).Ticks); got != 50 {
			f.Errorf("got %d ticks, want 50", got)
		}
		if got := f.ticks(50).Ticks; got[0].At != at(0) || got[49].At != at(49) {
			f.Errorf("got %+v, want the newest", got)
		}
		f.wantHash(f.keys.Hash, "low", fmt.Sprint(at(50)))
		f.wantResult(at(50), "")
	}},
	{"the newest unfinished runs are kept", func(f *fixture) {
		at := f.history(200, storedSchedule(8), "once")
		got := f.ticks(200).Ticks
		if len(got) != 12 || got[8].At != at(20) {
			f.Errorf("got %+v, want 8 ticks, then 4 unfinished ones starting at %d", got, at(20))
		}
	}},
	{"the newest success and three failures after it are kept", func(f *fixture) {
		f.storeOutcomes("ok", "fail", "ok", "fail", "lost", "skip", "miss", "fail")
		f.wantOldTicks(8, "results", "[8 7 5 3]")
		schedule := storedSchedule(8)
		schedule.Grace = time.Millisecond
		skip := failedRun("x", 1)
		skip.Outcome = jobscript.OutcomeSkip
		f.writeResult(200, skip, schedule, script.Done)
		f.wantOldTicks(100, "", "[8 7 5 3]")
		f.wantOldTicks(8, "", "[]")
	}},
	{"failures before a success are not kept", func(f *fixture) {
		f.storeOutcomes("fail", "fail", jobscript.OutcomeEnd)
		f.wantOldTicks(8, "results", "[3]")
	}},
	{"an unfinished run is listed with the results", func(f *fixture) {
		f.storeOutcomes("ok", "once")
		f.wantOldTicks(8, "results", "[2 1]")
		f.wantOldTicks(8, "open", "[2]")
	}},
	{"the fencing token of the run lock is read", func(f *fixture) {
		f.Data.SetHash(f.keys.Hash, map[string]string{"token": digits(longToken)}, week)
		if got := f.ticks(1).LockToken; got != longToken {
			f.Errorf("got %d, want %d", got, uint64(longToken))
		}
	}},
	{"results are pruned even without a commit", func(f *fixture) {
		schedule := storedSchedule(8)
		schedule.Grace = time.Millisecond
		for i := range int64(60) {
			f.writeResult(1000+i, failedRun("ql1:me/1", longToken), schedule, script.Done)
		}
		if got := len(f.ticks(200).Ticks); got > 32 {
			f.Errorf("got %d ticks, want at most 32", got)
		}
	}},
	{"the result of a committed tick leaves pruning to the commits", func(f *fixture) {
		fields := make(map[string]string)
		for tick := 1000; tick < 1060; tick++ {
			fields[fmt.Sprint("t", tick)] = "1 run x"
		}
		f.Data.SetHash(f.keys.Hash, fields, week)
		f.writeResult(1059, failedRun("ql1:me/1", longToken), storedSchedule(8), script.Done)
		f.wantRecord(1000, "1 run x")
	}},
	{"ticks are read by count and by scheduled time", func(f *fixture) {
		fields := map[string]string{"low": "5", "token": "7",
			"e4000": failedRun("ql1:me/1", 1).String()}
		for _, t := range []int64{1000, 2000, 3000} {
			fields["t"+fmt.Sprint(t)] = "1 run x"
		}
		f.Data.SetHash(f.keys.Hash, fields, week)
		f.Data.SetHash(f.keys.Node, map[string]string{"since": "3000000"}, 0)
		f.Data.Set(f.keys.Lock, "ql1:me/1", time.Minute)
		for _, c := range []struct {
			newest int
			at     []int64
			want   string
		}{{0, nil, "[]"}, {2, nil, "[4000 3000]"}, {1, []int64{1000, 1500, 4000}, "[4000 1000]"},
			{9, []int64{1000}, "[4000 3000 2000 1000]"}} {
			job := f.ticks(c.newest, c.at...)
			var got []int64
			for _, t := range job.Ticks {
				got = append(got, t.At)
			}
			if fmt.Sprint(got) != c.want || job.PrunedUpTo != 5 || job.Since != 3*time.Second ||
				job.Holder != "ql1:me/1" || job.Time == 0 || job.LockTTL < time.Second {
				f.Errorf("ticks(%d, %v): got %v, %+v; want %s", c.newest, c.at, got, job, c.want)
			}
		}
	}},
	{"a key of the wrong type is an error", func(f *fixture) {
		f.Data.Set(f.keys.Hash, "text", time.Minute)
		f.wantError(Note(f.keys, 1000, failedRun("ql1:me/1", 1), storedSchedule(8), week),
			"WRONGTYPE")
		f.wantError(Ticks(f.keys, 1), "WRONGTYPE")
	}},
}

func (f *fixture) writeResult(
	tick int64, c jobscript.RunResult, schedule jobscript.StoredSchedule, wantReply byte,
) {
	f.Helper()
	f.parsed(Note(f.keys, tick, c, schedule, week), jobscript.ParseCommit, wantReply)
}

// wantResult fails the test unless the tick has this run result. "" means no result.
func (f *fixture) wantResult(tick int64, text string) {
	f.Helper()
	if got, _ := f.Data.HGet(f.keys.Hash, "e"+fmt.Sprint(tick)); got != text {
		f.Errorf("run result of %d: got %q, want %q", tick, got, text)
	}
}

func (f *fixture) ticks(newest int, at ...int64) jobscript.Job {
	f.Helper()
	job, err := jobscript.ParseTicks(f.text(Ticks(f.keys, newest, at...)))
	if err != nil {
		f.Fatal(err)
	}
	return job
}

// history writes count old ticks, one second apart, whose records have the given state. The newest
// is written by commit.lua, which prunes the others. A tick's age is its distance from the newest,
// in seconds. The older ticks all have a result, except those of age 20, 30, 40 and so on. history
// returns a function that maps an age to a scheduled time.
func (f *fixture) history(
	count int, schedule jobscript.StoredSchedule, state string,
) (at func(age int) int64) {
	f.Helper()
	newest := f.now() - time.Hour.Milliseconds()
	at = func(age int) int64 { return newest - int64(age)*1000 }
	fields := map[string]string{"plan": "7 " + schedule.String()}
	for age := 1; age < count; age++ {
		fields["t"+fmt.Sprint(at(age))] = "1 " + state + " x"
		if age < 20 || age%10 != 0 {
			fields["e"+fmt.Sprint(at(age))] = failedRun("x", 1).String()
		}
	}
	f.Data.SetHash(f.keys.Hash, fields, week)
	f.Data.Set(f.keys.Lock, "ql1:me/1", time.Minute)
	c := Commit(f.keys, "ql1:me/1", newest, longToken, time.Second, week)
	f.parsed(c, jobscript.ParseCommit, script.Done)
	return at
}

// storeOutcomes stores ticks at times 1, 2, ... with these outcomes or record states, followed by
// skipped ticks from time 100 on. Failed, lost and missed ticks all count as failures.
func (f *fixture) storeOutcomes(outcomes ...string) {
	fields := map[string]string{"plan": "7 " + storedSchedule(8).String()}
	for i, outcome := range outcomes {
		if outcome == jobscript.StateMiss || outcome == jobscript.StateOnce {
			fields[fmt.Sprint("t", i+1)] = "1 " + outcome + " x"
			continue
		}
		result := failedRun("x", 1)
		result.Outcome = outcome
		fields[fmt.Sprint("e", i+1)] = result.String()
	}
	for at := 100; at < 140; at++ {
		fields[fmt.Sprint("t", at)] = "1 skip x"
	}
	f.Data.SetHash(f.keys.Hash, fields, week)
}

// wantOldTicks checks the times of the ticks before time 100 in the reply of ticks.lua.
func (f *fixture) wantOldTicks(newest int, include, want string) {
	f.Helper()
	job, err := jobscript.ParseTicks(f.text(ticksWith(f.keys, newest, include)))
	var got []int64
	for _, t := range job.Ticks {
		if t.At < 100 {
			got = append(got, t.At)
		}
	}
	if err != nil || fmt.Sprint(got) != want {
		f.Errorf("ticks(%d, %q): got %v, %v; want %s", newest, include, got, err, want)
	}
}

// storeJobs stores one job for each description. Each job's hash has one field.
func (f *fixture) storeJobs(descriptions ...string) (jobs []Keys) {
	for i, description := range descriptions {
		keys := f.keys
		keys.Hash += fmt.Sprint("/", i)
		f.Data.SetHash(keys.Hash, map[string]string{"plan": "1 8 1000 " + description}, week)
		jobs = append(jobs, keys)
	}
	return jobs
}

// wantJobs reads jobs in one call, and fails the test unless the reply has these descriptions.
func (f *fixture) wantJobs(jobs []Keys, budget int, want ...string) {
	f.Helper()
	keys := []any{jobs[0].Lock, jobs[0].Hash, jobs[0].Node, jobs[0].Hash, jobs[0].Control}
	args := []any{1, "", jobs[0].Name, budget}
	for _, job := range jobs[1:] {
		keys, args = append(keys, job.Lock, job.Hash, job.Hash), append(args, job.Name)
	}
	text := f.text(Command(jobscript.TicksOf(len(jobs)), append(keys, args...)...))
	replies, err := jobscript.ParseManyTicks(text, len(jobs))
	var got []string
	for _, reply := range replies {
		got = append(got, reply.Job.Schedule.Description)
	}
	if err != nil || !slices.Equal(got, want) {
		f.Errorf("got %.20q, %v, want %.20q", got, err, want)
	}
}
