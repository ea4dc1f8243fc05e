package main

import (
	"slices"
	"strings"
	"testing"
)

// Ticks 1 and 2 did not run, and the run of tick 4 did not finish.
func TestTheJudgeWantsEachMissedTickToldOnce(t *testing.T) {
	t.Parallel()
	var runs []record
	for second := -60.0; second < 6; second++ {
		if second != 1 && second != 2 {
			runs = append(runs, ran(second, "web-1.1", uint64(100+second)))
		}
		if second != 4 {
			runs = append(runs, record{Kind: isDone, At: after(second).UnixMilli()})
		}
	}
	told := func(second float64, earlier int, as string) record {
		return record{Kind: isTold, At: after(second).UnixMilli(), Earlier: earlier, Why: as}
	}
	emptied := func(second float64, nodes ...int) fault {
		return fault{what: "killed, back empty", nodes: nodes, from: after(second), to: after(second + 1)}
	}
	both, one, catching := told(2, 1, asMissed), told(2, 0, asMissed), told(1, 0, asMissed)
	catching.Job = catchingJob
	kill := struckReplica(4.05, 6, "web-1.1", func(f *fault) { f.what = killed })
	const silence, surplus = "nobody was told", "ran, or was told already"
	for name, c := range map[string]struct {
		told   []record
		fault  fault
		want   string // part of the only violation
		lawful int    // number of accepted exceptions
	}{
		"in one event":            {told: []record{both}},
		"in two":                  {told: []record{one, told(1, 0, asLost)}},
		"one in silence":          {told: []record{one}, want: silence},
		"one passed over":         {told: []record{one, no("web-1.1", passedOver, "")}},
		"one twice":               {told: []record{both, told(1, 0, asLost)}, want: surplus},
		"too many earlier":        {told: []record{told(2, 2, asMissed)}, want: surplus},
		"one that ran":            {told: []record{both, told(3, 0, asLost)}, want: surplus},
		"not caught up":           {told: []record{one, catching}, want: "not caught up"},
		"a killed run":            {told: []record{both, told(4, 0, asLost)}, fault: kill},
		"a killed run in silence": {told: []record{both}, fault: kill, want: silence},
		"its teller was killed":   {told: []record{one, told(4, 0, asLost)}, fault: kill, lawful: 1},
		"most forgot":             {told: []record{one}, fault: emptied(9, 0, 1, 2), lawful: 1},
		"most forgot, twice":      {told: []record{both, told(2, 0, asLost)}, fault: emptied(9, 0, 1, 2), lawful: 1},
		"two forgot":              {told: []record{one}, fault: emptied(9, 0, 1), want: silence},
		"most forgot much later":  {told: []record{one}, fault: emptied(60, 0, 1, 2), want: silence},
	} {
		v := judge(noon, noon, slices.Concat(runs, c.told), nil, nil)
		v.judgeTold(noon, after(6), []fault{c.fault})
		if len(v.trouble) != min(len(c.want), 1) || !strings.Contains(strings.Join(v.trouble, ""), c.want) {
			t.Errorf("%s: got %q, want %q", name, v.trouble, c.want)
		}
		if got := len(v.silent) + v.toldAgain; got != c.lawful {
			t.Errorf("%s: %d exceptions, want %d", name, got, c.lawful)
		}
	}
}
