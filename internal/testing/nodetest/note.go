package nodetest

import (
	"fmt"

	"time"

	"github.com/quorumlock/quorumlock/internal/script"
)

// plan is a job's plan that keeps so many ticks, with a Grace of an hour.
func plan(keep int) script.Plan {
	return script.Plan{Keep: keep, Grace: time.Hour, Words: "every day at 03:00"}
}

// courseOf is a run that has failed.
func courseOf(token string, fencing uint64) script.Course {
	return script.Course{Fencing: fencing, Attempt: 1, Outcome: script.OutcomeFail,
		Began: time.UnixMilli(2000).UTC(), Took: 3 * time.Second, Owner: token, Err: "disk\nfull \x00"}
}

// noteClaims are about the scripts of histories: note, ticks and jobs.
var noteClaims = []claim{
	{"a note puts the end of a run on record", func(a *asker) {
		a.mark(1000, digits(sixteen)+" once ql1:me/1")
		course := courseOf("ql1:me/1", sixteen)
		a.note(1000, course, plan(8), script.Done)
		a.note(1000, course, plan(8), script.Done) // the same message once more
		a.wantCourse(1000, course.String())
		a.wantMark(1000, digits(sixteen)+" once ql1:me/1")
		got := a.ticks(5)
		want := script.Tick{At: 1000, Course: course,
			Mark: script.Mark{Fencing: sixteen, State: "once", Owner: "ql1:me/1"}}
		if len(got.Ticks) != 1 || got.Ticks[0] != want || got.Plan != plan(8) || got.Planned == 0 {
			a.Errorf("got %+v, want %+v", got, want)
		}
	}},
	{"a note of a run that another has taken over is refused", func(a *asker) {
		a.mark(1000, digits(sixteen+1)+" once ql1:me/2")
		a.note(1000, courseOf("ql1:me/1", sixteen), plan(8), script.Marked)
		a.wantCourse(1000, "")
		a.note(1000, courseOf("ql1:me/2", sixteen+1), plan(8), script.Done)
		a.note(1000, courseOf("ql1:me/1", sixteen), plan(8), script.Marked)
		a.wantCourse(1000, courseOf("ql1:me/2", sixteen+1).String())
	}},
	{"notes live as long as the marks, and do not shorten their life", func(a *asker) {
		a.note(0, script.Course{}, plan(8), script.Done)
		a.wantTTL(a.keys.Register, week)
		a.Data.SetHash(a.keys.Register, map[string]string{"low": "7"}, 3*week)
		a.note(1000, courseOf("ql1:me/1", 1), plan(8), script.Done)
		a.wantTTL(a.keys.Register, 3*week)
		a.wantTTL(a.keys.Jobs, week)
	}},
	{"the end of a run does not replace another schedule", func(a *asker) {
		a.Data.SetHash(a.keys.Register, map[string]string{"plan": "7 8 0 every hour"}, week)
		a.note(1000, courseOf("ql1:me/1", 1), plan(8), script.Done)
		a.wantHash(a.keys.Register, "plan", "7 8 0 every hour")
		a.wantCourse(1000, courseOf("ql1:me/1", 1).String())
	}},
	{"a refresh writes only where the schedule differs or is missing", func(a *asker) {
		a.Data.SetHash(a.keys.Register, map[string]string{"plan": "7 " + plan(8).String()}, week)
		a.parsed(Refresh(a.keys, plan(9), 0, week), script.ParseCommit, script.Done)
		a.wantHash(a.keys.Register, "plan", "7 "+plan(8).String())
		if ttl := a.Data.TTL(a.keys.Jobs); ttl != noKey {
			a.Errorf("the list of jobs has the TTL %v, want no such key", ttl)
		}
		for _, fields := range []map[string]string{{"plan": "7 8 0 every hour"}, {"plan": "", "low": "1"}} {
			a.Data.SetHash(a.keys.Register, fields, time.Hour)
			a.parsed(Refresh(a.keys, plan(9), 0, week), script.ParseCommit, script.Done)
			if got := a.ticks(0); got.Plan != plan(9) || got.Planned <= 7 {
				a.Errorf("after %v: got %+v, want a new plan", fields, got)
			}
			a.wantTTL(a.keys.Register, week)
			a.wantTTL(a.keys.Jobs, week)
		}
	}},
	{"the start of the youngest replica is kept", func(a *asker) {
		for _, started := range []int64{5000, 9000, 7000, 0} {
			a.parsed(Refresh(a.keys, plan(8), started, week), script.ParseCommit, script.Done)
		}
		if got := a.ticks(0).Started; got != 9000 {
			a.Errorf("got %d, want 9000", got)
		}
	}},
	{"a plan is as old as its schedule", func(a *asker) {
		a.Data.SetHash(a.keys.Register, map[string]string{"plan": "7 " + plan(8).String()}, week)
		a.note(0, script.Course{}, plan(8), script.Done)
		a.wantHash(a.keys.Register, "plan", "7 "+plan(8).String())
		a.note(0, script.Course{}, plan(9), script.Done)
		a.wantHash(a.keys.Register, "plan", "7 "+plan(9).String())
		other := plan(9)
		other.Words = "every day at 04:00"
		a.note(0, script.Course{}, other, script.Done)
		if got := a.ticks(0); got.Planned < a.now()-time.Minute.Milliseconds() || got.Plan != other {
			a.Errorf("got %+v, want a new plan", got)
		}
	}},
	{"a record that no reply can hold is an error", func(a *asker) {
		course := courseOf("ql1:me/1", 1)
		course.Err = fmt.Sprintf("%*s", script.MaxReadReply, "")
		a.note(1000, course, plan(8), script.Done)
		a.fails(Ticks(a.keys, 1), "too large")
	}},
	{"jobs are listed, and those that nobody announces leave the list", func(a *asker) {
		jobs := func() map[string]time.Time {
			page, _, err := script.ParseJobPage(a.text(Jobs(a.keys)))
			if err != nil {
				a.Fatal(err)
			}
			list := make(map[string]time.Time)
			for _, j := range page {
				list[j.Name] = j.Seen
			}
			return list
		}
		a.keys.Jobs = a.keys.Lock + "/jobs" // of this claim alone
		if got := jobs(); len(got) != 0 {
			a.Errorf("got %v, want none", got)
		}
		send := func(name string, life time.Duration) {
			keys := KeysOf("", name)
			keys.Jobs, keys.Register = a.keys.Jobs, a.keys.Register
			a.parsed(Note(keys, 0, script.Course{}, plan(8), life), script.ParseCommit, script.Done)
		}
		send("a job\n1 ", week)
		send("b", week)
		got := jobs()
		if at := got["a job\n1 "]; len(got) != 2 || time.Since(at).Abs() > time.Minute {
			a.Errorf("got %v, want both, announced just now", got)
		}
		a.eventually("the oldest job is gone", func() bool {
			send("b", 200*time.Millisecond)
			send("c", week) // the list itself must not expire
			got := jobs()
			if _, there := got["b"]; !there { // it did all the same
				send("a job\n1 ", week)
				return false
			}
			_, there := got["a job\n1 "]
			return !there
		})
	}},
	{"a plan says how many ticks are kept", func(a *asker) {
		at := a.history(200, plan(50), "run")
		if got := len(a.ticks(200).Ticks); got != 50 {
			a.Errorf("got %d ticks, want 50", got)
		}
		if got := a.ticks(50).Ticks; got[0].At != at(0) || got[49].At != at(49) {
			a.Errorf("got %+v, want the newest", got)
		}
		a.wantHash(a.keys.Register, "low", fmt.Sprint(at(50)))
		a.wantCourse(at(50), "")
	}},
	{"the newest runs without an end are kept", func(a *asker) {
		at := a.history(200, plan(8), "once")
		got := a.ticks(200).Ticks
		if len(got) != 12 || got[8].At != at(20) {
			a.Errorf("got %+v, want 8, and 4 from %d back", got, at(20))
		}
	}},
	{"the newest success and three failures after it are kept", func(a *asker) {
		a.skippedAfter("ok", "fail", "ok", "fail", "lost", "skip", "miss", "fail")
		a.wantOlder(8, "results", "[8 7 5 3]")
		p := plan(8)
		p.Grace = time.Millisecond
		skip := courseOf("x", 1)
		skip.Outcome = script.OutcomeSkip
		a.note(200, skip, p, script.Done)
		a.wantOlder(100, "", "[8 7 5 3]")
		a.wantOlder(8, "", "[]")
	}},
	{"failures before a success are not kept", func(a *asker) {
		a.skippedAfter("fail", "fail", "end")
		a.wantOlder(8, "results", "[3]")
	}},
	{"a run without an end is listed with the results", func(a *asker) {
		a.skippedAfter("ok", "once")
		a.wantOlder(8, "results", "[2 1]")
		a.wantOlder(8, "open", "[2]")
	}},
	{"the fencing token of the run lock is read", func(a *asker) {
		a.Data.SetHash(a.keys.Register, map[string]string{"token": digits(sixteen)}, week)
		if got := a.ticks(1).LockToken; got != sixteen {
			a.Errorf("got %d, want %d", got, uint64(sixteen))
		}
	}},
	{"notes alone do not fill a node", func(a *asker) {
		p := plan(8)
		p.Grace = time.Millisecond
		for i := range int64(60) {
			a.note(1000+i, courseOf("ql1:me/1", sixteen), p, script.Done)
		}
		if got := len(a.ticks(200).Ticks); got > 32 {
			a.Errorf("got %d ticks, want at most 32", got)
		}
	}},
	{"ticks are read by their number and by their instants", func(a *asker) {
		fields := map[string]string{"low": "5", "token": "7", "e4000": courseOf("ql1:me/1", 1).String()}
		for _, t := range []int64{1000, 2000, 3000} {
			fields["t"+fmt.Sprint(t)] = "1 run x"
		}
		a.Data.SetHash(a.keys.Register, fields, week)
		a.Data.SetHash(a.keys.Node, map[string]string{"since": "3000000"}, 0)
		a.Data.Set(a.keys.Lock, "ql1:me/1", time.Minute)
		for _, c := range []struct {
			newest int
			at     []int64
			want   string
		}{{0, nil, "[]"}, {2, nil, "[4000 3000]"}, {1, []int64{1000, 1500, 4000}, "[4000 1000]"},
			{9, []int64{1000}, "[4000 3000 2000 1000]"}} {
			job := a.ticks(c.newest, c.at...)
			var got []int64
			for _, t := range job.Ticks {
				got = append(got, t.At)
			}
			if fmt.Sprint(got) != c.want || job.Low != 5 || job.Since != 3*time.Second ||
				job.Holder != "ql1:me/1" || job.Time == 0 {
				a.Errorf("ticks(%d, %v): got %v, %+v; want %s", c.newest, c.at, got, job, c.want)
			}
		}
	}},
	{"another type where notes belong is an error", func(a *asker) {
		a.Data.Set(a.keys.Register, "text", time.Minute)
		a.fails(Note(a.keys, 1000, courseOf("ql1:me/1", 1), plan(8), week), "WRONGTYPE")
		a.fails(Ticks(a.keys, 1), "WRONGTYPE")
	}},
}

