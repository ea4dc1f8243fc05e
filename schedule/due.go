package schedule

import (
	"time"

	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

const (
	// mostGrace is the longest Grace that is a default.
	mostGrace = spec.MaxDefaultGrace
	// leastClaim is the shortest life of a claim lock.
	leastClaim = 20 * time.Millisecond
	// marksLife is how long marks live at the least.
	marksLife = 7 * 24 * time.Hour
	// lateMargin is for the time between the last look at a tick that may still be run late, and its run.
	lateMargin = time.Hour
	// mostLate stands for any longer time of WithCatchUp, so that sums do not overflow.
	mostLate = 100 * 365 * 24 * time.Hour
	// mostMargin is how long before the job's next instant gocron must have an answer at the
	// latest. It sets the timer for that instant only after the answer, and drops an instant that
	// has passed.
	mostMargin = 50 * time.Millisecond
)

// A due is a tick that this replica's schedule says is to be run.
type due struct {
	at    time.Time     // names the tick, on all replicas
	own   time.Time     // the instant on this replica: at, or for an interval a time within it
	next  time.Time     // the job's next instant on this replica; zero: there is none
	grace time.Duration // how long after own it may be started

	late   time.Duration // how long after at it may be run late
	record *record       // where its end goes; nil: nowhere

	cutoff    time.Time          // of an old tick: from when no replica starts it on time
	again     quorum.NextAttempt // zero: this is its first attempt
	forgotten bool               // most nodes have restarted since it was due
}

// newDue makes a due from a job's instant and the next one. With a grace of 0 it uses the default.
func newDue(own, next time.Time, grace time.Duration) due {
	d := due{at: own, own: own, next: next, grace: grace}
	if grace == 0 {
		d.grace = mostGrace
		if !next.IsZero() {
			d.grace = max(min(mostGrace, next.Sub(own)), time.Millisecond)
		}
	}
	return d
}

// inInterval names the tick by the interval in which its instant lies. Intervals count from the
// epoch, so it is the same tick on replicas that started at different times.
func (d due) inInterval(interval time.Duration) due {
	d.at = spec.GridFloor(d.own, interval)
	return d
}

// ms returns the name of the tick on the nodes: its instant in ms.
func (d due) ms() int64 { return d.at.UnixMilli() }

// from returns the instant after which ticks without a mark count as passed over.
func (d due) from() int64 { return d.own.Add(-d.grace).UnixMilli() }

// life is how long the job's marks live: two of its intervals, so that also a yearly job finds what was
// on record of the last tick; and longer than somebody may claim a tick late.
func (d due) life() time.Duration {
	life := max(marksLife, d.late+lateMargin)
	if d.next.IsZero() {
		return life
	}
	return max(life, 2*d.next.Sub(d.at)+d.grace)
}

// patience is how long a claim may be tried when the clock shows now: until Grace is over or the
// job's next instant is near.
func (d due) patience(now time.Time) time.Duration {
	left := d.own.Add(d.grace).Sub(now)
	if !d.next.IsZero() {
		margin := min(d.next.Sub(d.own)/4, mostMargin)
		left = min(left, d.next.Sub(now)-margin)
	}
	return left
}

// headStart is what is left of a peer's head start when the clock shows now. It takes no more than a tenth
// of the tick's patience.
func (d due) headStart(now time.Time) time.Duration {
	return min(headStart, d.patience(d.own)/10) - max(now.Sub(d.own), 0)
}

// tooLate reports whether Grace is over by the clocks of so many nodes.
func (d due) tooLate(reads []quorum.Read, majority int) bool {
	late := 0
	for _, r := range reads {
		if r.Answered && r.Time > d.own.Add(d.grace).UnixMilli() {
			late++
		}
	}
	return late >= majority
}

// claimTTL is how long a claim outlives a replica that died. It is short enough that two may die
// within Grace.
func claimTTL(grace, nodeTimeout, maxTTL time.Duration) time.Duration {
	return min(max(grace/4, leastClaim), 4*nodeTimeout, maxTTL)
}
