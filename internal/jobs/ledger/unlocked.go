package ledger

import (
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// UnlockedSuffix marks the owner tokens of a job whose runs take no run lock, but store results. It
// precedes ClaimSuffix. Every claim of the job has the suffix, even a claim that starts no run.
//
// Other jobs commit the state jobscript.StateOnce or jobscript.StateTry to say that a result will
// follow. A run without a run lock must not use those states, because other replicas expect a run
// lock with them. Such a replica would find no lock, and report the run as lost at once.
const UnlockedSuffix = ".u"

// An UnlockedRun is a run that holds no run lock.
type UnlockedRun struct {
	At    time.Time
	Token uint64
}

// UnlockedRuns returns the unfinished runs whose owner token has UnlockedSuffix, oldest first. A
// run is unfinished if its record is on a majority of the nodes, and no node has its result.
func (r Snapshot) UnlockedRuns() (runs []UnlockedRun) {
	nodes := make(map[UnlockedRun]int)
	for _, j := range r.nodes {
		for _, t := range ticksOf(j) {
			// Only StateRun stands for a run. A tick that was committed as missed has the suffix
			// too, and has no result. Without the check of the state, a scan could report that tick
			// as a lost run.
			if t.Record.State != jobscript.StateRun || !isUnlocked(t.Record.Owner) || r.hasResult(t.At) {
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
	return strings.Contains(randomPart(owner), UnlockedSuffix)
}

func (r Snapshot) hasResult(at int64) bool {
	return slices.ContainsFunc(r.ticks, func(ticks map[int64]jobscript.Tick) bool {
		return ticks[at].Result.Outcome != ""
	})
}
