package worker

import (
	"slices"
	"testing"
	"time"
)

func TestDistributeIsRoundRobin(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		callers, clients, processes int
		want                        []share
	}{
		{3, 3, 4, []share{{1, 1}, {1, 1}, {1, 1}, {0, 0}}},
		{17, 17, 4, []share{{5, 5}, {4, 4}, {4, 4}, {4, 4}}},
		{17, 1, 4, []share{{1, 17}, {0, 0}, {0, 0}, {0, 0}}},
		{257, 16, 4, []share{{4, 65}, {4, 64}, {4, 64}, {4, 64}}},
		{2, 3, 2, []share{{2, 1}, {1, 1}}},
		{0, 1, 1, []share{{1, 0}}},
	} {
		if got := distribute(tc.callers, tc.clients, tc.processes); !slices.Equal(got, tc.want) {
			t.Errorf("%d callers, %d clients, %d processes: got %v, want %v",
				tc.callers, tc.clients, tc.processes, got, tc.want)
		}
	}
}

func TestAHolderResumesOnceItHasASuccessor(t *testing.T) {
	t.Parallel()
	at := func(process int, acquired int64) Hold {
		return Hold{Process: process, Acquired: acquired}
	}
	for _, tc := range []struct {
		name    string
		reports []Hold
		want    []int // the process that may ask again after each report, or -1
	}{
		{"the first holder waits for a second", []Hold{at(0, 10)}, []int{-1}},
		{"each holder resumes the previous one", []Hold{at(0, 10), at(1, 20), at(2, 30), at(0, 40)},
			[]int{-1, 0, 1, 2}},
		{"both holders are in one process", []Hold{at(0, 10), at(0, 20)}, []int{-1, 0}},
		{"a hold that is reported late resumes at once", []Hold{at(0, 10), at(2, 30), at(1, 20),
			at(0, 40)}, []int{-1, 0, 1, 2}},
		{"the first hold is reported late", []Hold{at(1, 20), at(0, 10), at(2, 30)},
			[]int{-1, 0, 1}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			var r holdTracker
			var got []int
			for _, h := range tc.reports {
				previous, ok := r.add(h)
				if !ok {
					previous.Process = -1
				}
				got = append(got, previous.Process)
			}
			if !slices.Equal(got, tc.want) {
				t.Errorf("got %v, want %v", got, tc.want)
			}
		})
	}
}

func TestGapsAreBetweenHoldsOfAnyProcess(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name     string
		holds    []Hold
		until    int64
		want     []time.Duration
		overlaps int
	}{
		{"no hold, no gap", nil, 100, nil, 0},
		{"the first hold is not a hand-off", []Hold{{0, 0, 10, 12}}, 100, nil, 0},
		{"holds of two processes are merged",
			[]Hold{{0, 0, 10, 12}, {0, 0, 40, 41}, {1, 0, 20, 22}}, 100, []time.Duration{8, 18}, 0},
		{"holds after the end do not count",
			[]Hold{{0, 0, 10, 12}, {1, 0, 20, 22}, {0, 0, 101, 102}}, 100, []time.Duration{8}, 0},
		{"an overlap is counted and is not a gap",
			[]Hold{{0, 0, 10, 30}, {1, 0, 20, 40}, {0, 0, 45, 46}}, 100, []time.Duration{5}, 1},
		{"an immediate hand-off is a gap of zero", []Hold{{0, 0, 10, 12}, {1, 0, 12, 13}}, 100,
			[]time.Duration{0}, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			got, overlaps := (&Log{Holds: tc.holds}).Gaps(tc.until)
			if !slices.Equal(got, tc.want) || overlaps != tc.overlaps {
				t.Errorf("got %v and %d overlaps, want %v and %d", got, overlaps, tc.want,
					tc.overlaps)
			}
		})
	}
}
