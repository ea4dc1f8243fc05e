package main

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

func TestSuitesAreFoundByNameAndListedInTheScript(t *testing.T) {
	t.Parallel()
	script, err := os.ReadFile("../../.ci/bench")
	if err != nil {
		t.Fatal(err)
	}
	_, unknown := suiteNamed("fill")
	for _, want := range suites() {
		if got, err := suiteNamed(want.name); err != nil || got.name != want.name {
			t.Errorf("suite %q: got %q, %v", want.name, got.name, err)
		}
		if unknown == nil || !strings.Contains(unknown.Error(), want.name) {
			t.Errorf("unknown suite: got %v, want an error that lists %q", unknown, want.name)
		}
		if !strings.Contains(string(script), "\n#   "+want.name+" ") {
			t.Errorf("the header of .ci/bench does not list %q", want.name)
		}
	}
}

func TestASuiteHasTheNodesItNeeds(t *testing.T) {
	t.Parallel()
	s := tinySuite()
	if got := s.healthyNodes(); got != 5 {
		t.Errorf("%d nodes, want 5", got)
	}
	if got := s.faults(); len(got) != 3 {
		t.Errorf("faults %q, want three", got)
	}
	s = suite{lockUnlockCases: []lockUnlockCase{{nodes: 7}}}
	if got := s.healthyNodes(); got != 7 {
		t.Errorf("%d nodes, want 7", got)
	}
}

// The short suite must finish within 90 s, of which about a tenth passes between samples.
func TestShortSuiteIsShortAndHasBaselines(t *testing.T) {
	t.Parallel()
	s := shortSuite()
	var took time.Duration
	for _, c := range s.lockUnlockCases {
		baselines := c.baselines(make(redisproc.Nodes, c.nodes))
		runners := len(c.libraries(s.includeSingleNodeLibraries)) + len(baselines) + len(c.faults)
		took += time.Duration(s.rounds*runners) * (s.lockUnlockDuration + settleTime)
		if !c.allBaselines {
			t.Errorf("%v: no baselines", c)
		}
	}
	if limit := 80 * time.Second; took > limit {
		t.Errorf("the samples take %v, want at most %v", took, limit)
	}
}

func TestGuardAndProfileSuitesRunOnlyQuorumlock(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		suite suite
		want  []string
	}{{guardSuite(), []string{ourName, guardOffName}}, {profileSuite(), []string{ourName}}} {
		var got []string
		for _, lib := range tc.suite.lockUnlockCases[0].libraries(true) {
			got = append(got, lib.Name)
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %q, want %q", tc.suite.name, got, tc.want)
		}
	}
}

func TestFullSuiteExtendsCore(t *testing.T) {
	t.Parallel()
	core, full := coreSuite(), fullSuite()
	if got, want := len(full.lockUnlockCases), len(core.lockUnlockCases)+8; got != want {
		t.Errorf("%d pair cases, want %d", got, want)
	}
	for _, nodes := range []int{3, 5, 7} {
		for _, callers := range []int{1, 8, 64, 512} {
			if !slices.ContainsFunc(full.lockUnlockCases, func(c lockUnlockCase) bool {
				return c.nodes == nodes && c.callers == callers && c.delay == 0
			}) {
				t.Errorf("no case with %d callers on %d nodes", callers, nodes)
			}
		}
	}
	if got := len(full.faults()); got != 6 {
		t.Errorf("%d faults, want 6: one or two nodes that are dead, frozen or slow", got)
	}
	for _, c := range full.lockUnlockCases {
		if c.delay > 0 && !c.callersBaseline {
			t.Errorf("%v: no baseline with blocking callers", c)
		}
	}
	if got := len(core.faults()); got != 2 {
		t.Errorf("core has %d faults, want 2", got)
	}
	const hint = "`make bench SUITE=full` adds: "
	if !strings.Contains(core.coverage(), hint) || strings.Contains(full.coverage(), hint) {
		t.Errorf("want %q for core only; core: %q, full: %q", hint, core.coverage(),
			full.coverage())
	}
}
