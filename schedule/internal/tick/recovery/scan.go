package recovery

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

// The time between two scans of a job.
const (
	// minScanInterval and maxScanInterval apply to a healthy job that has ticks in between.
	minScanInterval = time.Second
	maxScanInterval = 30 * time.Second
	// maxIdleInterval applies to a job that has no ticks in between.
	maxIdleInterval = time.Hour
	// minRescanInterval and maxRescanInterval apply to a job that has an open tick.
	minRescanInterval = 5 * time.Second
	maxRescanInterval = time.Minute
	// attemptScanInterval replaces maxScanInterval and maxRescanInterval for a job whose ticks can
	// get a further attempt. maxIdleInterval still applies to such a job.
	attemptScanInterval = 10 * time.Second
	// ticksPerScan limits the ticks between two scans, because the nodes keep only recent ticks.
	ticksPerScan = 8
)

// A finished job stays for retireDelay, so that a metrics scrape sees its last run. If its last
// tick did not succeed, the job stays for failedRetireDelay, so that an operator sees the alert.
const (
	retireDelay       = time.Hour
	failedRetireDelay = 24 * time.Hour
)

// allNodes takes the place of a claim's voters when ticks are classified without a claim.
const allNodes = ^vote.Set(0)

// A pastTick is a tick that a scan checks.
type pastTick struct {
	claim.Tick
	onTimeUntil time.Time // see Job.onTimeUntil
	dataLoss    bool      // most nodes have restarted since the tick was due

	recorded  bool // only the nodes' records list it; see withRecordedTicks
	inherited bool // it is older than the job's schedule; see lineage
	carried   bool // its run takes the place of an on-time run
	removed   bool // an edit has taken its time from the row; see removed.go
	unproven  bool // it is removed, and may never have been due

	formerSchedule string // the description of the schedule that had a removed tick
}

// isFormer reports whether the tick was due under a former schedule.
func (t pastTick) isFormer() bool { return t.inherited || t.removed }

// scan checks the job's scheduled ticks that are later than the argument from, and also its
// inherited, recorded and removed ticks. It resolves as many as it can, and schedules the next
// scan.
//
// The argument readAt is when the read of the snapshot r began. The scan checks only the scheduled
// ticks that had expired by then. A slow read can lack the runs of ticks that expired during the
// read. Those ticks would look missed, and cause a needless claim.
func (j *Job) scan(ctx context.Context, r ledger.Snapshot, from, readAt, now time.Time) {
	j.Ticks.Recorder.CopyResults(r)
	j.state.from = from
	expired, nextExpiry := j.expiredTicks(from, readAt)
	lineage := j.newLineage(r)
	scheduled := append(lineage.inheritedTicks(r, from, now), expired...)
	ticks := j.withRecordedTicks(r, scheduled, from, now)
	ticks = lineage.withRemovedTicks(r, ticks, from, now)
	b := j.classify(r, allNodes, ticks, now)
	b = j.resolve(ctx, b, ticks, now)
	j.warnOfRemoved(b.doubtful)
	b.recheckBy(j.checkEdit(r, ticks, now))
	b.recheckBy(j.closeOverdueRuns(ctx, r, now))
	for _, t := range b.missed { // the nodes may lose their data before the next try
		j.local.addUnresolved(t.At)
	}
	j.storeWaiting(r, b)
	j.keepWatch(r, b)
	j.state.noteData(r, now)
	j.unstarted.Store(b.unstarted)
	j.state.open = b.open
	j.state.suspects = b.suspects
	j.ownIsStored = !r.ScheduleSince(j.Ticks.Recorder.Description()).IsZero()
	if len(b.open) == 0 && nextExpiry.IsZero() {
		j.retireIfFinished(r, now)
	}
	j.attemptWaits.Store(len(b.toRun) > 0 && b.toRun[0].Retry.Number > 0)
	j.catchUpWaits.Store(len(b.toRun) > 0 && b.toRun[0].Retry.Number == 0)
	j.advance(expired, b.open)
	// Once the ticks of former schedules are all closed, set inheritedUntil, so that later scans
	// leave them out. Do not set it soon after a call of Watch: the schedule may just have changed,
	// and the job may still inherit more ticks.
	if !j.isWatched() && !slices.ContainsFunc(b.open, pastTick.isFormer) {
		j.state.inheritedUntil = lineage.changed
	}
	if j.isWatched() || len(b.open) > b.running { // another replica may start a run at any time
		b.recheckBy(now.Add(j.watchDelay() + j.watchJitter()))
	}
	j.state.skim = skimState{allowed: len(b.open) == 0 && b.recheck.IsZero(), scanned: true,
		from: clock.Later(from, j.state.closedUntil)}
	j.scheduleScan(r, b, expired, nextExpiry, now)
}

