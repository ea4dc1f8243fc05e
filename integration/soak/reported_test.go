package main

import (
	"slices"
	"strings"
	"testing"
)

// Ticks 1 and 2 did not run, and the run of tick 4 did not finish.
func TestEachMissedTickMustBeReportedOnce(t *testing.T) {
	t.Parallel()
	var runs []record
	for second := -60.0; second < 6; second++ {
		if second != 1 && second != 2 {
			runs = append(runs, ran(second, "web-1.1", uint64(100+second)))
		}
		if second != 4 {
			runs = append(runs, record{Kind: kindDone, At: after(second).UnixMilli()})
		}
	}
	report := func(second float64, earlier int, as string) record {
		return record{Kind: kindMissed, At: after(second).UnixMilli(), Earlier: earlier, Why: as}
	}
	emptied := func(second float64, nodes ...int) fault {
		return fault{name: "killed, restarted empty", nodes: nodes, from: after(second),
			to: after(second + 1)}
	}
	both, one, catching := report(2, 1, asMissed), report(2, 0, asMissed), report(1, 0, asMissed)
	catching.Job = catchUpJob
	kill := replicaFault(4.05, 6, "web-1.1", func(f *fault) { f.name = killed })
	const silence, surplus = "was not reported", "ran or was already reported"
	for name, c := range map[string]struct {
		reports  []record
		fault    fault
		want     string // part of the only violation
		accepted int    // number of accepted exceptions
	}{
		"in one event":     {reports: []record{both}},
		"in two":           {reports: []record{one, report(1, 0, asLost)}},
		"one not reported": {reports: []record{one}, want: silence},
		"one skipped":      {reports: []record{one, refused("web-1.1", skipped, "")}},
		"one twice": {reports: []record{both, report(1, 0, asLost)},
			want: surplus},
		"too many earlier": {reports: []record{report(2, 2, asMissed)}, want: surplus},
		"one that ran": {reports: []record{both, report(3, 0, asLost)},
			want: surplus},
		"not caught up": {reports: []record{catching, report(2, 0, asLost)}, want: "not caught up"},
		"a killed run": {reports: []record{both, report(4, 0, asLost)},
			fault: kill},
		"a killed run, not reported": {reports: []record{both}, fault: kill, want: silence},
		"the reporter was killed": {reports: []record{one, report(4, 0, asLost)}, fault: kill,
			accepted: 1},
		"majority lost data": {reports: []record{one}, fault: emptied(9, 0, 1, 2),
			accepted: 1},
		"majority lost data, twice": {reports: []record{both, report(2, 0, asLost)},
			fault: emptied(9, 0, 1, 2), accepted: 1},
		"minority lost data": {reports: []record{one}, fault: emptied(9, 0, 1),
			want: silence},
		"majority lost data much later": {reports: []record{one}, fault: emptied(60, 0, 1, 2),
			want: silence},
	} {
		res := checkTicks(noon, noon, slices.Concat(runs, c.reports), nil, nil)
		res.job = c.reports[0].Job
		res.checkReports(noon, after(6), []fault{c.fault})
		if len(res.violations) != min(len(c.want), 1) ||
			!strings.Contains(strings.Join(res.violations, ""), c.want) {
			t.Errorf("%s: got %q, want %q", name, res.violations, c.want)
		}
		if got := len(res.unreported) + res.reportedAgain; got != c.accepted {
			t.Errorf("%s: %d exceptions, want %d", name, got, c.accepted)
		}
	}
}
