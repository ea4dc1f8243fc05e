package seeded

import "testing"

func TestTheCapApproachesTheShareInALongRun(t *testing.T) {
	t.Parallel()
	for scenarios, want := range map[uint64]int{0: 0, 1: 1, 50: 2, 3000: 10, 1_000_000: 1099} {
		if got := Cap(0.001, scenarios); got != want {
			t.Errorf("%d scenarios: got a cap of %d, want %d", scenarios, got, want)
		}
	}
}
