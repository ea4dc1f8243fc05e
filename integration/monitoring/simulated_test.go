package monitoring

import (
	"bytes"
	"os"
	"os/exec"
	"testing"
)

// The simulation needs internal packages of the root module, so it lives in schedule/status, where
// make test skips it.
func TestAlertRulesOnSimulatedJobs(t *testing.T) {
	t.Parallel()
	require(t, "promtool")
	const name = "TestAlertsFireForUnhealthyJobsOnly"
	test := exec.CommandContext(t.Context(), "go", "test", "-count=1", "-v", "-run", name, ".")
	test.Dir, test.Env = "../../schedule/status", append(os.Environ(), "QUORUMLOCK_ALERTS=1")
	out, err := test.CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("--- PASS: "+name)) {
		t.Errorf("got %v, want %s to pass:\n%s", err, name, out)
	}
}
