package once

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
)

// This file decides whether a row's later Since gives up the time before it. It is pure.
//
// A row gets a new Since when it is edited, and when it is enabled again after an absence. A row is
// absent while its Source leaves it out, and after its WithStopAt. Unless they say otherwise, the
// examples here are about an hourly row that is done through 09:00, and gets a Since of 11:30:
//
//   - After an edit, the next period must start at 09:00, or no tick covers 09:00 to 11:30.
//   - After an absence, it must start at 11:30, or the customer is billed for the absence.
//
// The row looks the same in both cases. The rule is that a later Since leaves a gap only on
// evidence of an absence. There are three kinds:
//
//   - The replica has seen the row absent after its checkpoint, or past its WithStopAt (Origin).
//   - The checkpoint has no tick left, and scheduled times have passed since (plan.wasRenewedLate).
//   - The replica has just started, and the nodes show the absence (plan.wasAbsent).
//
// Otherwise the next period starts where the last one ended. The replica stores either result in
// the checkpoint, so that later replicas need no evidence.

// maxSinceLag is how long after its Since a new row may become visible, as its transaction commits.
const maxSinceLag = 5 * time.Second

// enabledAt returns the Since with which the row has returned from an absence, if the row's next
// period must start at that Since. Otherwise it returns zero.
func (p plan) enabledAt(c Checkpoint) time.Time {
	// A return that the replica has seen takes precedence over the row's present Since. If the row
	// returned at 11:30, and an edit then sets its Since to 15:00, its period still starts at
	// 11:30.
	at := p.enabled
	if at.IsZero() && p.wasRenewedLate(c) {
		at = wholeMs(p.since)
	}
	if c.hasReached(at) || p.runsTickBeforeGap(c, at) {
		return time.Time{}
	}
	return at
}

// wasRenewedLate reports whether a row ran out of ticks, and was renewed only after a scheduled
// time had passed. For example, an hourly row stops at 09:50, and is renewed after 10:00. That
// missed time proves an absence. If a later Since alone counted as proof, every edit that this
// replica has not seen would leave a gap.
func (p plan) wasRenewedLate(c Checkpoint) bool {
	// A replica that saw the edit knows whether the row had stopped (Job.inherit), and the
	// checkpoint could mislead it. Suppose that an hourly row is done through 09:00, and is to stop
	// at 09:50. At 09:45 it is renewed, with a tick every ten minutes. The checkpoint suggests that
	// 09:10 has passed without a tick, but the row was never absent.
	if sawEdit := p.former != nil; sawEdit {
		return false
	}
	return p.firstLapsed(c).Before(p.earliest())
}

// runsTickBeforeGap reports whether an owed tick must run before the checkpoint moves past the
// row's absence. The move would give up that tick. The argument enabled is the time at which the
// row has returned.
//
// For example, the row stops at 10:30 while its tick of 10:00 keeps failing. The renewal at 11:30
// keeps that tick. A tick that WithSpread still delays when the row returns is kept too.
func (p plan) runsTickBeforeGap(c Checkpoint, enabled time.Time) bool {
	first := p.oldestAfter(c, c.Done)
	if !first.Before(enabled) {
		return false
	}
	// There is one exception: the tick is not kept if Since has given up an older tick. Suppose
	// that an hourly row is disabled at 09:50, and that WithSpread delays its ticks by 40 minutes.
	// When the row returns at 11:30, the tick of 11:00 is still delayed, but Since has given up the
	// tick of 10:00. A run of 11:00 would cover the time from 09:00, and so bill the absence.
	givesUpOlderTick := c.owesBefore(p.original().earliest())
	return !givesUpOlderTick
}

// firstLapsed returns the first scheduled time after Done, if the job had run out of ticks and has
// been renewed. That time ignores Since and WithStartAt. For any other job, firstLapsed returns
// gocronx.Never.
func (p plan) firstLapsed(c Checkpoint) time.Time {
	hadEnded := !c.Next.Before(gocronx.Never)
	if !hadEnded || p.spec.IsOneTime() {
		return gocronx.Never
	}
	// An edit need not renew the row. An hourly row with a Since of 11:30 and a WithStopAt of 11:45
	// still has no tick, so the replica must not log that the row is enabled again.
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
	// An absence that began after the Since does not count. Suppose that the row is edited at
	// 11:30, deleted at 11:40, and restored with the same Since. A report of 11:35 shows that the
	// row still owed its earlier ticks after the edit. So even a replica that saw the absence must
	// not give up those ticks.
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
	// A later Since with the same times says that the row was disabled; see schedule.Job. But an
	// application may also raise Since with every edit, so the nodes must confirm the absence.
	return p.canRuleOutEdit(c, read) && !p.showsPresence(c, read, reported)
}

// lastReportedOwing returns when a replica last reported to the nodes that the row owes ticks. It
// returns zero unless one of the reported ticks precedes the row's Since.
//
// Suppose that an hourly row returns at 11:30, while its checkpoint cannot be loaded. Replicas then
// report the tick of 12:00 as owed. That report says nothing about the time before 11:30, and must
// not hide the absence.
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
	// The nodes' records must reach back to when Done was due, with a margin of maxPoll. If Redis
	// loses its data at 11:45, the nodes show neither an edit at 11:30 nor the runs before it.
	kept := read.DataSince() // if the job's records have expired, the time of its last claim
	lostNoData := !kept.IsZero() && kept.Before(p.due(c.Done).Add(maxPoll))
	// The nodes drop a job's schedule after a week, but Next still hints at the old schedule.
	// Suppose that the row is done through 09:00, and now ticks every 15 minutes. A Next of 10:00
	// instead of 09:15 then shows an edit.
	hasSameTimes := c.owesFrom(p.unbounded().after(c.Done))
	return lostNoData && hasSameTimes
}

// showsPresence reports whether the nodes suggest that the row stayed in its Source after its
// checkpoint. The argument reported is the result of lastReportedOwing.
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
