package takeover

import (
	"errors"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

const (
	ms, s = time.Millisecond, time.Second
	guard = 500 * ms
	tick  = 1000 * s
	old   = tick - time.Minute
)

func TestDecide(t *testing.T) {
	t.Parallel()
	free, never := [3]Verdict{Wait, Run, Run}, [3]Verdict{Refuse, Refuse, Refuse}
	onTimeOnly, fresh := [3]Verdict{Refuse, Refuse, Run}, Age{tick, tick, false}
	for name, c := range map[string]struct {
		age    Age
		others Others
		want   [3]Verdict // by role
	}{
		"nothing has run":         {fresh, Others{}, free},
		"a mark before the guard": {fresh, Others{Marked: tick - guard - 1}, free},
		"a mark at the guard":     {fresh, Others{Marked: tick - guard}, never},
		"a later mark":            {fresh, Others{Marked: tick + s}, never},
		"a loss before the guard": {fresh, Others{Lost: tick - guard - 1}, free},
		"a loss at the guard":     {fresh, Others{Lost: tick - guard}, onTimeOnly},
		"queued across a mark":    {Age{old, tick, false}, Others{Marked: old + s}, never},
		"queued after a mark":     {Age{old, old, true}, Others{Marked: old - s}, free},
		"the job last ran here":   {Age{tick, old, false}, Others{Marked: old + s}, onTimeOnly},
		"delayed by that run":     {Age{tick, old, true}, Others{Marked: old + s}, never},
		"delayed across a loss":   {Age{old, tick, true}, Others{Lost: old + s}, never},
	} {
		for role, want := range c.want {
			if got := Decide(Role(role), c.age, c.others, guard); got != want {
				t.Errorf("%s, role %d: got %d, want %d", name, role, got, want)
			}
		}
	}
}

func TestBoundsFromTwoOfThreeNodes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		node Node // the other one has old data and no mark
		want Others
	}{
		"an own mark":      {Node{By: "earlier", Mark: old, Asked: old, Since: s}, Others{}},
		"a fast leader":    {Node{Mark: old - s, Asked: old, Since: s}, Others{Marked: old}},
		"a year ahead":     {Node{Mark: old, Asked: 9000 * time.Hour, Since: s}, Others{Marked: tick}},
		"an old version":   {Node{Mark: old - s, Since: s, Ahead: s}, Others{Marked: old}},
		"young data":       {Node{Since: old}, Others{Lost: old}},
		"a slow node":      {Node{Since: old - s, Ahead: s}, Others{Lost: old}},
		"a slow replica":   {Node{Since: old, Ahead: -s}, Others{Lost: old}},
		"fast, and lost":   {Node{Mark: s, Asked: 2 * s, Since: old - s}, Others{2 * s, old}},
		"no restart guard": {Node{}, Others{Lost: tick}},
	} {
		m := marks{nodes: 3, own: []string{"earlier"}, heldUntil: 10 * s}
		seen := []Node{c.node, {Holder: "term", Since: s}}
		if m.learn(seen, "term", tick) {
			t.Errorf("%s: proven by one node with the lease", name)
		}
		if seen[0].Holder = "term"; !m.learn(seen, "term", tick) || m.Others != c.want {
			t.Errorf("%s: got %+v, want a proof of %+v", name, m.Others, c.want)
		}
	}
}

// A replica drives a Tracker on one node.
type replica struct{ *Tracker }

func (r replica) pass(d time.Duration) {
	for range d / (10 * ms) {
		r.Observe(r.now.Add(10*ms), r.term, 10*s)
	}
}

func (r replica) ask(job string) *Call {
	c, _ := r.Begin(job, job, r.now)
	return c
}

// refuse asks for a job, and refuses it after d.
func (r replica) refuse(job string, d time.Duration) {
	c := r.ask(job)
	r.pass(d)
	r.Refused(c, errors.New("no"), false)
}

// lead begins a term, after another replica has run the tick.
func (r replica) lead() {
	r.Observe(r.now, "term", 10*s)
	r.Learn([]Node{{Holder: "term", Mark: tick, Asked: tick, Since: s}}, "term")
}

// Each history begins at a tick that the leader runs, and ends 5 s later with a call for job a.
func TestALateCallMayBeForAnOldTick(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		want    Verdict
		history func(replica)
	}{
		"nothing was queued":    {Run, func(r replica) { r.refuse("b", s); r.pass(4 * s) }},
		"behind a refused call": {Refuse, func(r replica) { r.refuse("b", 5*s) }},
		"behind a run":          {Refuse, func(r replica) { r.Started(r.ask("b")); r.pass(5 * s) }},
		"frozen":                {Refuse, func(r replica) { r.Observe(r.now.Add(5*s), "", 0) }},
		"suspended": {Refuse, func(r replica) {
			r.Observe(clock.Reading{Mono: r.now.Mono, Wall: r.now.Wall + 4600*ms}, "", 0)
			r.pass(400 * ms)
		}},
		"behind its own run": {Refuse, func(r replica) {
			r.Started(r.ask("a"))
			r.refuse("b", s)
			r.pass(4 * s)
		}},
		"updated during its run": {Refuse, func(r replica) {
			r.Started(r.ask("old a"))
			r.Forget("old a")
			r.refuse("b", s)
			r.pass(4 * s)
		}},
		"stopped and started": {Refuse, func(r replica) {
			r.Refused(r.ask("b"), errors.New("canceled"), true)
			r.pass(5 * s)
		}},
	} {
		r := replica{NewTracker(1, guard, 30*s, clock.Reading{Wall: tick})}
		c.history(r)
		call := r.ask("a")
		r.lead()
		if got, _ := r.Check(call); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestAClockThatIsSetBackDuringAWaitHidesNoMark(t *testing.T) {
	t.Parallel()
	r := replica{NewTracker(1, guard, 30*s, clock.Reading{Wall: tick})}
	r.refuse("b", 5*s)
	call := r.ask("a")
	r.Observe(clock.Reading{Mono: r.now.Mono, Wall: old}, "", 0)
	r.lead()
	if got, _ := r.Check(call); got != Refuse {
		t.Errorf("got %d, want %d", got, Refuse)
	}
}

func TestAReturningLeaderDoubtsOnlyDelayedCalls(t *testing.T) {
	t.Parallel()
	for after, want := range map[time.Duration]Verdict{9 * s: Run, 9400 * ms: Run, 9700 * ms: Refuse} {
		r := replica{NewTracker(1, guard, 30*s, clock.Reading{Wall: tick - 2400*ms})}
		r.Started(r.ask("a"))
		r.pass(3 * s)
		r.refuse("b", 0)
		r.lead()
		r.pass(after - 3*s)
		if got, _ := r.Check(r.ask("a")); got != want {
			t.Errorf("%v after its run began: got %d, want %d", after, got, want)
		}
	}
}

func TestCallsThatNeverPauseRunAgain(t *testing.T) {
	t.Parallel()
	r := replica{NewTracker(1, guard, 30*s, clock.Reading{Wall: tick})}
	r.refuse("a", 0)
	for r.lead(); r.now.Mono < 6*guard; r.pass(100 * ms) {
		c := r.ask("a")
		if verdict, _ := r.Check(c); verdict == Run {
			return
		}
		r.Refused(c, errors.New("no"), false)
	}
	t.Error("the new leader still refuses")
}
