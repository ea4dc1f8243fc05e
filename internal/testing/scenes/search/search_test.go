package search

import (
	"slices"
	"strings"
	"testing"
)

// The failure needs "a" and "b". An "open" needs its "close", so those two go only as a pair.
func TestShrinkKeepsOnlyTheStartAndWhatTheFailureNeeds(t *testing.T) {
	t.Parallel()
	all := strings.Fields("start noise open a noise close b noise")
	got := shrink(all, func(moves []string) bool {
		has := func(move string) bool { return slices.Contains(moves, move) }
		return has("a") && has("b") && has("open") == has("close")
	})
	if want := []string{"start", "a", "b"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
