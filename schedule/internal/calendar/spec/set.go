package spec

import "math/bits"

// A set holds numbers from 0 to 63.
type set uint64

// setOf returns the set of the numbers from low to high.
func setOf(low, high int) set { return 1<<(high+1) - 1<<low }

func (s set) has(n int) bool { return s>>n&1 == 1 }

// from returns the smallest number in s that is at least n, or 64.
func (s set) from(n int) int { return bits.TrailingZeros64(uint64(s >> n << n)) }

// hasNeighbors reports whether s has two consecutive numbers.
func (s set) hasNeighbors() bool { return s&(s>>1) != 0 }

// values returns the numbers in ascending order.
func (s set) values() (all []int) {
	for n := s.from(0); n < 64; n = s.from(n + 1) {
		all = append(all, n)
	}
	return all
}

func (s set) len() int { return bits.OnesCount64(uint64(s)) }

// stepIn returns n if s has exactly the multiples of n below count, and n divides count. Otherwise
// it returns 0.
func (s set) stepIn(count int) int {
	step := min(s.from(1), count)
	for i, n := range append(s.values(), count) {
		if n != i*step {
			return 0
		}
	}
	return step
}

// A span is consecutive numbers, with both ends.
type span struct{ low, high int }

func (s set) spans() (all []span) {
	for low := s.from(0); low < 64; {
		end := (^s).from(low)
		all = append(all, span{low, end - 1})
		low = s.from(end)
	}
	return all
}

// names returns the names of the numbers. Three or more in a row become one range.
func (s set) names(name func(int) string) (all []string) {
	for _, r := range s.spans() {
		switch r.high - r.low {
		case 0:
			all = append(all, name(r.low))
		case 1:
			all = append(all, name(r.low), name(r.high))
		default:
			all = append(all, name(r.low)+" to "+name(r.high))
		}
	}
	return all
}
