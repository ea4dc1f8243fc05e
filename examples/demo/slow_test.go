package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestASlowMachineExplainsAMissButNoSecondRun(t *testing.T) {
	t.Parallel()
	at := time.Unix(1_800_000_000, 0)
	slow := func(from time.Time) entry {
		return entry{Kind: "slow", At: from.UnixMilli(), Late: 1e6, replica: "web-1"}
	}
	run := entry{Kind: "run", Job: jobs[0].name, At: at.UnixMilli()}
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
			{Kind: "slow", At: at.UnixMilli(), Late: 1e6},
			{Kind: "no", Job: jobs[0].name, At: at.UnixMilli(), Why: why},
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

func TestATickThatADelayHasCostIsNamedAndPasses(t *testing.T) {
	t.Parallel()
	records := without(2, stalled("b", 2, time.Second))
	v := check(jobs[:2], start, second(5), records, nil)
	terminal, page := showVerdict(v)
	want := []string{"The guarantees held", "mail-outbox: 1 not run: the machine was too slow",
		"mail-outbox: the slow machine cost 12:00:02", "This machine is slow"}
	wantTexts(t, "terminal", terminal, want...)
	wantTexts(t, "page", page, want...)
	if got := v.exitStatus(); got != 0 {
		t.Errorf("got exit status %d, want 0", got)
	}

	v = check(jobs[:2], start, second(5), join(records, ran(mail, 3, "c", 4)), nil)
	if got := v.exitStatus(); got != 1 {
		t.Errorf("with a repeated tick: got exit status %d, want 1", got)
	}
}

func TestASlowRunSaysWhyItIsInconclusive(t *testing.T) {
	t.Parallel()
	withRuns := func(n int) verdict {
		return verdict{jobs: []jobVerdict{{name: "often", due: 50, once: 50},
			{name: "rare", due: 6, once: n, missed: map[string]int{reasonWiped: 1, reasonPaused: 1}}}}
	}
	for want, v := range map[string]verdict{
		"Inconclusive. rare ran only 1 of the 4 ticks": withRuns(1),
		"The guarantees held":                          withRuns(2),
		"Inconclusive. Billing still owes":             {billing: billingVerdict{owed: 1}},
		"Inconclusive. An interrupted run":             {overdue: 1},
		"Inconclusive. No new leader":                  {slowTakeover: true},
	} {
		v.slow = []fault{{}}
		terminal, _ := showVerdict(v)
		wantTexts(t, "terminal", terminal, want)
	}
}

func TestASlowRunIsInconclusiveIfAFaultFindsNoTarget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		for name, c := range map[string]struct {
			inject func(*cluster)
			want   int
		}{
			"kill":              {func(s *cluster) { killWinner(ctx, s, faultPatience) }, 3},
			"leader":            {func(s *cluster) { killLeader(ctx, s) }, 3},
			"freeze":            {func(s *cluster) { freeze(ctx, s, nil, start) }, 3},
			"deploy":            {func(s *cluster) { redeploy(ctx, s, nil) }, 3},
			"billing":           {func(s *cluster) { interruptBilling(ctx, s, faultPatience) }, 3},
			"wipe under -redis": {func(s *cluster) { wipeNodes(ctx, s, start) }, 0},
		} {
			s := &cluster{records: stalled("web-1", 0, time.Second)}
			c.inject(s)
			if got := s.verdict().exitStatus(); got != c.want {
				t.Errorf("%s: got exit status %d, want %d", name, got, c.want)
			}
		}
	})
}
