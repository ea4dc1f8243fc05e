package fakenode

import "fmt"

// keptFailures is how many failures after the newest success are kept, whatever their age.
const keptFailures = 3

// lastResults implements lastResults of open.lua. at lists all ticks, newest first.
func lastResults(r *run, hash string, at []int64) map[int64]bool {
	results := make(map[int64]bool)
	for _, t := range at {
		record, _ := r.hget(hash, fmt.Sprint("t", t))
		result, ended := r.hget(hash, fmt.Sprint("e", t))
		outcome := word(result, 2)
		if outcome == "ok" || outcome == "end" {
			results[t] = true
			break
		}
		missed := !ended && word(record, 1) == "miss"
		if len(results) < keptFailures && (outcome == "fail" || outcome == "lost" || missed) {
			results[t] = true
		}
	}
	return results
}
