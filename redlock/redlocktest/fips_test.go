package redlocktest_test

import (
	"crypto/fips140"
	"os"
	"os/exec"
	"testing"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

// Redis names its scripts by SHA-1, which panics in this mode unless the call is exempt.
func TestLocksWorkInFIPSOnlyMode(t *testing.T) {
	t.Parallel()
	if !fips140.Enforced() {
		self := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		self.Env = append(os.Environ(), "GODEBUG=fips140=only")
		if out, err := self.CombinedOutput(); err != nil {
			t.Errorf("got %v, want the test to pass with GODEBUG=fips140=only:\n%s", err, out)
		}
		return
	}
	// Not in a synctest bubble: in this mode, crypto/rand gathers its entropy from the real clock.
	client, err := redlocktest.Start(t, 3).Client(redlock.Config{})
	if err != nil {
		t.Fatal(err)
	}
	lock, err := client.Lock(t.Context(), "report")
	if err != nil {
		t.Fatal(err)
	}
	if err := lock.Unlock(t.Context()); err != nil {
		t.Error(err)
	}
}
