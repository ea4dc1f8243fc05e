package sim

import (
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/long"
)

// dataLossScenario returns the scenario of a seed, with data loss.
func dataLossScenario(seed uint64) *Scenario {
	s := NewScenario(seed)
	s.Guard, s.DataLoss = true, true
	s.Nodes = max(s.Nodes, 3)
	s.FaultChanges = max(s.FaultChanges, 20)
	return s
}

// Whatever data the nodes lose, no two clients hold the same lock, and fencing tokens increase.
func TestSchedulesWithDataLoss(t *testing.T) {
	runScenarios(t, long.Size[uint64](200, 10), dataLossScenario)
}

// Without the restart guard, the same scenarios find two holders. This shows that they really test
// the guard.
func TestDataLossWithoutGuardFindsTwoHolders(t *testing.T) {
	long.Test(t)
	t.Setenv("TMPDIR", t.TempDir()) // for the trace
	const limit = 60
	var counts Counts
	for seed := uint64(1); seed <= limit; seed++ {
		scenario := dataLossScenario(seed)
		scenario.Guard, scenario.NoGuard = false, true
		for _, line := range runScenario(t, scenario, &counts) {
			if strings.Contains(line, "is held by") {
				t.Logf("seed %d: %s", seed, line)
				return
			}
		}
	}
	t.Errorf("%d scenarios without a guard never found two holders: %v", limit, &counts)
}
