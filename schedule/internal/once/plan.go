package once

import (
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// maxReach is how far a job without a checkpoint reaches back. The checkpoint of a reminder can
// therefore be deleted after a week.
const maxReach = 6 * 24 * time.Hour

// ms is the precision of a checkpoint.
const ms = time.Millisecond

// A Checkpoint is a schedule.Checkpoint.
type Checkpoint struct{ Done, Next time.Time }

func (c Checkpoint) equal(other Checkpoint) bool {
	return c.Done.Equal(other.Done) && c.Next.Equal(other.Next)
}

// isBackfill reports whether an operator has set c. Its Done then proves no commit.
func (c Checkpoint) isBackfill() bool { return c.Next.Sub(c.Done) <= ms }

// owesBefore reports whether the next tick precedes t. Next is a millisecond early after
// plan.replacement.
func (c Checkpoint) owesBefore(t time.Time) bool { return c.Next.Add(ms).Before(t) }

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

// after returns the first tick after the millisecond of t, or gocronx.Never. A time before the
// row's Since is a tick only if the former plan has it too.
func (p plan) after(t time.Time) time.Time {
	from, earliest := wholeMs(t).Add(ms), p.since.Add(-p.delay)
	// The schedules take turns to move ahead. They may have no common time, so the search is bounded.
	for at, n := from, 0; p.former != nil && n < MaxOwed; n++ {
		own := p.ceiling(at)
		if !own.Before(earliest) {
			break
		}
		if at = p.former.after(own.Add(-ms)); at.Equal(own) {
			return own
		}
		at = earlier(at, earliest)
	}
	return p.ceiling(later(from, earliest))
}

// ceiling returns the first scheduled time from t on, or gocronx.Never. It ignores Since.
func (p plan) ceiling(t time.Time) time.Time {
	next := p.spec.NextTimes(later(t, p.spec.Bounds.StartAt).Add(-1), 1)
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

// through returns the checkpoint of a job that is done through t.
func (p plan) through(t time.Time) Checkpoint { return Checkpoint{wholeMs(t), p.after(t)} }

// backfillMark is the time from Done to Next while a backfill is in progress. The same ticks are
// owed as with the true Next, but all replicas can see the backfill, also after a restart. To a
// release without this mark, the checkpoint is an ordinary one.
const backfillMark = 2 * ms

// isBackfilling reports whether an operator has lowered c, and the job has not caught up since.
func (p plan) isBackfilling(c Checkpoint) bool {
	return !c.Next.Before(c.Done) && c.Next.Sub(c.Done) <= backfillMark &&
		!wholeMs(p.since).Equal(c.Done.Add(ms)) // a Since on a tick looks the same
}

// keepBackfill returns to, with the mark of a backfill if from has it and another tick is due.
func (p plan) keepBackfill(from, to Checkpoint, now time.Time) Checkpoint {
	if p.isBackfilling(from) && !p.due(to.Next).After(now) {
		to.Next = earlier(to.Next, to.Done.Add(backfillMark))
	}
	return to
}

// start returns the time after which the ticks of a new job or of new times count. A Since that
// precedes done says nothing about when the times have changed.
func (p plan) start(done time.Time) time.Time {
	since := wholeMs(p.since).Add(-ms)
	if !p.spec.IsOneTime() && !since.After(done) {
		return p.added.Add(-p.delay)
	}
	return later(since, later(p.firstUse, p.added.Add(-maxReach)).Add(-p.delay))
}

// oldest returns the oldest tick that is not done. It precedes c.Next only if the times are new.
func (p plan) oldest(c Checkpoint) time.Time {
	return p.oldestAfter(c, later(c.Done, p.resumesAt(c).Add(-ms)))
}

func (p plan) oldestAfter(c Checkpoint, done time.Time) time.Time {
	return p.after(later(done, earlier(p.start(c.Done), c.Next.Add(-ms))))
}

// allows reports whether a run may move the checkpoint. A manual run is an extra tick.
func (p plan) allows(c Checkpoint, at time.Time, manual bool) bool {
	oldest := p.oldest(c)
	return at.Equal(oldest) || manual && at.After(c.Done) && at.Before(oldest)
}

func wholeMs(t time.Time) time.Time { return t.Truncate(ms).UTC() }

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
