package replicaproc

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/long"
)

// ForTest returns a group whose replicas are killed when the test ends. The test then fails if
// Group.Err returns an error. A failed test prints the replicas' logs.
func ForTest[E any](tb testing.TB) *Group[E] {
	long.Processes(tb)
	g := new(Group[E])
	tb.Cleanup(func() {
		g.Kill()
		if err := g.Err(); err != nil {
			tb.Error(err)
		}
		for _, r := range g.Replicas() {
			if tb.Failed() && r.Log() != "" {
				tb.Logf("log of %s:\n%s", r.Name, r.Log())
			}
		}
	})
	return g
}

// Build compiles a main package of this checkout, and returns a binary that lasts until the test
// ends. Package release does the same with a released version.
func Build(tb testing.TB, pkg string) (binary string) {
	tb.Helper()
	long.Processes(tb)
	binary = filepath.Join(tb.TempDir(), "replica")
	cmd := exec.Command("go", "build", "-buildvcs=false", "-o", binary, pkg)
	if out, err := cmd.CombinedOutput(); err != nil {
		tb.Fatalf("%v: %v\n%s", cmd, err, out)
	}
	return binary
}
