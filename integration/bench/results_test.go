package main

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
)

func TestReportHasAllParts(t *testing.T) {
	t.Parallel()
	res := sampleResults()
	res.suite.covers, res.suite.fullAdds = "little", "much"
	r := res.report()
	r.Command, r.Start = "make bench", time.Unix(0, 0)
	r.Machine = report.Machine{CPU: "a CPU", CPUs: 2, OS: "an OS", GoVersion: "go1",
		RedisVersion: "7.0", Modules: []string{"lib v1"}, Commit: "abc+changes"}
	page := r.Markdown("bench.svg")
	for _, want := range []string{"`make bench`", "a CPU, 2 CPUs, an OS", "lib v1",
		"redis-server 7.0", "(bench.svg)", "### Targets", "| missed |", "broken once",
		"### Elections", "1970-01-01 00:00 UTC", "- Commit: abc+changes\n",
		"- Covers: little. `make bench SUITE=full` adds: much\n"} {
		if !strings.Contains(page, want) {
			t.Errorf("%q is not in the page:\n%s", want, page)
		}
	}
	r.Machine.Commit = ""
	if page := r.Markdown(""); strings.Contains(page, "Commit:") || strings.Contains(page, "![") {
		t.Errorf("a page without a commit or a chart shows one:\n%s", page)
	}
	for _, bar := range r.Bars {
		if !(bar.Ratio > 0) {
			t.Errorf("the bar %q has the value %v", bar.Label, bar.Ratio)
		}
	}
}

// The prose and the table headings in docs/benchmarks.md must be what this program would write.
// Numbers are ignored, because they depend on the run and on the suite.
func TestBenchmarksPageMatchesTheGenerator(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/benchmarks.md")
	if err != nil {
		t.Fatal(err)
	}
	number := regexp.MustCompile(`[0-9][0-9.]*(µs|ms|s)?`)
	normalize := func(text string) string {
		return number.ReplaceAllString(strings.Join(strings.Fields(text), " "), "N")
	}
	res := results{suite: coreSuite(), pairs: []pairResult{{params: lockUnlockCase{delay: longDelay}}}}
	r := report.Report{Setup: setupNotes, Tables: []report.Table{
		(&results{}).targetTable(), res.pairTable(), res.handoffTable(), res.burstTable()}}
	for _, section := range strings.Split(r.Markdown(""), "### ")[1:] {
		if !strings.Contains(normalize(string(page)), normalize(section)) {
			t.Errorf("docs/benchmarks.md lacks this section:\n%s", section)
		}
	}
}

func TestCheckBehavior(t *testing.T) {
	t.Parallel()
	election := func(ours electionTally) results {
		other := electionTally{noWinner: 9}
		return results{elections: []electionResult{{tallies: []electionTally{ours, other}}}}
	}
	hold := func(h holdResult) results { return results{holds: []holdResult{h}} }
	for name, tc := range map[string]struct {
		results results
		fails   bool
	}{
		"peer fails":   {election(electionTally{}), false},
		"no winner":    {election(electionTally{noWinner: 1}), true},
		"two winners":  {election(electionTally{severalWinners: 1}), true},
		"all held":     {hold(holdResult{locks: 2, held: 2, renewals: 4}), false},
		"lost lock":    {hold(holdResult{locks: 2, held: 2, renewals: 4, lost: 1}), true},
		"expired lock": {hold(holdResult{locks: 2, held: 1, renewals: 4}), true},
		"not renewed":  {hold(holdResult{locks: 2, held: 2, renewals: 1}), true},
		"goroutines":   {hold(holdResult{goroutines: maxExtraGoroutines + 1}), true},
	} {
		if err := tc.results.checkBehavior(); errors.Is(err, errMisbehaved) != tc.fails {
			t.Errorf("%s: got %v, want a failure: %t", name, err, tc.fails)
		}
	}
}

func TestElectionTallyCountsWinners(t *testing.T) {
	t.Parallel()
	lost, won := attempt{err: errors.New("lost"), took: 1}, attempt{took: 7}
	var got electionTally
	got.count([]attempt{lost, lost})
	got.count([]attempt{lost, won})
	got.count([]attempt{won, won})
	if got.elections != 3 || got.noWinner != 1 || got.severalWinners != 1 ||
		!slices.Equal(got.timesToWin, []time.Duration{7, 7, 7}) {
		t.Errorf("got %+v, want three elections, one without a winner and one with two", got)
	}
}
