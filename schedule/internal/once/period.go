package once

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// This file computes where periods start. It is pure.

// maxPeriod is the longest time between two scheduled times: that of February 29, with a margin.
const maxPeriod = 10 * 365 * 24 * time.Hour

// maxStandbyLag is how much a failover is assumed to lose.
const maxStandbyLag = time.Minute

// lastTime returns the newest scheduled time up to t, or zero. It ignores Since and WithStartAt.
func (p plan) lastTime(t time.Time) time.Time {
	all, end := p.spec.WithoutStart(), wholeMs(t).Add(ms-1)
	for _, window := range []time.Duration{time.Hour, 32 * 24 * time.Hour, maxPeriod} {
		if last := all.LastTime(end.Add(-window), end); !last.IsZero() {
			return wholeMs(last)
		}
	}
	return time.Time{}
}

// initial returns the checkpoint of a new job.
func (p plan) initial() Checkpoint {
	if p.former != nil {
		return p.former.initial()
	}
	c := p.through(p.start(time.Time{}))
	switch {
	case p.spec.IsOneTime(), p.startsWhenStored():
		return c
	case p.since.After(c.Done):
		return p.startingAt(c, p.since)
	}
	return p.startingAt(c, clock.Later(p.since, p.lastTime(c.Done)))
}

// startsWhenStored reports whether nothing in a recurring job says where its first period starts.
func (p plan) startsWhenStored() bool {
	return !p.spec.IsOneTime() && p.since.IsZero() && p.spec.Bounds.StartAt.IsZero()
}

// continuing returns the first checkpoint of a job that the history may know. c is that of a new
// job.
func (p plan) continuing(c Checkpoint, runs []ledger.Run) Checkpoint {
	for _, r := range slices.Backward(runs) {
		switch at := p.scheduledTime(r); {
		case at.After(c.Done):
		case r.HasCheckpoint: // deleting its checkpoint has given up the ticks since then
			return p.startingAt(c, clock.Later(at, p.lastTime(c.Done)))
		case !r.Manual:
			return p.startingAt(c, at)
		}
	}
	return c
}

// lastPlainTick returns the newest tick that replicas without checkpoints have run, or have left
// out on purpose. It is zero if there is none since WithStartAt, or if a checkpoint was used later.
func (p plan) lastPlainTick(runs []ledger.Run) time.Time {
	for _, r := range slices.Backward(runs) {
		switch at := p.scheduledTime(r); {
		case r.HasCheckpoint, at.Before(p.spec.Bounds.StartAt):
			return time.Time{}
		case !r.Manual && r.Status != ledger.StatusMissed:
			return at
		}
	}
	return time.Time{}
}

// scheduledTime returns the time of a run without the spread, which replicas without checkpoints
// add to it.
func (p plan) scheduledTime(r ledger.Run) time.Time {
	if base := r.At.Add(-p.delay); !r.HasCheckpoint && p.spec.Has(base) {
		return base
	}
	return r.At
}

// replacement returns what to store in place of a checkpoint that has vanished. known is its copy.
//
// A failover can lose a new checkpoint. So the copy holds if no tick is due, or if it shows no
// commit yet. Any other copy may be outdated, and must not bring ticks back. A reminder that ran
// at once can lose its commit too, so it starts anew, as it would on a replica that restarts.
//
// A checkpoint that is lost after its first commit looks like one that an operator has deleted, so
// replicas only warn. A period that has just committed can repeat if the checkpoint is deleted
// while replicas have the job, or if a retired job returns between a manual run and its next tick.
// If it is deleted after the job was removed, no replica logs the gap.
func (p plan) replacement(known Checkpoint, now time.Time) Checkpoint {
	c, late := known, now.Sub(p.due(p.oldest(known)))
	hasCommit := !p.spec.HasOneTick() && p.spec.Has(known.Done)
	if p.spec.HasOneTick() && p.isTick(known.Done) && known.Done.Sub(p.added) < maxStandbyLag {
		c = p.initial()
	} else if p.isInFuture(known, now) || late >= maxReach || late >= 0 && hasCommit {
		c = p.through(now.Add(-p.delay))
		c = p.startingAt(c, p.lastTime(c.Done))
	}
	return c.asReplacement()
}

// isInFuture reports whether only a wrong clock or a wrong edit explains a checkpoint.
func (p plan) isInFuture(c Checkpoint, now time.Time) bool {
	return isAhead(c.Done, clock.Later(now, p.since))
}

// original returns the plan before the edits that this replica has seen.
func (p plan) original() plan {
	for p.former != nil {
		p = *p.former
	}
	return p
}

// stop returns the WithStopAt of a recurring job, or zero.
func (p plan) stop() time.Time {
	if p.spec.IsOneTime() {
		return time.Time{}
	}
	return p.spec.Bounds.StopAt
}

// leavesRest reports whether WithStopAt is the first scheduled time after t, as in a rename. The
// period that ends there belongs to the job that starts there.
func (p plan) leavesRest(t time.Time) bool {
	stop := p.stop()
	p.spec.Bounds.StopAt = time.Time{}
	return !stop.IsZero() && p.after(t).Equal(stop)
}

// isOldName reports whether another job stops where this one starts, as in a rename.
func (p plan) isOldName(other spec.Bounds, _ time.Time) bool {
	return other.StopAt.Equal(p.spec.Bounds.StartAt)
}

// isNewName reports whether another job starts where this one stops, and continues its periods.
func (p plan) isNewName(other spec.Bounds, since time.Time) bool {
	return other.StartAt.Equal(p.stop()) && (since.IsZero() || since.Equal(p.lastTime(p.stop())))
}

// dropsTicks reports whether Since or WithStartAt gives up a tick that the checkpoint owes.
func (p plan) dropsTicks(c Checkpoint) bool {
	return c.owesBefore(clock.Later(p.original().earliest(), p.spec.Bounds.StartAt))
}

// isReplacedByEdit reports whether the checkpoint owes ticks before the row's Since, and this
// replica knows of none that the row has kept.
func (p plan) isReplacedByEdit(c Checkpoint, oldest time.Time) bool {
	return c.owesBefore(p.earliest()) && !oldest.Before(p.earliest()) &&
		!c.owesBefore(p.spec.Bounds.StartAt) && !p.isBackfilling(c)
}

// previous returns where the next period starts. It differs from ended only if Since or WithStartAt
// gives up the time between them.
func (p plan) previous(c Checkpoint) time.Time {
	start, startAt := p.ended(c), p.spec.Bounds.StartAt
	// The checkpoint of a new job does not depend on WithStartAt, which may still be corrected.
	awaitsStart := startAt.After(start) && start.After(p.since) && p.isPassed(c.Done)
	if awaitsStart || c.owesBefore(startAt) {
		start = clock.Later(start, p.lastTime(startAt.Add(-ms)))
	}
	if since := p.resumesAt(c); since.After(start) {
		start = clock.Earlier(since, p.oldest(c).Add(-ms))
	}
	return start
}

// holdsBackTick reports whether the row's Since leaves out a scheduled time after t.
func (p plan) holdsBackTick(t time.Time) bool {
	return !p.since.IsZero() && p.lastTime(p.earliest().Add(-ms)).After(t)
}
