package takeover

import (
	"math"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// A Verdict is the answer to a call.
type Verdict int

// The verdicts. Check returns all but Canceled.
const (
	Usual    Verdict = iota // answer as without takeover
	Run                     // once the nodes have confirmed the lease
	Wait                    // for a mark or the lease
	Marked                  // another replica may have run the tick
	Lost                    // the nodes may have lost the mark of such a run
	Expired                 // the call has reached the limit
	Canceled                // its context has ended, or the Elector is closed
)

// A Tracker follows the calls of one Elector. Its owner serializes all methods, and calls Observe
// before the others.
type Tracker struct {
	guard, limit time.Duration
	created, now clock.Reading

	term         string // owner token of this replica's lease; empty on a standby
	read, proven string // the last terms that have tried to read the marks, and have succeeded
	marks        marks

	calls      int // in progress
	jobs       map[any]*job
	run        delay // by this replica's last run, under gocron.WithLimitConcurrentJobs
	backlog    delay // by the other ticks that were due at the same time
	held       delay // by a freeze, or by calls that have waited in vain
	heldSince  clock.Reading
	doubtUntil time.Duration  // the age until which a leader's calls need a proof too
	burst      *clock.Reading // when the current burst began, or nil; see beginBurst

	behindSince time.Duration // backlog.oldest, without the doubt that an open run adds

	// canceled is a waiting call that was canceled after the last Begin. If all other jobs have ended
	// too, that may have been StopJobs, which keeps gocron's queue for the next Start.
	canceled *Call
	unproven *Call // the last call that a standby has refused as Lost

	reporter
}

// NewTracker returns a Tracker for an election on the given number of nodes.
func NewTracker(nodes int, guard, limit time.Duration, now clock.Reading) *Tracker {
	return &Tracker{guard: guard, limit: limit, created: now, now: now, marks: marks{nodes: nodes},
		jobs: make(map[any]*job), backlog: delay{until: math.MinInt64}}
}

func (t *Tracker) age() time.Duration { return t.now.Mono - t.created.Mono }

// leads reports whether this replica is the leader, and knows the marks of the others.
func (t *Tracker) leads() bool { return t.term != "" && t.term == t.proven }

// Heartbeat returns how often Observe must be called. A gap of twice that counts as a freeze.
func (t *Tracker) Heartbeat() time.Duration { return max(t.guard/5, minStep) }

// Observe sets the time, and the owner token and validity of this replica's lease, if it has one.
func (t *Tracker) Observe(now clock.Reading, term string, validity time.Duration) {
	last := t.now
	// A freeze prolongs a delay. Suppose that a throttled standby is still asking for the ticks of
	// 03:00:00 when it freezes at 03:00:00.9. Its calls at 03:00:01.2 are for those ticks too.
	unasked := t.behind(last.Wall.Truncate(time.Second), t.held, t.backlog)
	t.now = now
	t.term = term
	if now.Since(last) > 2*t.Heartbeat() {
		t.hold(last, unasked)
	}
	if t.leads() {
		t.marks.heldUntil = now.Wall + validity
	}
	// A restarted node's data begins a moment after this client has found its lease gone there.
	t.marks.heldUntil = min(t.marks.heldUntil, now.Wall+t.guard/2)
	t.marks.limitTo(now.Wall)
}

// Release records that the replica is about to give up its lease.
func (t *Tracker) Release() { t.marks.heldUntil = min(t.marks.heldUntil, t.now.Wall) }

// Check returns the current verdict on a call. Two times that are at most the guard apart may
// belong to the same tick.
func (t *Tracker) Check(c *Call) Verdict {
	if c.term != "" && c.term == t.term {
		switch {
		case t.read != t.term: // the first run would replace the previous leader's mark
			return Wait
		case c.likely <= t.marks.marked: // the tick was queued here, or that leader's clock is ahead
			return Marked
		}
		return Usual
	}
	switch oldest := min(c.oldest, t.now.Wall) - t.guard; {
	case !c.mayWait:
		return Usual
	case oldest <= t.marks.marked:
		return Marked
	case oldest <= t.marks.lost:
		return Lost
	case t.Remaining(c) <= 0:
		return Expired
	case t.leads():
		return Run
	}
	c.waited = true
	return Wait
}

// Confirmed returns the verdict on a call that had the verdict v, after the nodes were asked to
// confirm it. A call that has failed needs a proof from then on.
func (t *Tracker) Confirmed(c *Call, v Verdict, ok bool) Verdict {
	switch {
	case v == Run && t.Remaining(c) <= 0:
		return Expired
	case ok || !c.mayWait:
		return v
	}
	c.term = ""
	c.waited = true
	return Wait
}

// Remaining returns how much longer a call may wait.
func (t *Tracker) Remaining(c *Call) time.Duration { return t.limit - t.now.Since(c.due) }

// HasCalls reports whether a call is in progress.
func (t *Tracker) HasCalls() bool { return t.calls > 0 }

// NeedsRead reports whether the marks should be read: once in each term, and while a standby waits.
// Pass term to Learn.
func (t *Tracker) NeedsRead() (term string, needed bool) {
	return t.term, !t.leads() && (t.term != "" || t.calls > 0)
}

// Learn takes the answers of the nodes to a read that began in the given term.
func (t *Tracker) Learn(seen []Node, term string) {
	t.read = term
	if t.marks.learn(seen, term, t.now.Wall) {
		t.proven = term
	}
	t.reportRead(seen)
}

// SawRival records that another replica has held the lease the given time ago.
func (t *Tracker) SawRival(ago time.Duration) { t.marks.rival = t.now.Wall - ago }

// YieldsLease reports whether this replica should give up a lease that it has just won. It had to
// refuse a tick after a loss of data, but the previous leader may know that the tick has not run.
func (t *Tracker) YieldsLease() bool {
	c := t.unproven
	t.unproven = nil
	return c != nil && t.Remaining(c) > 0 && t.marks.marked < c.due.Wall
}
