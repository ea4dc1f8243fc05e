package sim

import (
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
)

func TestHotName(t *testing.T)        { testScene(t, HotName) }
func TestOldPrimary(t *testing.T)     { testScene(t, OldPrimary) }
func TestSharedServer(t *testing.T)   { testScene(t, SharedServer) }
func TestRollingRestart(t *testing.T) { testScene(t, RollingRestart) }
func TestBrokenLink(t *testing.T)     { testScene(t, BrokenLink) }

// testScene runs the scenarios of a scene. QUORUMLOCK_SCHEDULES and QUORUMLOCK_SEED apply.
func testScene(t *testing.T, scene Scene) {
	n := seeded.Number(t, "QUORUMLOCK_SCHEDULES", long.Size[uint64](100, 2))
	first := seeded.Number(t, "QUORUMLOCK_SEED", 1)
	got := runScenarios(t, n, func(i uint64) *Scenario { return NewSceneScenario(scene, first+i) })
	t.Logf("seeds=%d failed=%d", n, got.Failed.Load())
}
