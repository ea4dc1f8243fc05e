package sim

import (
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
)

// TestLists checks that equal lists of nodes, and a change that follows its plan, are never
// refused.
func TestLists(t *testing.T) {
	t.Parallel()
	first, n := seeded.Range(t, long.Size[uint64](50, 2))
	for seed := first; seed < first+n; seed++ {
		run := func(trace *seeded.Trace) []string { return RunLists(seed, trace) }
		if lines := seeded.Simulate(t, seed, run); lines != nil {
			t.Errorf("the deploys of QUORUMLOCK_SEED=%d failed; %s", seed, strings.Join(lines, "\n"))
		}
	}
}
