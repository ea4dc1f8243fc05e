package sim

import (
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/long"
)

func TestHotName(t *testing.T)        { testScene(t, HotName) }
func TestOldPrimary(t *testing.T)     { testScene(t, OldPrimary) }
func TestSharedServer(t *testing.T)   { testScene(t, SharedServer) }
func TestRollingRestart(t *testing.T) { testScene(t, RollingRestart) }
func TestBrokenLink(t *testing.T)     { testScene(t, BrokenLink) }

// testScene runs the scenarios of a scene.
func testScene(t *testing.T, scene Scene) {
	runScenarios(t, long.Size[uint64](100, 2), func(seed uint64) *Scenario {
		return NewSceneScenario(scene, seed)
	})
}
