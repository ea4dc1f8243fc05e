package ledger

import (
	"cmp"
	"math"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// lockedTicks returns a map with each replica that holds the job's run lock on some node. The value
// is the scheduled time, in ms, of the tick whose run holds the lock, or 0 if there is no such
// tick. A nil entry in jobs is a node that did not answer.
func lockedTicks(jobs []*jobscript.Job) map[string]int64 {
	locks := make(map[string]uint64)
	for _, j := range jobs {
		if j != nil && j.Holder != "" {
			locks[vote.Identity(j.Holder)] = max(locks[vote.Identity(j.Holder)], j.LockToken)
		}
	}
	ticks := make(map[string]int64)
	for replica, token := range locks {
		ticks[replica] = lockedTick(unfinishedClaims(jobs, replica, cmp.Or(token, math.MaxUint64)))
	}
	return ticks
}

// An unfinishedClaim is a tick that a replica has committed and that has no run result.
type unfinishedClaim struct {
	at         int64 // ms
	token      uint64
	beforeLock bool
}

// lockedTick returns the scheduled time of the claim for which a replica took the run lock, or 0. A
// replica can have several unfinished claims. For example, its run of 07:00 was lost in a crash,
// its run of 08:00 is in progress, and it has just committed the tick of 09:00, which it will skip.
//
// Fencing tokens encode the time, and a replica takes the run lock right after its claim. The lock
// therefore belongs to the last claim whose token is not larger than the lock's token, here the
// claim of 08:00. A fast clock can give all claims larger tokens than the lock has. The lock then
// belongs to the first claim.
func lockedTick(claims []unfinishedClaim) int64 {
	var before, after unfinishedClaim
	for _, c := range claims {
		switch {
		case c.beforeLock && c.compare(before) > 0:
			before = c
		case !c.beforeLock && (after.at == 0 || c.compare(after) < 0):
			after = c
		}
	}
	return cmp.Or(before.at, after.at)
}

func (c unfinishedClaim) compare(other unfinishedClaim) int {
	return cmp.Or(cmp.Compare(c.token, other.token), cmp.Compare(c.at, other.at))
}

// unfinishedClaims returns the replica's claims that may hold the run lock. The argument lock is
// the fencing token of the run lock. A claim is ruled out in two cases:
//
//   - Any node has a result for the tick, or records it as skipped, missed or paused.
//   - A later run, on any replica, held the run lock and has finished. If the run of 08:00 has
//     ended, the claim of 07:00 cannot still have the lock. A skipped tick or a run under
//     OverlapAllow never had the lock, so it rules out no claim.
func unfinishedClaims(
	jobs []*jobscript.Job, replica string, lock uint64,
) (claims []unfinishedClaim) {
	open, closed := make(map[int64]uint64), make(map[int64]uint64) // fencing tokens, by tick
	var lastEnded uint64
	for _, j := range jobs {
		for _, t := range ticksOf(j) {
			status, ended := statusByOutcome[t.Result.Outcome]
			switch attempt := t.LastAttempt(); {
			case ended || t.Result.Outcome == jobscript.OutcomeLost:
				closed[t.At] = math.MaxUint64
			case closingState(t.Record.State) != "":
				closed[t.At] = max(closed[t.At], t.Record.Fencing)
			case t.IsOpen() && vote.Identity(cmp.Or(attempt.Owner, t.Record.Owner)) == replica:
				open[t.At] = max(open[t.At], cmp.Or(attempt.Fencing, t.Record.Fencing))
			}
			if ended && status != StatusSkipped && jobscript.PromisesResult(t.Record.State) {
				lastEnded = max(lastEnded, t.Result.Fencing)
			}
		}
	}
	for at, token := range open {
		if token > closed[at] && token >= lastEnded {
			claims = append(claims, unfinishedClaim{at, token, token <= lock})
		}
	}
	return claims
}