// scheduleScan sets the time of the next scan: after the usual interval, or when a tick needs it.
func (j *Job) scheduleScan(
	r ledger.Snapshot, b backlog, expired []pastTick, nextExpiry, now time.Time,
) {
	wait := j.scanInterval(b, expired, nextExpiry, now)
	b.recheckBy(j.nextTickCheck(r, expired, nextExpiry, now))
	if !b.recheck.IsZero() {
		wait = min(wait, b.recheck.Sub(j.Scanner.config.Clock.Now()))
	}
	j.state.nextScan = time.Now().Add(wait)
}

// scanStart returns the time after which this replica must check for missed ticks. Ticks from
// before the replica had the job count only if the nodes stored the same schedule then.
func (j *Job) scanStart(r ledger.Snapshot, replicaStart time.Time) time.Time {
	if j.OnlyRecorded {
		return j.Scanner.config.Clock.Now()
	}
	if j.Unaligned {
		replicaStart = time.Time{}
	}
	from := clock.Later(j.Scanner.config.Clock.At(j.state.added), replicaStart)
	stored := r.ScheduleSince(j.Ticks.Recorder.Description())
	// New nodes store a schedule at once, but vote only after their quarantine. No replica could
	// run the ticks in between, and a first installation should not report them as missed. So the
	// check starts when the nodes first voted. A job with catch-up still checks those ticks, and
	// runs them.
	if !stored.IsZero() && j.policy.catchUp.Last == 0 {
		stored = clock.Later(stored, r.FirstVoteTime(j.access.MaxTTL))
	}
	if !stored.IsZero() && stored.Before(from) {
		from = stored
	}
	// OwedSince is the start of a one-time job's catch-up window. It can move the start of the
	// check back, but never forward. Suppose that the nodes have known the job since 00:30, that
	// its tick of 01:00 was missed, and that OwedSince is 02:00. The tick is too old for a
	// catch-up. But the check must still start at 00:30, or the tick would not be reported.
	if !j.OwedSince.IsZero() && j.OwedSince.Before(from) {
		from = j.OwedSince
	}
	if j.Row != nil && j.state.closedUntil.Before(clock.Later(from, j.Row.Since)) {
		from = j.rowStart(r.History, from)
	}
	q := j.local.quarantinedTicks()
	if q.last.After(from) && j.policy.catchUp.Last == 0 && j.isFirstInstallation(r, q) {
		from = q.last
	}
	// A manual run before the start time stores the schedule, but no tick was due then.
	if from.Before(j.NotBefore) && !j.hasMovedItsStart(r.History) {
		from = j.NotBefore.Add(-time.Millisecond)
	}
	return clock.Later(clock.Later(from, j.state.closedUntil), r.PrunedUpTo())
}

// isFirstInstallation reports whether the job and the nodes were both new at the first tick of the
// argument quarantined. That span holds this replica's first ticks, whose claims failed because the
// nodes were not voting yet. In a first installation, those ticks do not count as missed.
//
// If existing nodes restart at 00:59:55, the claim of 01:00 fails in the same way, but that tick
// must be reported. Either of two signs shows such a restart: a node has a schedule or a tick of
// the job from before the quarantine, or this replica has seen most nodes restart.
func (j *Job) isFirstInstallation(r ledger.Snapshot, quarantined span) bool {
	return r.IsNewSince(quarantined.first.Add(-j.access.MaxTTL)) && !j.state.sawRestart(r)
}

