// Package replay reads the settings of randomized tests from the environment: the number of seeds,
// the first seed, or a failed seed to replay.
package replay

import (
	"os"
	"strconv"
	"testing"
)

// Number returns the value of an environment variable as a number, or fallback if the variable is
// not set. Any other text fails the test.
func Number(tb testing.TB, name string, fallback uint64) uint64 {
	tb.Helper()
	text := os.Getenv(name)
	if text == "" {
		return fallback
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		tb.Fatalf("%s: %v", name, err)
	}
	return n
}
