package recovery

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// An unfiredTick is a tick that was due just before the user's gocron set the job's timer. If all
// replicas were down then, no timer fires the tick, although it is still within its Grace. An
// example is the tick of 02:00, if the only replica restarts from 01:59:59 to 02:00:01.
type unfiredTick struct {
	id    int64
	until time.Time // it must start before this time
}

// Unfired lets a scan start the tick with the given scheduled time, which no timer will fire. The
// argument until is the deadline for that start. Call Unfired only if Job.Gate is set.
//
// A scan starts the tick only if it would otherwise report the tick as missed. For that, the nodes
// must have had the job's schedule when the tick was due. Otherwise the service may just have moved
// here from another gocron locker, under which the tick has already run.
func (j *Job) Unfired(at, until time.Time) {
	j.unfired.Store(&unfiredTick{id: at.UnixMilli(), until: until})
	j.ScanSoon()
}

// isUnfired reports whether Unfired has named t, and t may start now.
func (j *Job) isUnfired(t pastTick, now time.Time) bool {
	return j.leadsToUnfired(t, now) && j.unfired.Load().id == t.ID()
}

// leadsToUnfired reports whether t is due, and is the unfired tick or an earlier tick. It returns
// false once the unfired tick's deadline has passed.
//
// expiredTicks lists such a tick at once, because its list ends at the first tick that has not
// expired. Suppose that 02:00 is unfired. If the job is Unaligned, 01:00 may not have expired yet
// at 02:00. If the list ended at 01:00, the scans could reach 02:00 only after its deadline.
func (j *Job) leadsToUnfired(t pastTick, now time.Time) bool {
	u := j.unfired.Load()
	if u == nil || t.ID() > u.id {
		return false
	}
	return !now.Before(t.At) && now.Before(u.until)
}

// isQueued reports whether the job has a Gate and no catch-up, and t is an unfired tick that waits
// to start on some replica. storeWaiting lists such a tick as waiting for a run. It must not list
// the tick as waiting for a catch-up run, because the tick may still end up skipped or missed.
func (j *Job) isQueued(r ledger.Snapshot, t pastTick) bool {
	if j.Gate == nil || j.policy.catchUp.Last != 0 {
		return false
	}
	return t.carried || isListed(r.WaitingForRun(), t)
}

// mayHaveRunElsewhere reports whether the job may have been running under another name, or under
// another library's gocron locker, when t was due. The nodes would have no record of such a run, so
// a late start would repeat the tick. For an unfired tick of 02:00, there are two cases:
//
//   - The nodes have had the schedule since before the previous tick, 01:00. The result is true if
//     no replica has taken 01:00, as when the service was rolled back to the other locker.
//   - The nodes got the schedule after 01:00. The result is true if they did not have it before
//     02:00, as when the service has just moved here from the other locker.
func (v *view) mayHaveRunElsewhere(t pastTick) bool {
	j := v.job
	since := v.ScheduleSince(j.Ticks.Recorder.Description())
	previous := j.Spec.LastTime(since, t.At.Add(-time.Millisecond))
	if previous.IsZero() {
		// No tick was due between the storing of the schedule and t, so there is no previous record
		// to look for. Suppose that the nodes get the schedule at 01:30, and that the only replica
		// restarts across 02:00. Without this branch, the lack of a previous record would keep
		// 02:00 from starting, and the tick would be missed.
		//
		// The comparison converts the nodes' time to this replica's clock, because the other locker
		// follows that clock.
		ahead := j.Claimer.Now().Sub(j.Scanner.config.Clock.Now())
		return !since.Add(ahead).Before(t.At)
	}
	due := v.dueTime(t)
	// Suppose that t is 02:00, and that many manual runs have pushed the previous tick, 01:00, out
	// of the history. A manual run at 01:20 then shows that the job was using these nodes between
	// the two ticks. A manual run before 01:00 or after 02:00 does not show that.
	if !previous.After(v.PrunedUpTo()) && v.hadManualRun(previous, due) {
		return false
	}
	return !slices.ContainsFunc(v.Tick(previous.UnixMilli(), v.voters), func(r ledger.LateRead) bool {
		return wasTaken(r) && !wasRerunAfter(r, due)
	})
}

// hadManualRun reports whether the history has a manual run between two times.
func (v *view) hadManualRun(after, before time.Time) bool {
	return slices.ContainsFunc(v.history().Ticks, func(run ledger.TickStatus) bool {
		return run.Manual && run.At.After(after) && run.At.Before(before)
	})
}

// wasRerunAfter reports whether a rerun has replaced a tick's record after the given time. The
// record's fencing token dates the rerun: a token is about the time of its claim, in microseconds.
//
// Suppose that the job runs under another locker at 01:00 and 02:00, and that an operator reruns
// 01:00 here at 02:00:10. The rerun's record suggests that the job already used these nodes at
// 01:00. If mayHaveRunElsewhere believed that, a late start would repeat 02:00.
func wasRerunAfter(r ledger.LateRead, at time.Time) bool {
	return ledger.IsRerun(r.Owner) && time.UnixMicro(int64(r.Fencing)).After(at)
}

func wasTaken(r ledger.LateRead) bool { return r.Owner != "" && r.State != jobscript.StateMiss }
