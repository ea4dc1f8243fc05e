// Package missing decides what a test does if the system lacks something that it needs.
package missing

import (
	"os"
	"testing"
)

// Skip skips a test that cannot run on this system. With CI=true it fails the test instead, because
// a skip would go unnoticed there. The reason says what is missing.
func Skip(tb testing.TB, reason any) {
	tb.Helper()
	if os.Getenv("CI") == "true" {
		tb.Fatalf("CI=true, and this test cannot run: %v", reason)
	}
	// Go's cache of test results does not notice a newly installed program, but it tracks the
	// variables that a test reads. In this one, "make test" lists what the system lacks.
	_ = os.Getenv("QUORUMLOCK_NOT_RUN")
	tb.Skip(reason)
}
