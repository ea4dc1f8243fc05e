package once

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
)

// This file decides where a row's next period starts after the row gets a later Since. It is pure.
//
// A row gets a new Since when it is edited, and when it is enabled again after an absence. A row is
// absent while its Source does not list it, and after its WithStopAt. Unless they say otherwise,
// the examples here are about an hourly row that is done through 09:00, and gets a Since of 11:30:
//
//   - After an edit, the next period must start at 09:00, or no tick covers 09:00 to 11:30.
//   - After an absence, the period must start at 11:30, or the customer is billed for the absence.
//
// The row looks the same in both cases. So the period starts at the new Since only if there is
// evidence of an absence. There are three kinds of evidence:
//
//   - This replica saw that the Source lacked the row after the checkpoint's Done, or that the row
//     had passed its WithStopAt. The type Origin holds what the replica saw.
//   - The checkpoint shows that the row had no further tick, and a scheduled time passed before the
//     row got new ticks (plan.wasRenewedLate).
//   - This replica has just started, and the nodes show the absence (plan.wasAbsent).
//
// Without evidence, the next period starts where the last one ended. The replica stores its
// decision in the checkpoint, so that later replicas need no evidence.

// maxSinceLag is how long after its Since a new row may become visible, as its transaction commits.
const maxSinceLag = 5 * time.Second

// enabledAt returns the time at which an absent row was enabled again, if the row's next period
// must start at that time. Otherwise it returns zero. The time is the Since that the row got then.
func (p plan) enabledAt(c Checkpoint) time.Time {
	// Prefer p.enabled to the row's present Since. Suppose that the row is enabled again at 11:30,
	// and that an edit then sets its Since to 15:00. p.enabled is still 11:30, which is where the
	// period must start.
	at := p.enabled
	if at.IsZero() && p.wasRenewedLate(c) {
		at = wholeMs(p.since)
	}
	if c.hasReached(at) || p.runsTickBeforeGap(c, at) {
		return time.Time{}
	}
	return at
}

// wasRenewedLate reports whether a row had no further tick, and got new ticks only after one of its
// scheduled times had passed. For example, an hourly row has a WithStopAt of 09:50, and an edit
// removes that limit at 11:30. The row had no tick at 10:00, which proves an absence.
//
// A later Since alone is no proof. If it were, every edit that this replica has not seen would
// leave a gap.
func (p plan) wasRenewedLate(c Checkpoint) bool {
	// If this replica saw the edit, Job.inherit has already decided whether the row had stopped.
	// The test below could then be wrong. Suppose that an hourly row is done through 09:00, and is
	// to stop at 09:50. At 09:45, an edit removes the stop, and sets a tick every ten minutes. By
	// the new schedule, 09:10 has passed without a tick. But the row was never absent.
	if sawEdit := p.former != nil; sawEdit {
		return false
	}
	return p.firstLapsed(c).Before(p.earliest())
}

// runsTickBeforeGap reports whether an owed tick must run before the checkpoint moves past the
// row's absence. If the checkpoint moved first, that tick would never run. The argument enabled is
// the time at which the row was enabled again.
//
// For example, the row stops at 10:30 while its tick of 10:00 keeps failing. When the row is
// enabled again at 11:30, the tick of 10:00 must still run. The result is also true for a tick that
// is scheduled before 11:30, but that WithSpread delays until after 11:30.
func (p plan) runsTickBeforeGap(c Checkpoint, enabled time.Time) bool {
	first := p.oldestAfter(c, c.Done)
	if !first.Before(enabled) {
		return false
	}
	// The tick does not run if the row's Since excludes an older owed tick. Suppose that an hourly
	// row is done through 09:00, and that WithSpread delays its ticks by 40 minutes. The row is
	// disabled at 09:50, and enabled again at 11:30. That Since excludes the tick of 10:00, which
	// was due at 10:40, but not the tick of 11:00, which is due at 11:40. A run of 11:00 would
	// cover the time from 09:00, and so bill the absence.
	givesUpOlderTick := c.owesBefore(p.original().earliest())
	return !givesUpOlderTick
}

// firstLapsed returns the first scheduled time after Done, regardless of Since and WithStartAt. It
// does so only for a recurring job whose checkpoint shows no further tick, but whose schedule now
// has ticks again. For any other job, firstLapsed returns gocronx.Never.
func (p plan) firstLapsed(c Checkpoint) time.Time {
	hadEnded := !c.Next.Before(gocronx.Never)
	if !hadEnded || p.spec.IsOneTime() {
		return gocronx.Never
	}
	// Check that the row has a tick again. Suppose that an edit gives a stopped hourly row a Since
	// of 11:30 and a WithStopAt of 11:45. The row still has no tick. Without this check, the
	// replica would log that the row is enabled again.
	if isRenewed := p.oldestAfter(c, c.Done).Before(gocronx.Never); !isRenewed {
		return gocronx.Never
	}
	return p.unbounded().after(c.Done)
}

