package roster

import (
	"hash/fnv"
	"slices"
	"strconv"
	"strings"
)

const (
	// buckets is how many digests the jobs from Add are split into. A job that only some replicas
	// have then separates those replicas only for the jobs in its bucket.
	buckets = 32
	// rowGroup takes the place of the bucket for all jobs from a Source.
	rowGroup = buckets
	// sampleSize is how many rows of a Source are sampled.
	sampleSize = 8
)

// A summary describes the jobs of a replica in at most 300 bytes. Keep its encoding stable, or
// replicas of different versions are no peers. It is needed because services with different jobs
// can share a prefix.
//
// Peers for a job from Add have exactly the same names and schedules in its bucket. The rows of a
// Source differ between replicas whenever a row has just changed. So peers for a row need only
// share half of their samples, which are the rows with the smallest hashes.
type summary struct {
	digests [buckets]string // "" for an empty bucket
	sample  []string
}

func summarize(jobs []*Job) (s summary) {
	var sums [buckets]uint64
	var smallest []uint64
	for _, j := range jobs {
		if j.group != rowGroup {
			sums[j.group] += j.digest
		} else if i, _ := slices.BinarySearch(smallest, j.hash); i < sampleSize {
			smallest = slices.Insert(smallest[:min(len(smallest), sampleSize-1)], i, j.hash)
		}
	}
	for i, sum := range sums {
		if sum != 0 {
			s.digests[i] = shorten(sum)
		}
	}
	for _, hash := range smallest {
		s.sample = append(s.sample, shorten(hash))
	}
	return s
}

func shorten(hash uint64) string { return strconv.FormatUint(hash%(1<<30), 36) }

func (s summary) String() string { return strings.Join(append(s.digests[:], s.sample...), ",") }

func parseSummary(text string) (s summary) {
	words := strings.Split(text, ",")
	s.sample = words[copy(s.digests[:], words):]
	return s
}

// matches reports whether two replicas are peers for the jobs of a bucket, or of rowGroup.
func (s *summary) matches(other *summary, group int) bool {
	if group != rowGroup {
		return s.digests[group] == other.digests[group]
	}
	shared := 0
	for _, row := range s.sample {
		if slices.Contains(other.sample, row) {
			shared++
		}
	}
	return shared > 0 && 2*shared >= max(len(s.sample), len(other.sample))
}

func hashOf(text string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(text))
	return mix(h.Sum64())
}

// mix spreads each bit of x over the result. Its constants are those of SplitMix64.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
