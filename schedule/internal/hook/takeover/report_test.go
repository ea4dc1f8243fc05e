package takeover

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// The leader has crashed, and the third node has restarted empty, 3 s after the tick.
func TestAStandbyWarnsOfATickWhoseMarkItSeesOnlyOnAMinority(t *testing.T) {
	t.Parallel()
	const old, tick, now = time.Hour, 3 * time.Hour, 3*time.Hour + 3*time.Second
	at := func(d time.Duration) clock.Reading { return clock.Reading{Wall: d, Mono: d} }
	marked, restarted := Node{Since: old, Mark: tick, By: "leader"}, Node{Since: now}
	for name, c := range map[string]struct {
		second   Node
		warnings int
	}{"on one node": {Node{Since: old}, 1}, "on two nodes": {marked, 0}} {
		standby := NewTracker(3, 500*time.Millisecond, 30*time.Second, at(tick))
		call, _ := standby.Begin("job", at(tick))
		first := standby.Check(call)
		standby.Observe(at(now), "", 0)
		standby.Learn([]Node{marked, c.second, restarted}, "")
		last := standby.Check(call)
		standby.End(call, last, errors.New("refused"))
		if got := standby.Reports(); first != Wait || last != Marked || len(got) != c.warnings {
			t.Errorf("%s: got the verdicts %v and %v, and the warnings %+v; want Wait, Marked and %d",
				name, first, last, got, c.warnings)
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
			want = []Report{{Since: tick, Until: tick + 4900*ms, Reason: errAhead}}
		}
		if got := r.Reports(); !slices.Equal(got, want) {
			t.Errorf("last mark at %v: got the warnings %+v, want %+v", lastMark-tick, got, want)
		}
	}
}

// The leader has reached two of five nodes, and crashed. A third node has restarted empty, so it
// may have had the mark too. The other four still show that leader's lease.
func TestAStandbyWarnsIfOnlyALossOfDataMakesAMarkARun(t *testing.T) {
	t.Parallel()
	for restart, warnings := range map[time.Duration]int{tick + 2*s: 1, tick - 2*s: 0} {
		r := replica{NewTracker(5, guard, 30*s, clock.Reading{Wall: tick})}
		plain := Node{Holder: "old", Since: s}
		marked := Node{Holder: "old", Since: s, By: "old", Mark: tick, Asked: tick}
		c := r.ask("job")
		r.Check(c)
		r.Learn([]Node{plain, plain, plain}, "")
		r.pass(2500 * ms)
		r.Learn([]Node{marked, marked, plain, plain, {Since: restart}}, "")
		verdict := r.Check(c)
		r.End(c, verdict, errors.New("no"))
		if got := r.Reports(); verdict != Marked || len(got) != warnings {
			t.Errorf("restart at %v: got the verdict %v and the warnings %+v, want Marked and %d",
				restart-tick, verdict, got, warnings)
		}
	}
}