// unbounded returns a plan without Since and WithStartAt.
func (p plan) unbounded() plan { return plan{spec: p.spec.WithoutStart()} }

// wasAbsent reports whether a row was absent between its checkpoint and its Since. The argument
// seen is true if this replica has itself seen the row absent after the checkpoint's Done.
func (p plan) wasAbsent(c Checkpoint, read ledger.Snapshot, description string, seen bool) bool {
	// An absence that began after the Since does not count, even if this replica saw the absence.
	// Suppose that the row is edited at 11:30. At 11:35, a replica reports to the nodes that the
	// row still owes 10:00 and 11:00. The row is deleted at 11:40, and later restored with the same
	// Since. The report shows that this Since came from an edit, so the two ticks must not be given
	// up.
	reported := p.lastReportedOwing(read)
	if reported.After(p.since) {
		return false
	}
	// If the replica saw the absence itself, the nodes need not confirm it. They could not do so
	// after Redis has lost its data.
	if seen {
		return true
	}
	// If the row's schedule has changed, an edit explains the new Since. The row then counts as
	// absent only if a replica saw it deleted before it got the new schedule.
	if hasNewTimes, wasDeleted := read.ScheduleReplaced(description, c.Done); hasNewTimes {
		return wasDeleted
	}
	// The schedule is unchanged, so the later Since suggests that the row was disabled; see
	// schedule.Job. But an application may also raise Since with every edit of the row. So the
	// nodes must confirm the absence.
	return p.canRuleOutEdit(c, read) && !p.showsPresence(c, read, reported)
}

// lastReportedOwing returns the time of the last report of the row's owed ticks, if that report has
// a tick from before the row's Since. Otherwise the result is zero.
//
// Suppose that a disabled hourly row is enabled again at 11:30, while its checkpoint cannot be
// loaded. Replicas then report the tick of 12:00 as owed. That report does not show that the row
// was present before 11:30. If the report counted, wasAbsent would be false, and the next period
// would include the time in which the row was disabled.
func (p plan) lastReportedOwing(read ledger.Snapshot) time.Time {
	oldest, reported := read.LastReport()
	if !oldest.Before(p.earliest()) {
		return time.Time{}
	}
	return reported
}

// canRuleOutEdit reports whether the nodes and the checkpoint show that the row has kept its
// schedule. Without this check, an edit could pass for an absence, and no tick would cover the time
// before the row's Since.
func (p plan) canRuleOutEdit(c Checkpoint, read ledger.Snapshot) bool {
	// The nodes must have kept all records since the tick at Done was due, with a tolerance of one
	// minute (maxPoll). Suppose that the row is edited at 11:30, and that Redis loses its data at
	// 11:45. The nodes then show neither the edit nor any run, so the row would look absent.
	kept := read.DataSince() // if the job's records have expired, the time of its last claim
	lostNoData := !kept.IsZero() && kept.Before(p.due(c.Done).Add(maxPoll))
	// Next must fit the present schedule. A job's stored schedule can expire once no replica has
	// had the job for a week, so Next may be the only sign of an edit. Suppose that the row is done
	// through 09:00, and now has a tick every 15 minutes. Without an edit, Next would be 09:15. A
	// Next of 10:00 shows that the row had another schedule.
	hasSameTimes := c.owesFrom(p.unbounded().after(c.Done))
	return lostNoData && hasSameTimes
}

// showsPresence reports whether the nodes suggest that the row was still in its Source after the
// checkpoint's Done. The argument reported is the result of lastReportedOwing.
func (p plan) showsPresence(c Checkpoint, read ledger.Snapshot, reported time.Time) bool {
	// A paused row counts as present. A row that is paused at 09:30 has no later runs, just like a
	// disabled row. But a pause must only delay the row's ticks, and not give them up.
	isPaused := read.Pause().Pause().InForce()
	// While the database is down, a row has no runs either. But replicas keep repeating their
	// report of its owed ticks. So a report of 11:29 shows that the row was present up to its Since
	// of 11:30.
	wasJustReported := p.since.Sub(reported) <= 2*ledger.ReportInterval
	if isPaused || wasJustReported {
		return true
	}
	// A run after Done shows that the row was present, such as a run at 11:00 by a replica without
	// WithExactlyOnce. The run at Done proves nothing, because an absent row also ran before its
	// absence. A failed run proves nothing either: the tick of 10:00 may have kept failing until
	// the row was disabled at 10:30.
	return slices.ContainsFunc(read.Runs().All, func(r ledger.Run) bool {
		return r.At.After(c.Done) && r.Status != ledger.StatusFailed
	})
}