// hasMovedItsStart reports whether an Unaligned job has had ticks before its present start time. A
// start time such as "in an hour" moves with each deploy. Suppose that an hourly job is running,
// and that a deploy at 01:50 moves its start to 02:50. No timer fires the tick that was due between
// 01:50 and 02:50. That tick must be reported, although it is before the start time.
func (j *Job) hasMovedItsStart(history func() ledger.JobHistory) bool {
	return j.Unaligned && slices.ContainsFunc(history().Ticks, func(t ledger.TickStatus) bool {
		return t.IsTick() && !t.Manual && t.At.Before(j.NotBefore)
	})
}

// expiredTicks returns the scheduled ticks that are later than the argument from and have expired.
// A tick has expired once scans must check it, which is normally at its onTimeUntil. The result
// nextExpiry is when the next tick expires, or the zero time if there is no next tick.
//
// If scans look for interrupted runs early (watchesStarts), a tick expires at most watchDelay after
// its scheduled time. Suppose that Grace is an hour, and that a run dies at 01:00:05. Without the
// early expiry, the tick would get its next attempt or its report only at 02:00.
func (j *Job) expiredTicks(from, now time.Time) (ticks []pastTick, nextExpiry time.Time) {
	times := j.state.times.Since(from)
	for i, at := range times {
		t := j.firstTick(times[i:])
		expiry := t.onTimeUntil
		if soon := at.Add(j.watchDelay()); j.watchesStarts() && soon.Before(expiry) {
			expiry = soon
		}
		if expiry.After(now) && !j.mayWait(t, now) && !j.leadsToUnfired(t, now) {
			return ticks, expiry
		}
		ticks = append(ticks, t)
	}
	return ticks, time.Time{}
}

// firstTick returns the tick at the first of some consecutive scheduled times.
func (j *Job) firstTick(times []time.Time) pastTick {
	var first [2]time.Time
	copy(first[:], times)
	t := j.Ticks.Tick(first[0], first[1])
	return pastTick{Tick: t, onTimeUntil: j.onTimeUntil(t, times[1:])}
}

// onTimeUntil returns the time until which scans wait for an on-time start of t: until Grace
// expires or the next tick is due, whichever comes first. The argument following holds the
// scheduled times after t.
//
// If the result is too early, the tick still cannot run twice. An on-time claim that comes later
// finds the record that the scan has committed.
func (j *Job) onTimeUntil(t claim.Tick, following []time.Time) time.Time {
	// The user's gocron follows this machine's clock, which may lag behind the nodes'.
	lag := max(j.Scanner.config.Clock.Now().Sub(j.Claimer.Now()), 0)
	grace := t.Grace
	if j.Gate != nil && j.CatchUp.Last > 0 { // a catch-up queues like a tick, so it need not wait
		grace = min(grace, spec.MaxDefaultGrace+lag)
	}
	// Suppose that t is 01:00. The wait for t normally ends at the latest when the next tick is
	// due, at 02:00. But a replica of an Unaligned job may fire that next tick as late as 02:59. So
	// for such a job, the wait can last until the tick after the next, 03:00.
	if j.Unaligned && len(following) > 0 {
		following = following[1:]
	}
	end := t.At.Add(grace)
	if len(following) == 0 {
		return end
	}
	return earlierIfSet(end, following[0].Add(lag))
}

// yieldToNextTick reports whether a catch-up run must wait for the next pass, and if so requests a
// scan in that pass. Even a short run that starts at 01:59:59.9 would hold the run lock at 02:00,
// and 02:00 would be skipped. So no catch-up run starts within minPassInterval of a scheduled time.
//
// The catch-up run does not wait if ticks are less than a second apart. With a tick every 400 ms,
// every moment is near a tick, and the catch-up run would never start.
func (j *Job) yieldToNextTick(t pastTick) bool {
	if t.Retry.Number > 0 || j.policy.allowOverlap || j.policy.waitForRun {
		return false
	}
	now := j.Scanner.config.Clock.Now()
	next := j.state.times.Since(now.Add(-minPassInterval))
	near := len(next) > 1 && next[0].Sub(now) < minPassInterval &&
		next[1].Sub(next[0]) >= 4*minPassInterval
	if !near {
		return false
	}
	j.scanSoon.Store(true)
	return true
}

