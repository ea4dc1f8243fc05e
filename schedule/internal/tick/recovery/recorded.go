package recovery

import (
	"context"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// A replica's schedule does not list every run of a job. Manual runs, reruns, and ticks of another
// replica's schedule appear only in the nodes' records, so each scan looks for them there. But a
// job is scanned rarely while its own schedule has no ticks. So Watch makes the scans frequent
// while such an unscheduled run is possible.

// watchPeriod is how long the scans stay frequent after a call of Watch. It is longer than the time
// between two refreshes of the job's stored schedule (see Announcer). If the nodes reply to the
// next refresh that an unscheduled run is still possible, Watch is called again before this time
// ends.
const watchPeriod = 2*minRefreshInterval + MaxPassInterval

// Watch makes the job's scans frequent for watchPeriod, so that they find runs that this replica's
// schedule does not predict. Call it if such a run may have started, or may start soon. It does not
// block.
func (j *Job) Watch() {
	now := time.Now()
	until := now.Add(watchPeriod)
	if previous := j.watchUntil.Swap(&until); previous == nil || !previous.After(now) {
		j.ScanSoon()
	}
}

// isWatched reports whether Watch was called within watchPeriod.
func (j *Job) isWatched() bool {
	until := j.watchUntil.Load()
	return until != nil && until.After(time.Now())
}

// YieldsToRequest reports whether a tick that is due now should be left unclaimed, because a manual
// run or a rerun holds the run lock. It applies only to a job with catch-up.
//
// Suppose that a rerun of yesterday's tick is in progress at 01:00. A claim would record 01:00 as
// skipped, and the work of 01:00 would never be done. So no replica claims 01:00. A scan then finds
// the tick missed, and catches it up.
//
// YieldsToRequest reads the nodes only within watchPeriod after a call of Watch. It then blocks for
// at most NodeTimeout.
func (j *Job) YieldsToRequest(ctx context.Context) bool {
	claimNeverSkips := j.policy.allowOverlap || j.policy.waitForRun
	if j.policy.catchUp.Last == 0 || claimNeverSkips || !j.isWatched() {
		return false
	}
	r, _ := j.access.Store.ReadJob(ctx, j.name)
	return runsRequest(r)
}

// keepWatch calls Watch again while a manual run or a rerun is in progress. Otherwise watchPeriod
// could end during a long run, and YieldsToRequest would stop reading the nodes. A refresh of the
// stored schedule can call Watch too, but the refreshes of a row can be more than watchPeriod
// apart.
func (j *Job) keepWatch(r ledger.Snapshot, b backlog) {
	if b.running > 0 && j.policy.catchUp.Last > 0 && runsRequest(r) {
		j.Watch()
	}
}

// runsRequest reports whether a manual run or a rerun is in progress.
func runsRequest(r ledger.Snapshot) bool {
	return slices.ContainsFunc(r.History().Ticks, func(t ledger.TickStatus) bool {
		return t.Status == ledger.StatusRunning && (t.Manual || t.Rerun)
	})
}

// withRecordedTicks returns the ticks in the argument expired, plus the unfinished and waiting
// ticks that only the nodes show, oldest first. The argument from is the result of scanStart: the
// scan takes the ticks after that time from the schedule.
func (j *Job) withRecordedTicks(
	r ledger.Snapshot, expired []pastTick, from, now time.Time,
) []pastTick {
	unfinished := r.Unfinished(now)
	recorded := slices.Concat(unfinished, r.Waiting(), r.WaitingForRun(), j.rememberedTicks())
	slices.SortFunc(recorded, time.Time.Compare)
	scheduled, ticks := j.state.times.Since(from), slices.Clip(expired)
	for _, at := range slices.CompactFunc(recorded, time.Time.Equal) {
		i, inSchedule := slices.BinarySearchFunc(scheduled, at, func(a, b time.Time) int {
			return a.Truncate(time.Millisecond).Compare(b)
		})
		isTick := func(t pastTick) bool { return t.ID() == at.UnixMilli() }
		// A listed tick can be in the future if the clocks were set back. Leave it out: no node
		// would vote for a claim of that tick, and the failing claim would hold back the reports of
		// all older ticks.
		if at.After(now) || slices.ContainsFunc(expired, isTick) {
			continue
		}
		if inSchedule {
			// The schedule has this tick, so expiredTicks will list it later. Under OverlapAllow,
			// that happens only at its onTimeUntil, so add an unfinished tick now. Suppose that the
			// run of 01:00 dies, and that the job gets OverlapAllow at 01:00:10. That run started
			// without the option, so its missing result must be reported. The report must not wait
			// for the end of a long Grace.
			if j.policy.allowOverlap && slices.ContainsFunc(unfinished, at.Equal) {
				ticks = append(ticks, j.firstTick(scheduled[i:]))
			}
			continue
		}
		t := pastTick{Tick: j.Ticks.UnscheduledTick(at, j.recordTTL(now)), recorded: true}
		t.onTimeUntil = j.onTimeUntil(t.Tick, scheduled[i:])
		ticks = append(ticks, t)
	}
	if len(ticks) > len(expired) {
		slices.SortFunc(ticks, func(a, b pastTick) int { return a.At.Compare(b.At) })
	}
	return ticks
}

// storeWaiting stores on the nodes which ticks wait for a catch-up run or for the previous run. An
// operator then sees those ticks, and a replica with another schedule finds them. storeWaiting
// writes only to add ticks, or to delete the list once all listed ticks are closed.
func (j *Job) storeWaiting(r ledger.Snapshot, b backlog) {
	stored, added := r.Waiting(), false
	var waiting, forRun []time.Time
	for _, t := range b.open {
		if t.Waited || j.isQueued(r, t) {
			forRun = append(forRun, t.At)
			// An older tick may be new on the list, even if this one is listed already.
			added = added || !isListed(r.WaitingForRun(), t)
			continue
		}
		listed := isListed(stored, t)
		isCatchUp := func(run pastTick) bool { return run.Retry.Number == 0 && run.ID() == t.ID() }
		if listed || slices.ContainsFunc(b.toRun, isCatchUp) {
			waiting = append(waiting, t.At)
			added = added || !listed
		}
	}
	for _, at := range slices.Concat(waiting, forRun) {
		j.local.addUnresolved(at) // after a loss of data, later ticks would suggest that it has run
	}
	outdated := len(waiting)+len(forRun) == 0 && r.ListsWaiting()
	if outdated {
		// Keep the list while any node lists an open tick. Suppose that two nodes list 01:00, and
		// that one of them does not answer. r.Waiting then omits 01:00, because no majority shows
		// it. Without this check, the list would be deleted although 01:00 still waits.
		listed := r.WaitingOnAnyNode()
		outdated = !slices.ContainsFunc(b.open, func(t pastTick) bool { return isListed(listed, t) })
	}
	if (added || outdated) && j.confirmed() {
		j.access.Store.WriteWaiting(j.name, waiting, forRun...)
	}
}

// recordTTL returns how long the nodes must keep the job's records for its next ticks.
func (j *Job) recordTTL(now time.Time) time.Duration {
	var next [2]time.Time
	copy(next[:], j.state.times.Since(now))
	return j.Ticks.Tick(next[0], next[1]).RecordTTL()
}
