package stats

import (
	"testing"
	"time"
)

func TestSummarize(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		values []float64
		want   Summary[float64]
	}{
		{nil, Summary[float64]{}},
		{[]float64{7}, Summary[float64]{7, 7, 7}},
		{[]float64{5, 1, 3}, Summary[float64]{3, 1, 5}},
		{[]float64{4, 1, 2, 5}, Summary[float64]{3, 1, 5}},
	} {
		if got := Summarize(tc.values); got != tc.want {
			t.Errorf("%v: got %v, want %v", tc.values, got, tc.want)
		}
	}
}

func TestQuantileIsOneOfTheValues(t *testing.T) {
	t.Parallel()
	var hundred []int
	for i := range 100 {
		hundred = append(hundred, 100-i)
	}
	for _, tc := range []struct {
		values []int
		q      float64
		want   int
	}{
		{nil, 0.5, 0}, {[]int{9}, 0.99, 9}, {hundred, 0, 1}, {hundred, 0.5, 50},
		{hundred, 0.99, 99},
		{hundred, 1, 100}, {[]int{3, 1, 2}, 0.5, 2},
	} {
		if got := Quantile(tc.values, tc.q); got != tc.want {
			t.Errorf("quantile %v of %d values: got %d, want %d", tc.q, len(tc.values), got,
				tc.want)
		}
	}
}

func TestRatioIsTheMedianOfPerRoundRatios(t *testing.T) {
	t.Parallel()
	ours, theirs := []time.Duration{10, 100, 1}, []time.Duration{20, 200, 9}
	if got, ok := Ratio(ours, theirs); got != 2 || !ok {
		t.Errorf("got %v, %v, want 2: twice as long in two of three rounds", got, ok)
	}
	if got, ok := Ratio([]time.Duration{0, 2}, []time.Duration{5, 6}); got != 3 || !ok {
		t.Errorf("got %v, %v, want 3: a round without a value is ignored", got, ok)
	}
	if _, ok := Ratio([]time.Duration{0}, []time.Duration{5}); ok {
		t.Error("got a ratio although no round has both values")
	}
}