// advance records that the expired ticks are closed, up to the first open tick.
func (j *Job) advance(expired, open []pastTick) {
	if len(expired) == 0 {
		return
	}
	closed := expired[len(expired)-1].At
	if len(open) > 0 && !open[0].At.After(closed) {
		closed = open[0].At.Add(-time.Millisecond)
	}
	j.state.closedUntil = clock.Later(j.state.closedUntil, closed)
	j.local.dropUntil(closed)
}

// scanInterval returns the time until the job's next regular scan, with jitter.
func (j *Job) scanInterval(b backlog, ticks []pastTick, nextExpiry, now time.Time) time.Duration {
	wait := maxIdleInterval
	if !nextExpiry.IsZero() {
		wait = min(wait, nextExpiry.Sub(now))
	}
	switch {
	case len(b.open) > 0:
		wait = j.rescanInterval(b, now)
		if n := len(ticks); n > 0 && !ticks[n-1].Next.IsZero() {
			wait = min(wait, ticksPerScan*ticks[n-1].Interval())
		}
	case j.isFrequent(ticks):
		wait = max(wait, minScanInterval,
			min(ticksPerScan*ticks[len(ticks)-1].Interval(), j.maxHealthyInterval()))
		// The jitter is narrow, because a run can start and die between two of these scans.
		return wait + wait/10 + rand.N(wait/20)
	}
	wait = max(wait, minScanInterval)
	return wait + rand.N(min(wait, spec.MaxDefaultGrace)/4)
}

// rescanInterval returns the time between two scans of a job that has open ticks.
func (j *Job) rescanInterval(b backlog, now time.Time) time.Duration {
	limit := maxRescanInterval
	if j.policy.attempts > 1 {
		limit = attemptScanInterval
		if len(b.suspects) > 0 {
			limit = claim.MinAttemptDelay
		}
	}
	if b.running == len(b.open) { // b.recheck follows the run lock
		return limit
	}
	return min(max(now.Sub(b.open[0].At)/4, minRescanInterval), limit)
}

// maxHealthyInterval returns the longest time for which a healthy job collects ticks for one scan.
func (j *Job) maxHealthyInterval() time.Duration {
	if j.policy.attempts > 1 {
		return attemptScanInterval
	}
	return maxScanInterval
}

// isFrequent reports whether the job's next tick follows the last of the given ticks so soon that
// one scan should cover several ticks.
func (j *Job) isFrequent(ticks []pastTick) bool {
	if len(ticks) == 0 {
		return false
	}
	last := ticks[len(ticks)-1]
	return !last.Next.IsZero() && last.Interval() <= j.maxHealthyInterval()
}

// retireIfFinished retires the job once it has been finished for retireDelay, or for
// failedRetireDelay if its last tick did not succeed. Call it when a scan or a skim has found no
// open tick and no future tick.
func (j *Job) retireIfFinished(r ledger.Snapshot, now time.Time) {
	delay := retireDelay
	if r.NewestFailed() {
		delay = failedRetireDelay
	}
	if j.state.finishedAt.IsZero() && j.isFinishedRow() { // a deploy must not restart the delay
		j.state.finishedAt = lastActivity(r)
	}
	switch {
	case !j.Spec.HasEnded(now) || j.Host.Running():
		j.state.finishedAt = time.Time{}
	case j.state.finishedAt.IsZero():
		j.state.finishedAt = now
	case j.controls.Pause(j.name, r.Pause().Pause()).KeepsJob(now):
		// An operator may want to rerun a paused tick after Resume, and that needs the job.
	case now.Sub(j.state.finishedAt) >= delay:
		j.Host.Retire()
	}
}
