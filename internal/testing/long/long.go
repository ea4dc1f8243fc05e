// Package long marks the tests that -short skips or shrinks. Most of them cover hours or days of
// virtual time, which is slow under the race detector.
//
// "make test" runs all tests with -race and -short. Then it runs the test functions that call this
// package again, at full size and without the race detector.
package long

import "testing"

// Test skips the calling test under -short. Call it from the test function itself.
func Test(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("long test; run it without -short")
	}
}

// Size returns full, or short under -short. Call it from the test function itself.
func Size[T any](full, short T) T {
	if testing.Short() {
		return short
	}
	return full
}
