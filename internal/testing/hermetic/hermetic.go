// Package hermetic keeps tests independent of the settings of the user who runs them.
package hermetic

import (
	"os"
	"path/filepath"
	"testing"
)

// UnsetCommandVariables removes the variables that configure the quorumlock command from the
// environment. They could lead a test to the user's own nodes. Call it in TestMain.
func UnsetCommandVariables() {
	for _, name := range []string{"QUORUMLOCK_ADDRS", "QUORUMLOCK_JOINING", "QUORUMLOCK_PREFIX"} {
		_ = os.Unsetenv(name) // fails only for an invalid name
	}
}

// SocketPath returns an unused path for a Unix socket, which needs no escaping in a URL. It ignores
// TMPDIR if it can, because such a path may have only about 100 bytes.
func SocketPath(tb testing.TB) string {
	tb.Helper()
	dir, err := os.MkdirTemp("/tmp", "quorumlock-")
	if err != nil {
		dir, err = os.MkdirTemp("", "")
	}
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			tb.Error(err)
		}
	})
	return filepath.Join(dir, "test.sock")
}
