package sim

import (
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/long"
)

// TestEviction adds evictions to the other kinds of scenarios. No invariant has an exception for
// them.
func TestEviction(t *testing.T) {
	counts := runScenarios(t, long.Size[uint64](200, 12), func(seed uint64) *Scenario {
		kinds := []func(uint64) *Scenario{NewScenario, NewWholeAPIScenario, dataLossScenario}
		s := kinds[seed%3](seed)
		s.Evicts = EvictsVolatile
		if s.DataLoss {
			s.Evicts = EvictsAll
		}
		return s
	})
	if counts.Evictions.Load() == 0 {
		t.Error("no key was evicted, so that was not tested")
	}
}
