package recovery

import (
	"cmp"
	"math/rand/v2"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/ledger"
)

// This file decides when a job is scanned while one of its runs may be in progress. A replica looks
// a fixed time after the run's last sign of life: its scheduled time, or the last renewal of its
// run lock. From a runner's death, with the default TTL, the times add up as follows:
//
//	              look   jitter  then wait for                        total
//	next attempt  10 s   0.5 s   MinAttemptDelay + youngestHeadStart  18.5 s
//	lost report   20 s   3 s     lostDelay                            38 s
//
// Each of the two scans can also wait minPassInterval for its pass. If the claim for the attempt or
// the report fails, the next pass repeats it.
//
// With another healthy replica and nodes that answer promptly, a tick is reported within these
// times. A TTL below 10 s counts as 10 s.
//
//   - Its replica dies during the run: TTL + 30 s.
//   - It dies, and the job's ticks are at most 30 s apart: TTL + 50 s.
//   - It dies within 40 s of RunNow or of a change of the schedule, or of Trigger or Rerun if Redis
//     forbids Pub/Sub: TTL + 50 s.
//   - It dies, and after restarts only a minority of the nodes has the tick's record: TTL + 30 s
//     after Grace ends. A further attempt also waits for Grace.
//   - It dies, and only the other replicas had changed the job to OverlapAllow before the tick: two
//     minutes after Grace ends.
//   - It dies in an unaligned interval: two minutes after the interval and Grace have ended.
//   - No replica ran the tick: two minutes after Grace ends or the next tick is due.
//   - The nodes or all replicas were down: two minutes after the outage.
//
// A further attempt starts within TTL + 10 s, or TTL + 40 s just after a change of the schedule. It
// also waits for a run in progress, and for a free slot. Package roster has the delay after the
// death of all three watchers.
const (
	attemptWatchDelay, attemptWatchJitter = 10 * time.Second, 500 * time.Millisecond
	lostWatchDelay, lostWatchJitter       = 20 * time.Second, 3 * time.Second

	// youngestScanInterval applies to the youngest replica while a run with several attempts is in
	// progress. Shutdown releases a run lock before it expires, and the youngest must not notice
	// that much later than the other replicas.
	youngestScanInterval = 2 * time.Second
)

// watchDelay returns how long after a run's last sign of life the job is scanned, without jitter.
func (j *Job) watchDelay() time.Duration {
	if j.policy.attempts > 1 {
		return attemptWatchDelay
	}
	return lostWatchDelay
}

// watchJitter returns a random delay that spreads the scans of runs that started together.
func (j *Job) watchJitter() time.Duration {
	if j.policy.attempts > 1 {
		return rand.N(attemptWatchJitter)
	}
	return rand.N(lostWatchJitter)
}

// watchesStarts reports whether ticks are checked before their onTimeUntil. That needs runs that
// start at the scheduled time and promise a result.
func (j *Job) watchesStarts() bool {
	if j.policy.attempts > 1 {
		return true
	}
	promisesResult := j.Ticks.Recorder.KeepsResults() && !j.policy.allowOverlap
	return promisesResult && !j.Unaligned
}

// untilLockCheck returns the time until the next look at a run lock that has ttl left. By then, the
// lock has expired unless its holder is alive, and watchDelay has passed since its last renewal.
func (j *Job) untilLockCheck(ttl time.Duration) time.Duration {
	return ttl + max(j.watchDelay()-j.access.TTL, 0) + j.watchJitter()
}

// untilRunCheck returns the time until the next scan, if a tick's run may hold the run lock.
func (j *Job) untilRunCheck(r ledger.Snapshot, holder string) time.Duration {
	if j.policy.attempts > 1 && !r.HasNewerReplica(j.Scanner.startMs) && !j.Host.Running() {
		return youngestScanInterval
	}
	return j.untilLockCheck(cmp.Or(r.RunLockTTL(holder), j.access.TTL))
}

// nextTickCheck returns when the job must be scanned for the tick that expires at nextExpiry, or
// the zero time if that tick can wait for a regular scan.
func (j *Job) nextTickCheck(
	r ledger.Snapshot, ticks []pastTick, nextExpiry, now time.Time,
) time.Time {
	switch {
	case nextExpiry.IsZero() || !j.watchesStarts():
		return time.Time{}
	case !j.isFrequent(ticks):
		return nextExpiry.Add(j.watchJitter())
	case len(r.Unfinished(now)) > len(r.Unfinished(ticks[len(ticks)-1].At)):
		// A frequent job is scanned only every few ticks, but this read shows a newer run in progress.
		holder, _ := r.RunLockHolder(j.access.MaxTTL)
		return clock.Later(nextExpiry, now.Add(j.untilLockCheck(r.RunLockTTL(holder))))
	}
	return time.Time{}
}
