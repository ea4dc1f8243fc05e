package recovery

import (
	"cmp"
	"math/rand/v2"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// This file decides when a job is scanned while one of its runs may be in progress. A replica scans
// the job a fixed time (watchDelay) after the run's last sign of life, plus a random jitter. That
// sign is the run's scheduled time, or the last renewal of its run lock.
//
// Suppose that the replica with the run dies. With the default TTL, the time until the next
// attempt, or until the tick is reported as lost, adds up as follows:
//
//	              delay  jitter  then wait for                        total
//	next attempt  10 s   0.5 s   MinAttemptDelay + youngestHeadStart  18.5 s
//	lost report   20 s   3 s     lostDelay                            38 s
//
// Two scans are involved: one finds the run lock free, and one acts after the wait. Each can also
// wait minPassInterval for its pass. If the claim for the attempt or the report fails, the next
// pass repeats the claim.
//
// With another healthy replica and nodes that answer promptly, a tick is reported within the times
// below. "The replica" is the one that runs the tick. A TTL below 10 s counts as 10 s.
//
//   - The replica dies during the run: TTL + 30 s.
//   - The replica dies, and the job's ticks are at most 30 s apart: TTL + 50 s.
//   - The replica dies within 40 s of RunNow or of a change of the schedule: TTL + 50 s. If Redis
//     forbids Pub/Sub, the same holds within 40 s of Trigger or Rerun.
//   - The replica dies, and nodes have restarted, so that only a minority has the tick's record:
//     TTL + 30 s after Grace ends. A further attempt also waits for the end of Grace.
//   - The replica dies, and ran the tick without OverlapAllow, while the other replicas already had
//     that option: two minutes after Grace ends.
//   - The replica dies, and the job is Unaligned: two minutes after the interval and Grace have
//     ended.
//   - No replica ran the tick: two minutes after Grace ends or the next tick is due.
//   - The nodes or all replicas were down: two minutes after the outage.
//
// A further attempt starts within TTL + 10 s, or TTL + 40 s just after a change of the schedule. It
// also waits for a run in progress, and for a free slot. Package roster documents the extra delay
// if all three watchers die.
const (
	attemptWatchDelay, attemptWatchJitter = 10 * time.Second, 500 * time.Millisecond
	lostWatchDelay, lostWatchJitter       = 20 * time.Second, 3 * time.Second

	// youngestScanInterval is the time between two scans on the youngest replica, which is the one
	// that started last. It applies while a run is in progress that can get a further attempt.
	//
	// The youngest replica should start that attempt, so it must not notice an interruption much
	// later than the other replicas. It cannot wait for the run lock to expire, because Shutdown
	// can release the lock at any time.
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

// watchesStarts reports whether scans check ticks before their onTimeUntil, to find interrupted
// runs early. They always do if a tick can get a further attempt. Otherwise an early check is
// useful only if the job's runs start at the scheduled time, and if a missing result means that a
// run is lost. A missing result does not mean that under OverlapAllow, or without a history.
func (j *Job) watchesStarts() bool {
	if j.policy.attempts > 1 {
		return true
	}
	promisesResult := j.Ticks.Recorder.KeepsResults() && !j.policy.allowOverlap
	return promisesResult && !j.Unaligned
}

// untilLockCheck returns the time until the next check of a run lock that expires after ttl. By the
// time of that check, the lock has expired unless its holder is alive, and at least watchDelay has
// passed since the last renewal.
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

// nextTickCheck returns when the job must be scanned to check its next tick, or the zero time if
// that tick can wait for a regular scan. The arguments ticks and nextExpiry are the results of
// expiredTicks.
func (j *Job) nextTickCheck(
	r ledger.Snapshot, ticks []pastTick, nextExpiry, now time.Time,
) time.Time {
	switch {
	case nextExpiry.IsZero() || !j.watchesStarts():
		return time.Time{}
	case !j.isFrequent(ticks):
		return nextExpiry.Add(j.watchJitter())
	case len(r.Unfinished(now)) > len(r.Unfinished(ticks[len(ticks)-1].At)):
		// A frequent job is normally scanned only every few ticks. But this read shows an
		// unfinished run that is newer than the ticks that the scan has checked. That run may die,
		// so schedule a scan by the expiry of its run lock.
		holder, _ := r.RunLockHolder(j.access.MaxTTL)
		return clock.Later(nextExpiry, now.Add(j.untilLockCheck(r.RunLockTTL(holder))))
	}
	return time.Time{}
}
