// Package stats reduces the samples of several benchmark rounds to one figure.
package stats

import (
	"cmp"
	"slices"
)

// A Number is a measured value: a duration, or a count per operation.
type Number interface{ ~int64 | ~float64 }

// Median returns the middle value, or the mean of the two middle values. It returns zero if there
// are no values.
func Median[T Number](values []T) T {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	middle := len(sorted) / 2
	if len(sorted)%2 == 0 {
		return (sorted[middle-1] + sorted[middle]) / 2
	}
	return sorted[middle]
}

// A Summary is the median and the range of some values.
type Summary[T Number] struct{ Median, Min, Max T }

// Summarize returns the zero Summary if there are no values.
func Summarize[T Number](values []T) Summary[T] {
	if len(values) == 0 {
		return Summary[T]{}
	}
	return Summary[T]{Median: Median(values), Min: slices.Min(values), Max: slices.Max(values)}
}

// Quantile returns the q-quantile by the nearest-rank method, or zero if there are no values.
func Quantile[T cmp.Ordered](values []T, q float64) T {
	var zero T
	if len(values) == 0 {
		return zero
	}
	sorted := slices.Sorted(slices.Values(values))
	rank := int(q * float64(len(sorted)))
	if float64(rank) == q*float64(len(sorted)) {
		rank--
	}
	return sorted[min(max(rank, 0), len(sorted)-1)]
}

// Ratio returns the median of other[i]/base[i] over all rounds i. The two values of a round were
// measured back to back, so other load on the machine affects both alike. Rounds in which either
// value is zero are ignored; ok is false if no round remains.
func Ratio[T Number](base, other []T) (ratio float64, ok bool) {
	var all []float64
	for i := range min(len(base), len(other)) {
		if base[i] > 0 && other[i] > 0 {
			all = append(all, float64(other[i])/float64(base[i]))
		}
	}
	return Median(all), len(all) > 0
}

// Column returns one field of each sample.
func Column[S any, T Number](samples []S, field func(S) T) []T {
	out := make([]T, len(samples))
	for i, s := range samples {
		out[i] = field(s)
	}
	return out
}

// MedianOf returns the median of one field of the samples.
func MedianOf[S any, T Number](samples []S, field func(S) T) T {
	return Median(Column(samples, field))
}
