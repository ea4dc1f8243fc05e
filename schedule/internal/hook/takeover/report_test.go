package takeover

import (
	"errors"
	"slices"
	"testing"
	"time"
)

// The standby hears the nodes again 14 s after the tick.
func TestAMarkShowsARunOnlyWhileItsAuthorLeads(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		holder, by string
		warnings   int
	}{
		"the author leads":                 {"other", "other", 0},
		"no replica leads":                 {"", "other", 1},
		"another replica leads":            {"third", "other", 1},
		"the keys of a lost lease persist": {"term", "term", 1},
	} {
		r := newReplica()
		r.Observe(r.now, "term", 10*s)
		r.Learn([]Node{{Holder: "term", Since: s}}, "term")
		r.Observe(r.now, "", 0)
		call := r.ask("job")
		r.Check(call)
		r.pass(14 * s)
		r.Learn([]Node{{Holder: c.holder, By: c.by, Mark: tick, Asked: tick, Since: s}}, "")
		verdict := r.Check(call)
		r.End(call, verdict, errors.New("no"))
		if got := r.Reports(); verdict != Marked || len(got) != c.warnings {
			t.Errorf("%s: got the verdict %v and the warnings %+v, want Marked and %d",
				name, verdict, got, c.warnings)
		}
	}
}

// The leader's clock is 4.9 s behind, so the standby's call for a job of every 2 s waits that long.
// The standby then takes over, and runs the job every 2 s.
func TestANewLeaderWarnsOfTheTicksThatItsWaitAsAStandbyHasDropped(t *testing.T) {
	t.Parallel()
	for lastMark, warns := range map[time.Duration]bool{tick: true, tick + 4*s: false} {
		r := newReplica()
		marked := func(holder string, at time.Duration) []Node {
			return []Node{{Holder: holder, By: "old", Mark: at, Asked: at, Since: s}}
		}
		c := r.ask("job")
		r.Check(c)
		r.Learn(marked("old", tick-2*s), "")
		r.pass(4900 * ms)
		r.Learn(marked("old", tick), "")
		r.End(c, r.Check(c), errors.New("no"))

		r.pass(1100 * ms)
		r.Observe(r.now, "term", 10*s)
		r.Learn(marked("term", lastMark), "term")
		for range 3 {
			r.run("job")
			r.pass(2 * s)
		}
		var want []Report
		if warns {
			want = []Report{{Since: tick, Until: tick + 4900*ms, Reason: errDropped}}
		}
		if got := r.Reports(); !slices.Equal(got, want) {
			t.Errorf("last mark at %v: got the warnings %+v, want %+v", lastMark-tick, got, want)
		}
	}
}

// The standby has suspected a queue at two ticks, a minute apart. The leader has started both.
func TestADeployWarnsOfNoTickBeforeTheLastMark(t *testing.T) {
	t.Parallel()
	const last = tick + time.Minute
	r := newReplica()
	r.noteQueue(r.ask("job"))
	r.pass(time.Minute)
	r.noteQueue(r.ask("job"))
	r.Observe(r.now, "term", 10*s)
	r.Learn([]Node{{Holder: "term", By: "old", Mark: last, Asked: last, Since: s}}, "term")
	want := []Report{{Since: last - guard, Until: last, Reason: errChanged}}
	if got := r.Reports(); !slices.Equal(got, want) {
		t.Errorf("got the warnings %+v, want %+v", got, want)
	}
}

// The standby's clock is 2 s behind, so it finds a mark as soon as its second tick is due. But that
// is the mark of a run from the leader's queue, which may still have the first tick.
func TestAMarkFromAQueueShortensNoWarningOfAStandbyWhoseClockIsBehind(t *testing.T) {
	t.Parallel()
	const last, mark = tick + time.Minute, tick + time.Minute + s
	r := newReplica()
	r.Learn([]Node{{Holder: "old", Since: s}}, "")
	r.noteQueue(r.ask("export"))
	r.pass(time.Minute)
	waiting := r.ask("report")
	waiting.job.matched = true // known to be a crontab
	r.Check(waiting)
	r.Learn([]Node{{Holder: "old", By: "old", Mark: mark, Asked: mark, Since: s}}, "")
	r.End(waiting, r.Check(waiting), errors.New("no"))
	r.End(r.ask("another report"), Marked, errors.New("no"))
	r.pass(15 * s)
	r.Observe(r.now, "term", 10*s)
	r.Learn([]Node{{Holder: "term", By: "old", Mark: mark, Asked: mark, Since: s}}, "term")
	want := []Report{{Since: tick, Until: last, Reason: errChanged}}
	if got := r.Reports(); !slices.Equal(got, want) {
		t.Errorf("got the warnings %+v, want %+v", got, want)
	}
}
