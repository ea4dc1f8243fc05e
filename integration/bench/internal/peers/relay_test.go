package peers

import (
	"slices"
	"testing"
)

func TestNextCallerVisitsEveryCaller(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		callers []int
		want    [][2]int // process and caller, in order
	}{
		{[]int{1, 1, 1}, [][2]int{{0, 0}, {1, 0}, {2, 0}, {0, 0}}},
		{[]int{3, 1, 2}, [][2]int{{0, 0}, {1, 0}, {2, 0}, {0, 1}, {2, 1}, {0, 2}, {0, 0}}},
		{[]int{2, 0}, [][2]int{{0, 0}, {0, 1}, {0, 0}}},
		{[]int{1}, [][2]int{{0, 0}, {0, 0}}},
	} {
		got := [][2]int{{0, 0}}
		for process, caller := 0, 0; len(got) < len(tc.want); {
			process, caller = nextCaller(tc.callers, process, caller)
			got = append(got, [2]int{process, caller})
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%v callers: got %v, want %v", tc.callers, got, tc.want)
		}
	}
}
