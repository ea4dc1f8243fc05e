package ledger

import (
	"cmp"
	"math"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// lockedTicks returns, for each replica that has a job's run lock on some node, the tick whose run
// holds that lock, in ms; 0 if none of the ticks does. nil stands for a node that did not answer.
func lockedTicks(jobs []*script.Job) map[string]int64 {
	locks := make(map[string]uint64)
	for _, j := range jobs {
		if j != nil && j.Holder != "" {
			locks[vote.Identity(j.Holder)] = max(locks[vote.Identity(j.Holder)], j.LockToken)
		}
	}
	ticks := make(map[string]int64)
	for replica, token := range locks {
		ticks[replica] = lockedTick(unendedClaims(jobs, replica, cmp.Or(token, math.MaxUint64)))
	}
	return ticks
}

// An unendedClaim is a tick that a replica has committed and that has no recorded end.
type unendedClaim struct {
	at         int64 // ms
	token      uint64
	beforeLock bool
}

// lockedTick picks the claim for which the run lock was taken. A replica can have several: an
// earlier run may be lost, and a later tick is committed a moment before it is skipped.
//
// Fencing tokens are made from the time, and the run lock directly follows its claim. So it belongs
// to the last claim before it. If there is none, a fast clock has raised the tokens of the claims,
// and it belongs to the first.
func lockedTick(claims []unendedClaim) int64 {
	var before, after unendedClaim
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

func (c unendedClaim) compare(other unendedClaim) int {
	return cmp.Or(cmp.Compare(c.token, other.token), cmp.Compare(c.at, other.at))
}

// unendedClaims returns the claims of a replica that may hold the run lock with this fencing token.
// That excludes those from before a run that has ended and had the run lock, on any replica.
func unendedClaims(jobs []*script.Job, replica string, lock uint64) (claims []unendedClaim) {
	open, closed := make(map[int64]uint64), make(map[int64]uint64) // tokens, by tick
	var lastEnded uint64
	for _, j := range jobs {
		for _, t := range ticksOf(j) {
			fate, ended := outcomes[t.Course.Outcome]
			switch attempt := t.LastAttempt(); {
			case ended || t.Course.Outcome == script.OutcomeLost:
				closed[t.At] = math.MaxUint64
			case closing(t.Mark.State) != "":
				closed[t.At] = max(closed[t.At], t.Mark.Fencing)
			case t.IsOpen() && vote.Identity(cmp.Or(attempt.Owner, t.Mark.Owner)) == replica:
				open[t.At] = max(open[t.At], cmp.Or(attempt.Fencing, t.Mark.Fencing))
			}
			if ended && fate != FateSkipped && script.NotesEnd(t.Mark.State) {
				lastEnded = max(lastEnded, t.Course.Fencing)
			}
		}
	}
	for at, token := range open {
		if token > closed[at] && token >= lastEnded {
			claims = append(claims, unendedClaim{at, token, token <= lock})
		}
	}
	return claims
}
