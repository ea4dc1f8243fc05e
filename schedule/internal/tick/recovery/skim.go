package recovery

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/roster"
)

// A scan reads a job's history from all nodes. That is too much load if each of fifty replicas does
// it. So a replica that is not one of the job's watchers skims instead. It peeks at the ticks that
// a scan would check (Job.expiredTicks), for many jobs in one call. If a tick is neither closed nor
// running, the replica scans the job at once. So reports and attempts are not delayed if the
// watchers have died.
//
// A scan cannot save load by asking fewer nodes. If rival claims split the votes, a claim's record
// is on only some nodes, and such a scan could overlook the record.

// skimState is the part of scanState that skims use.
type skimState struct {
	allowed   bool      // nothing is known that needs a scan
	from      time.Time // skims check the ticks after this time
	scanned   bool      // a scan has checked the ticks up to from
	succeeded bool      // the last tick that a skim has closed was a successful run
}

// A skim is the check of one job.
type skim struct {
	job        *Job
	expired    []pastTick
	nextExpiry time.Time
}

// skim skims those of the due jobs that allow it, and returns the jobs that need a scan.
func (s *Scanner) skim(ctx context.Context, due []*Job) (rest []*Job) {
	now, store := s.config.Clock.Now(), s.config.Access.Store
	var skims []skim
	var ticks []jobstore.TickID
	for _, j := range due {
		from := j.state.skim.from
		// While a node is joining, a scan sends the run results that any node lacks to all nodes
		// (Recorder.CopyResults). A skim does not, so every job then needs a scan.
		if !j.state.skim.allowed || j.rank.Watches() || store.Nodes().Joining() != 0 {
			rest = append(rest, j)
			continue
		}
		if !j.state.times.Covers(from, now) {
			j.state.times = j.Spec.PastTimes(from, now)
		}
		k := skim{job: j}
		k.expired, k.nextExpiry = j.expiredTicks(from, now)
		if len(k.expired) > ledger.MaxTicks {
			rest = append(rest, j)
			continue
		}
		for _, t := range k.expired {
			ticks = append(ticks, jobstore.TickID{Job: j.name, At: t.ID()})
		}
		skims = append(skims, k)
	}
	seen := roster.Peek(ctx, store, ticks)
	for _, k := range skims {
		if !k.finish(seen[:len(k.expired)], now) {
			k.job.state.skim.allowed = false
			rest = append(rest, k.job)
		}
		seen = seen[len(k.expired):]
	}
	return rest
}

// finish completes the skim of one job. The argument seen holds one sighting for each tick in
// k.expired. If the job needs a scan, finish returns false. Otherwise it schedules the job's next
// check, and returns true.
func (k skim) finish(seen []roster.Sighting, now time.Time) bool {
	j, state := k.job, &k.job.state.skim
	closed, wait := len(seen), maxIdleInterval // closed counts the ticks before a running one
	for i, s := range seen {
		switch {
		case closed < i && s.State != jobscript.StateSkip:
			// An earlier tick, say 01:00, looks running, and this tick, 02:00, was not skipped. A
			// peek shows only which replica holds the run lock, and not for which tick. The run of
			// 01:00 may be lost, while the same replica holds the lock for 02:00. Only a scan can
			// tell. If 02:00 was skipped, it has no run that could hold the lock.
			return false
		case s.State == jobscript.StateOnce && s.LockTTL > 0:
			closed = i
			wait = j.untilLockCheck(s.LockTTL)
		case !j.isClosed(s):
			return false
		}
	}
	if closed > 0 {
		state.from = k.expired[closed-1].At
		state.succeeded = seen[closed-1].Outcome == jobscript.OutcomeOK
		if state.scanned {
			j.advance(k.expired[:closed], nil)
		} else { // the ticks from before this replica had the job may still be open
			j.state.skimmed.extend(k.expired[0].At)
			j.state.skimmed.extend(state.from)
		}
	}
	switch {
	case !k.nextExpiry.IsZero():
		wait = min(wait, max(k.nextExpiry.Sub(now), minScanInterval)+j.watchJitter())
	case closed == len(seen) && !state.succeeded:
		// The schedule has no more ticks. Its final tick is closed, but no skim has seen that tick
		// succeed. A scan must find out whether the tick failed, because a failure delays the job's
		// retirement. While the final tick is still running, closed is less than len(seen), and the
		// skims go on.
		return false
	case closed == len(seen):
		// The schedule has no more ticks, and its final tick has succeeded. This replica may never
		// scan the job again, so the skim must retire the job. Otherwise the finished job would
		// stay on this replica.
		j.retireIfFinished(ledger.Snapshot{}, now)
	}
	if !state.scanned { // the watchers may be dead, and this replica may replace one
		wait = min(wait, roster.MaxStaleness)
	}
	j.state.nextScan = time.Now().Add(wait - j.Scanner.config.Clock.Now().Sub(now))
	return true
}

// isClosed reports whether a scan would find nothing to do about a tick; see ledger.DecideLate.
func (j *Job) isClosed(s roster.Sighting) bool {
	if s.Outcome != "" { // a further attempt can be interrupted too, and a report can be unfinished
		return s.Outcome != jobscript.OutcomeTry && s.Outcome != jobscript.OutcomeLost
	}
	// The record of a run under OverlapAllow (StateRun) normally closes the tick, even without a
	// result. But if the job has a timeout, a scan must report a run that still has no result after
	// the timeout. So the tick is not closed yet. That does not apply to a job without a history,
	// which never stores results.
	mayBeOverdue := s.State == jobscript.StateRun && j.MaxRunTime > 0 &&
		j.Ticks.Recorder.KeepsResults()
	awaitsResult := jobscript.PromisesResult(s.State) || mayBeOverdue
	// A record does not close the tick if this replica has abandoned the claim that wrote it.
	// Suppose that this replica commits a tick, gets no replies, and gives up. The tick has a
	// record, but has not run. No other replica can know that, so this replica must scan the job.
	return s.Owner != "" && !awaitsResult && !j.Claimer.IsAbandoned(s.Owner)
}
