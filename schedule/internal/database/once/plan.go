package once

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// maxReach is how far into the past a job without a checkpoint owes ticks. It is less than a week,
// so that an operator can delete the checkpoint of a one-time job a week after its run. The job's
// tick is then too old to be owed, and does not run again.
const maxReach = 6 * 24 * time.Hour

// A plan computes the ticks of a job on this replica. It is pure.
type plan struct {
	spec     spec.Spec
	delay    time.Duration // from a tick's scheduled time until it is due
	since    time.Time     // of the row, or zero
	added    time.Time     // since when this replica has been running with this schedule
	firstUse time.Time     // of the store
	former   *plan         // of the row before an edit that this replica has seen, or nil
	enabled  time.Time     // the Since with which the row has returned, or zero; see absence.go
}

// earliest returns the first scheduled time that the row's Since allows.
func (p plan) earliest() time.Time { return wholeMs(p.since.Add(-p.delay)) }

// after returns the first tick after t, or gocronx.Never. It compares whole milliseconds. A time
// before the row's Since is a tick only if the row's schedules before and after an edit (p.former
// and p) both have that time.
//
// Suppose that an hourly row owes 10:00 and 11:00, and at 11:30 is changed to every 40 minutes.
// Both schedules have 10:00, so that tick stays. Only the new schedule has 10:40, so 10:40 was
// never due, and is not a tick.
func (p plan) after(t time.Time) time.Time {
	from, earliest := wholeMs(t).Add(ms), p.since.Add(-p.delay)
	// Search for a time before Since that both schedules have, by advancing each schedule in turn
	// to the other's next time. They may have no common time, so the search ends after MaxOwed
	// steps.
	for at, n := from, 0; p.former != nil && n < MaxOwed; n++ {
		own := p.ceiling(at)
		if !own.Before(earliest) {
			break // from Since on, only the present schedule counts
		}
		if at = p.former.after(own.Add(-ms)); at.Equal(own) {
			return own
		}
		at = clock.Earlier(at, earliest)
	}
	return p.ceiling(clock.Later(from, earliest))
}

// ceiling returns the first scheduled time from t on, or gocronx.Never. It ignores Since.
func (p plan) ceiling(t time.Time) time.Time {
	next := p.spec.NextTimes(clock.Later(t, p.spec.Bounds.StartAt).Add(-1), 1)
	if len(next) == 0 || !next[0].Before(gocronx.Never) || !p.spec.Includes(next[0]) {
		return gocronx.Never
	}
	return wholeMs(next[0])
}

func (p plan) isTick(t time.Time) bool { return p.after(t.Add(-ms)).Equal(t) }

// due returns when a tick may start.
func (p plan) due(at time.Time) time.Time { return at.Add(p.delay) }

// nextDue returns when the first tick becomes due after now.
func (p plan) nextDue(now time.Time) time.Time { return p.due(p.after(now.Add(-p.delay))) }

// start returns the time after which the ticks of a new job, or of a new schedule, are owed. The
// argument done is the checkpoint's Done, or zero for a new job.
//
// A row's ticks count from its Since. But they reach back no further than maxReach, and no further
// than the first use of the store.
//
// If a recurring job has no Since, or is already done through its Since, its ticks count from when
// this replica got the schedule. Suppose that a daily row with a Since of last year has run at
// 03:00 today. A deploy at noon moves the tick to 04:00. If the new schedule counted from the
// Since, today's 04:00 would be owed, and the row would run twice today.
func (p plan) start(done time.Time) time.Time {
	since := wholeMs(p.since).Add(-ms)
	if !p.spec.IsOneTime() && !since.After(done) {
		return p.added.Add(-p.delay)
	}
	reach := clock.Later(p.firstUse, p.added.Add(-maxReach))
	return clock.Later(since, reach.Add(-p.delay))
}

// oldest returns the oldest tick that is not done. It precedes c.Next only if the times are new.
func (p plan) oldest(c Checkpoint) time.Time {
	done := clock.Later(c.Done, p.resumesAt(c).Add(-ms))
	return p.oldestAfter(c, done)
}

// oldestAfter returns the oldest tick after done that c owes, or that new times have added.
func (p plan) oldestAfter(c Checkpoint, done time.Time) time.Time {
	owedAfter := clock.Earlier(p.start(c.Done), c.Next.Add(-ms))
	return p.after(clock.Later(done, owedAfter))
}

// allows reports whether a run may move the checkpoint. A manual run is an extra tick.
func (p plan) allows(c Checkpoint, at time.Time, manual bool) bool {
	oldest := p.oldest(c)
	if at.Equal(oldest) {
		return true
	}
	// If 10:00 is owed, a manual run at 10:05 would move Done past that tick, and so lose it.
	return manual && at.After(c.Done) && at.Before(oldest)
}

func wholeMs(t time.Time) time.Time { return t.Truncate(ms).UTC() }
