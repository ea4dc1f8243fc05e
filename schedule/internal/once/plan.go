package once

import (
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// maxReach is how far a job without a checkpoint reaches back. The checkpoint of a reminder can
// therefore be deleted after a week.
const maxReach = 6 * 24 * time.Hour

// A Checkpoint is a schedule.Checkpoint.
type Checkpoint struct{ Done, Next time.Time }

func (c Checkpoint) equal(other Checkpoint) bool {
	return c.Done.Equal(other.Done) && c.Next.Equal(other.Next)
}

// A plan computes the ticks of a job on this replica. It is pure.
type plan struct {
	spec     spec.Spec
	delay    time.Duration // from a tick's scheduled time until it is due
	since    time.Time     // of the row, or zero
	added    time.Time     // since when this replica has been running with this schedule
	firstUse time.Time     // of the store
}

// after returns the first tick after the millisecond of t, or gocronx.Never.
func (p plan) after(t time.Time) time.Time {
	earliest := later(p.since.Add(-p.delay), p.spec.Bounds.StartAt)
	next := p.spec.NextTimes(later(wholeMs(t).Add(time.Millisecond), earliest).Add(-1), 1)
	if len(next) == 0 || !next[0].Before(gocronx.Never) || !p.spec.Includes(next[0]) {
		return gocronx.Never
	}
	return wholeMs(next[0])
}

func (p plan) isTick(t time.Time) bool { return p.after(t.Add(-time.Millisecond)).Equal(t) }

// due returns when a tick may start.
func (p plan) due(at time.Time) time.Time { return at.Add(p.delay) }

// nextDue returns when the first tick becomes due after now.
func (p plan) nextDue(now time.Time) time.Time { return p.due(p.after(now.Add(-p.delay))) }

// through returns the checkpoint of a job that is done through t.
func (p plan) through(t time.Time) Checkpoint { return Checkpoint{wholeMs(t), p.after(t)} }

// past returns the checkpoint of a job that has skipped its ticks through t. Its Done is no tick,
// so that Done equals a tick only if that tick has committed.
func (p plan) past(t time.Time) Checkpoint {
	c := p.through(t)
	if done := c.Done.Add(time.Millisecond); done.Before(c.Next) {
		c.Done = done
	}
	return c
}

// initial returns the checkpoint of a new job.
func (p plan) initial() Checkpoint { return p.through(p.start(time.Time{})) }

// start returns the time after which the ticks of a new job or of new times count. A Since that
// precedes done says nothing about when the times have changed.
func (p plan) start(done time.Time) time.Time {
	since := wholeMs(p.since).Add(-time.Millisecond)
	if !p.spec.IsOneTime() && !since.After(done) {
		return p.added.Add(-p.delay)
	}
	return later(since, later(p.firstUse, p.added.Add(-maxReach)).Add(-p.delay))
}

// oldest returns the oldest tick that is not done. It precedes c.Next only if the times are new.
func (p plan) oldest(c Checkpoint) time.Time {
	return p.after(later(c.Done, earlier(p.start(c.Done), c.Next.Add(-time.Millisecond))))
}

// allows reports whether a run may move the checkpoint. A manual run is an extra tick.
func (p plan) allows(c Checkpoint, at time.Time, manual bool) bool {
	oldest := p.oldest(c)
	return at.Equal(oldest) || manual && at.After(c.Done) && at.Before(oldest)
}

func wholeMs(t time.Time) time.Time { return t.Truncate(time.Millisecond).UTC() }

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