func (a *asker) note(tick int64, c script.Course, p script.Plan, letter byte) {
	a.Helper()
	a.parsed(Note(a.keys, tick, c, p, week), script.ParseCommit, letter)
}

// wantCourse fails the test unless the tick has this course; "": unless it has none.
func (a *asker) wantCourse(tick int64, text string) {
	a.Helper()
	if got, _ := a.Data.HGet(a.keys.Register, "e"+fmt.Sprint(tick)); got != text {
		a.Errorf("course of %d: got %q, want %q", tick, got, text)
	}
}

func (a *asker) ticks(newest int, at ...int64) script.Job {
	a.Helper()
	job, err := script.ParseTicks(a.text(Ticks(a.keys, newest, at...)))
	if err != nil {
		a.Fatal(err)
	}
	return job
}

// history writes so many old ticks with marks in this state, a second apart, of which a commit
// writes the newest. All but the one of age 20 and of age 30 have an end. It returns the instant of
// each age.
func (a *asker) history(count int, p script.Plan, state string) (at func(age int) int64) {
	a.Helper()
	newest := a.now() - time.Hour.Milliseconds()
	at = func(age int) int64 { return newest - int64(age)*1000 }
	fields := map[string]string{"plan": "7 " + p.String()}
	for age := 1; age < count; age++ {
		fields["t"+fmt.Sprint(at(age))] = "1 " + state + " x"
		if age < 20 || age%10 != 0 {
			fields["e"+fmt.Sprint(at(age))] = courseOf("x", 1).String()
		}
	}
	a.Data.SetHash(a.keys.Register, fields, week)
	a.Data.Set(a.keys.Lock, "ql1:me/1", time.Minute)
	c := Commit(a.keys, "ql1:me/1", newest, sixteen, time.Second, week)
	a.parsed(c, script.ParseCommit, script.Done)
	return at
}
