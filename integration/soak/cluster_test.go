package main

import (
	"strings"
	"testing"
	"time"
)

// wantViolations checks that each violation contains its text, and that there are no others.
func wantViolations(t *testing.T, name string, got []string, want ...string) {
	t.Helper()
	ok := len(got) == len(want)
	for i := 0; ok && i < len(got); i++ {
		ok = strings.Contains(got[i], want[i])
	}
	if !ok {
		t.Errorf("%s: got %q, want %q", name, got, want)
	}
}

func TestHoldsMustNotOverlapAndTokensMustGrow(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		holds []hold
		want  []string
	}{
		"one after the other": {[]hold{{"a", 1, 0, 10}, {"a", 2, 11, 20}}, nil},
		"two locks at once":   {[]hold{{"a", 2, 0, 10}, {"b", 1, 5, 20}}, nil},
		"an overlap":          {[]hold{{"a", 1, 0, 10}, {"a", 2, 9, 20}}, []string{"two holders"}},
		"two inside a long one": {[]hold{{"a", 1, 0, 99}, {"a", 2, 5, 6}, {"a", 3, 8, 9}},
			[]string{"tokens 1 and 2", "tokens 1 and 3"}},
		"a token that falls": {[]hold{{"a", 5, 0, 1}, {"a", 4, 2, 3}}, []string{"4 after token 5"}},
		"a token twice":      {[]hold{{"a", 5, 0, 1}, {"a", 5, 2, 3}}, []string{"5 after token 5"}},
	} {
		wantViolations(t, name, checkHolds(tc.holds), tc.want...)
	}
}

func TestTheLongestGapStaysWithinItsPeriod(t *testing.T) {
	t.Parallel()
	holds := []hold{{From: 0}, {From: 100}, {From: 130}, {From: 135}, {From: 900}}
	for _, tc := range []struct {
		from, to int64
		want     time.Duration
	}{{90, 140, 30}, {50, 140, 50}, {90, 200, 65}, {200, 300, 100}} {
		if got := longestGap(holds, tc.from, tc.to); got != tc.want {
			t.Errorf("from %d to %d: got %d, want %d", tc.from, tc.to, got, tc.want)
		}
	}
}

func TestEachTickOnAClusterRunsOnceOrIsReported(t *testing.T) {
	t.Parallel()
	report := func(second float64, earlier int) record {
		return record{Kind: kindMissed, At: after(second).UnixMilli(), Why: asLost,
			Earlier: earlier}
	}
	first := ran(0, "web-1.1", 5)
	for name, tc := range map[string]struct {
		records []record
		want    []string
	}{
		"all ran":               {[]record{first, ran(1, "web-2.1", 6), ran(2, "web-1.1", 7)}, nil},
		"one report for two":    {[]record{first, report(2, 1)}, nil},
		"a report for only one": {[]record{first, report(2, 0)}, []string{"12:00:01 did not run"}},
		"a report of earlier ticks": {[]record{first, report(1, 5)},
			[]string{"12:00:02 did not run"}},
		"skipped": {[]record{first, refused("web-2.1", skipped, ""), report(2, 0)}, nil},
		"a tick twice": {[]record{first, ran(0, "web-2.1", 6), report(2, 1)},
			[]string{"ran on web-1.1 and web-2.1"}},
		"a token that falls": {[]record{first, ran(1, "web-2.1", 4), report(2, 0)},
			[]string{"has token 4"}},
	} {
		res := checkClusterJob("", after(0), after(3), tc.records)
		wantViolations(t, name, res.violations, tc.want...)
	}
}
