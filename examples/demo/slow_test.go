package main

import (
	"strings"
	"testing"
	"time"
)

func TestASlowMachineExplainsAMissButNoSecondRun(t *testing.T) {
	t.Parallel()
	at := time.Unix(1_800_000_000, 0)
	slow := func(from time.Time) entry {
		return entry{record: record{Kind: "slow", At: from.UnixMilli(), Late: 1e6}, replica: "web-1"}
	}
	run := entry{record: record{Kind: "run", Job: jobs[0].name, At: at.UnixMilli()}}
	freeze := fault{kind: "freeze", target: "web-1", from: at, to: at.Add(time.Second)}
	for name, c := range map[string]struct {
		records []entry
		faults  []fault
		ok      bool
	}{
		"slow at the tick":     {[]entry{slow(at)}, nil, true},
		"slow a minute before": {[]entry{slow(at.Add(-time.Minute))}, nil, false},
		"frozen, not slow":     {[]entry{slow(at)}, []fault{freeze}, false},
		"slow, and two runs":   {[]entry{slow(at), run, run}, nil, false},
	} {
		v := check(jobs[:1], at, at.Add(time.Second), c.records, c.faults)
		var out strings.Builder
		v.print(&out)
		if v.ok() != c.ok || strings.Contains(out.String(), "\nInconclusive.\n") != c.ok {
			t.Errorf("%s: got ok %v, want %v:\n%s", name, v.ok(), c.ok, &out)
		}
	}
}

// Injected faults cover much of a run, so they get the blame for what a slow machine misses.
func TestASlowRunThatMissesMostTicksIsInconclusive(t *testing.T) {
	t.Parallel()
	at := time.Unix(1_800_000_000, 0)
	for why, want := range map[string]bool{"undecided": true, "skipped": true, "paused": false} {
		v := check(jobs[:1], at, at.Add(time.Second), []entry{
			{record: record{Kind: "slow", At: at.UnixMilli(), Late: 1e6}},
			{record: record{Kind: "no", Job: jobs[0].name, At: at.UnixMilli(), Why: why}},
		}, []fault{{kind: "kill", target: "web-1", from: at}})
		if !v.ok() || v.inconclusive() != want {
			t.Errorf("%s: got inconclusive %v and %q, want %v", why, v.inconclusive(), v.violations, want)
		}
	}
}

func TestOnlyAConclusiveRunPasses(t *testing.T) {
	t.Parallel()
	oneRun := []jobVerdict{{due: 3, once: 1}}
	wiped := []jobVerdict{{due: 3, missed: map[string]int{reasonWiped: 3}}}
	for name, c := range map[string]struct {
		verdict verdict
		want    int
	}{
		"faults explain the misses": {verdict{jobs: oneRun}, 0},
		"the machine is slow":       {verdict{jobs: oneRun, slow: []fault{{}}}, 3},
		"no tick ran":               {verdict{jobs: wiped}, 3},
		"a violation":               {verdict{jobs: wiped, violations: []string{"a token fell"}}, 1},
	} {
		if got := c.verdict.exitStatus(); got != c.want {
			t.Errorf("%s: got exit status %d, want %d", name, got, c.want)
		}
	}
}
