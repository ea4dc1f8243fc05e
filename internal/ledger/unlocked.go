package ledger

import (
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// UnlockedSuffix precedes ClaimSuffix in the owner token of a claim whose run takes no run lock,
// but stores a result.
//
// A run that takes the run lock promises a result through the state of its tick record (see
// script.PromisesResult). A run without the lock must not use such a state, because earlier
// versions expect a run lock with that state. They would find no lock, and report the run as lost
// at once.
const UnlockedSuffix = ".u"

// An UnlockedRun is a run that holds no run lock.
type UnlockedRun struct {
	At    time.Time
	Token uint64
}

// UnlockedRuns returns the runs with UnlockedSuffix that a majority of the nodes has recorded, and
// for which no node has a result, oldest first.
func (r Snapshot) UnlockedRuns() (runs []UnlockedRun) {
	nodes := make(map[UnlockedRun]int)
	for _, j := range r.nodes {
		for _, t := range ticksOf(j) {
			if t.Record.State != script.StateRun || !isUnlocked(t.Record.Owner) || r.hasResult(t.At) {
				continue
			}
			run := UnlockedRun{timeOf(t.At), t.Record.Fencing}
			nodes[run]++
			if nodes[run] == vote.Majority(len(r.nodes)) {
				runs = append(runs, run)
			}
		}
	}
	slices.SortFunc(runs, func(a, b UnlockedRun) int { return a.At.Compare(b.At) })
	return runs
}

func isUnlocked(owner string) bool {
	return strings.Contains(owner[strings.LastIndexByte(owner, '/')+1:], UnlockedSuffix)
}

func (r Snapshot) hasResult(at int64) bool {
	return slices.ContainsFunc(r.ticks, func(ticks map[int64]script.Tick) bool {
		return ticks[at].Result.Outcome != ""
	})
}
