package takeover

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

const (
	// askDelay is how soon gocron usually asks, once a tick is due or a slot is free.
	askDelay = 20 * time.Millisecond
	// maxRun is the longest run that an established leader suspects of having delayed a call, and
	// the longest that a run is assumed to outlast its job's context.
	maxRun = time.Hour
)

// A Tracker follows the calls of one Elector. Its owner serializes all methods, and calls Observe
// before the others.
type Tracker struct {
	guard, limit time.Duration
	created, now clock.Reading

	term   string // owner token of this replica's lease; empty on a standby
	proven string // the last term that has read the marks
	marks  marks

	ran, ranEarlier bool // this replica has started a run; it did so before its latest term

	shared queue // of gocron.WithLimitConcurrentJobs
	jobs   map[any]*job
	orphan queue // what forgotten jobs may have left queued, until its refillBy

	// The next three times are monotonic.
	settledAt time.Duration // a call until then may be from before the term
	drainedAt time.Duration // gocron has asked for all ticks from before the term by then
	chainBy   time.Duration // a call before then was probably due at chainDue
	chainDue  clock.Reading

	audit
}

// A Call is one question of gocron.
type Call struct {
	name       string
	job        *job
	asked, due clock.Reading    // when gocron asked, and when the tick was probably due
	earlier    [2]time.Duration // job.dues before this call
	age        Age
	term       string        // set if the replica was the established leader when gocron asked
	setBack    time.Duration // see SetBack
	vague      bool          // no standby can tell when the leader's tick was due

	refusal   error
	refusedAt time.Duration
}

// SetBack returns by how much the call's tick can be due after the time at which gocron asked. A
// timer ignores that the wall clock is set back, and so fires early by that clock.
func (c *Call) SetBack() time.Duration { return c.setBack }

// Backdate records that a standby's call may stand for any tick since the given time.
func (c *Call) Backdate(since time.Duration) { c.age.Own, c.vague = min(c.age.Own, since), true }

// NewTracker returns a Tracker for an election on the given number of nodes.
func NewTracker(nodes int, guard, limit time.Duration, now clock.Reading) *Tracker {
	empty := queue{refillBy: never}
	return &Tracker{guard: guard, limit: limit, created: now, now: now, marks: marks{nodes: nodes},
		shared: empty, orphan: empty, jobs: make(map[any]*job),
		settledAt: never, drainedAt: never, chainBy: never,
		audit: audit{open: make(map[*Call]struct{}), nextPass: never}}
}

// Heartbeat returns how often Observe must be called. A gap of twice that counts as a freeze.
func (t *Tracker) Heartbeat() time.Duration { return max(t.guard/5, askDelay) }

// Observe sets the time, and the owner token and validity of this replica's lease, if it has one.
func (t *Tracker) Observe(now clock.Reading, term string, validity time.Duration) {
	last, began := t.now, term != "" && term != t.term
	t.now, t.term = now, term
	if began {
		t.ranEarlier = t.ran
	}
	if began && t.shared.calls > 0 {
		t.unsettle()
	}
	if now.Since(last) > 2*t.Heartbeat() {
		t.thaw(last)
	}
	if now.Wall < last.Wall { // limitTo takes the marks back, so the calls must follow
		for c := range t.open {
			c.age.Shared = min(c.age.Shared, now.Wall)
		}
	}
	// A restarted node's data begins a moment after this client has found its lease gone there.
	allowance := t.guard / 2
	if t.leads() {
		t.marks.heldUntil = now.Wall + validity
	}
	t.marks.heldUntil = min(t.marks.heldUntil, now.Wall+allowance)
	t.marks.limitTo(now.Wall)
}

// Release records that the replica is about to give up its lease.
func (t *Tracker) Release() { t.marks.heldUntil = min(t.marks.heldUntil, t.now.Wall) }

// leads reports whether this replica may start runs.
func (t *Tracker) leads() bool { return t.term != "" && t.term == t.proven && t.term != t.passed }

// established reports whether a call that begins now belongs to the current term.
func (t *Tracker) established() bool { return t.term != "" && t.now.Mono > t.settledAt }

// refillBy returns the monotonic time by which gocron asks for a tick that can start now.
func (t *Tracker) refillBy() time.Duration { return t.now.Mono + t.guard/2 }

// unsettle records that the next calls may be for ticks from before the term.
func (t *Tracker) unsettle() { t.settledAt, t.drainedAt = t.refillBy(), t.now.Mono+4*t.guard }

// thaw records that the process has been frozen since the given time, and gocron's timers with it.
func (t *Tracker) thaw(since clock.Reading) {
	frozeAt := t.now.Add(-t.now.Since(since)).Mono
	t.shared.add(clock.Reading{Mono: frozeAt, Wall: since.Wall})
	t.shared.refillBy = t.refillBy()
	for _, j := range t.jobs {
		if frozeAt < j.refillBy {
			j.refillBy = t.refillBy()
		}
	}
	if !t.leads() || frozeAt < t.settledAt {
		t.unsettle()
	}
	t.chainDue, t.chainBy = since, t.refillBy()
}

// Begin records that gocron has asked for a job, and reports whether the job's key is new. name is
// for the log. End each call with Started or Refused.
func (t *Tracker) Begin(key any, name string, asked clock.Reading) (c *Call, isNew bool) {
	j := t.jobs[key]
	if isNew = j == nil; isNew {
		j = t.newJob()
		t.jobs[key] = j
	}
	c = &Call{name: name, job: j, asked: asked, due: asked, earlier: j.dues, age: t.enqueue(j, asked)}
	if t.established() {
		c.term = t.term
	}
	if t.now.Mono < t.chainBy {
		c.due = t.chainDue
	}
	t.checkFirstWait(j, asked.Since(j.asked))
	c.setBack = j.setBack(asked)
	j.before, j.asked, j.dues = j.asked, asked, [2]time.Duration{c.due.Wall, j.dues[0]}
	j.onSecond = j.onSecond || c.due.Wall%time.Second < time.Second/4
	if t.term == "" && !isNew && c.due == asked && !j.onSecond && !j.matched {
		c.Backdate(c.earlier[0]) // the leader runs a DurationJob at another time in the interval
	}
	t.follow(c)
	return c, isNew
}

// newJob returns the state of a job before its first call. It may be a forgotten job with a new
// key. An established leader ignores that, or it would refuse the first tick of every new job.
func (t *Tracker) newJob() *job {
	j := &job{queue: t.orphan, asked: t.created, before: t.created,
		dues: [2]time.Duration{t.created.Wall, never}}
	if t.established() {
		j.refillBy = never
	}
	return j
}

// enqueue adds a call to both queues, and returns how old its tick can be.
func (t *Tracker) enqueue(j *job, asked clock.Reading) Age {
	for _, q := range []*queue{&t.shared, &j.queue} {
		q.add(asked)
		q.calls++
	}
	// Timers stop while a machine is suspended, so the job's timer is late by that long.
	interval := asked.Since(j.asked)
	suspended := interval - (asked.Mono - j.asked.Mono)
	if suspended > askDelay {
		j.earliest = min(j.earliest, t.shared.earliest-suspended)
	}
	// A crontab's timer fires on a whole second, and that of most DurationJobs after whole seconds.
	byTimer := asked.Wall%time.Second < askDelay ||
		!j.onSecond && (interval-interval.Round(time.Second)).Abs() < askDelay
	delayed := !byTimer && interval < maxRun && (t.ranEarlier || suspended > askDelay)
	return Age{Shared: t.shared.earliest, Own: j.earliest, Delayed: delayed}
}

// Forget drops a job whose key is no longer in use. gocron's Update gives a job a new key and keeps
// its queue, so new jobs inherit a queue that may not be empty.
func (t *Tracker) Forget(key any) {
	if j := t.jobs[key]; j.occupied {
		t.orphan.add(clock.Reading{Mono: t.now.Mono, Wall: j.earliest})
		t.orphan.refillBy = t.now.Mono + maxRun
	}
	delete(t.jobs, key)
}

// Check returns the current verdict on a call, and the role from which it follows.
func (t *Tracker) Check(c *Call) (Verdict, Role) {
	role := Standby
	switch established := c.term != "" && c.term == t.term; {
	case established && !t.leads():
		return Wait, Established
	case established:
		role = Established
	case t.leads():
		role = Successor
	}
	return Decide(role, c.age, t.marks.Others, t.guard), role
}

// Remaining returns how much longer a call may wait.
func (t *Tracker) Remaining(c *Call) time.Duration { return t.limit - t.now.Since(c.due) }

// Started ends a call whose answer is yes.
func (t *Tracker) Started(c *Call) {
	t.ran = true
	t.shared.start(c.asked.Wall)
	c.job.start(c.asked.Wall)
	t.reportStart(c)
}

// Refused ends a call whose answer is the given error. canceled says that its context has ended.
func (t *Tracker) Refused(c *Call, refusal error, canceled bool) {
	switch {
	case !t.leads() || t.now.Mono > t.settledAt:
		t.unsettle()
	case t.now.Mono <= t.drainedAt || t.now.Since(c.asked) >= askDelay:
		t.settledAt = t.refillBy()
	default: // calls that never pause must not keep a leader refusing for ever
	}
	c.refusal, c.refusedAt = refusal, t.now.Wall
	if !c.vague || t.now.Since(c.due) > t.Heartbeat() { // otherwise it has hardly held its slot
		t.chainDue, t.chainBy = c.due, t.now.Mono+askDelay
	}
	t.shared.refuse(t.settledAt)
	c.job.refuse(t.settledAt)
	t.shared.occupied = canceled // gocron's StopJobs keeps the queue for the next Start
}

// NeedsRead reports whether the marks should be read: once in each term, and while a standby waits.
// Pass term to Learn.
func (t *Tracker) NeedsRead() (term string, needed bool) {
	if t.term != "" {
		return t.term, t.term != t.proven
	}
	return "", t.hasRecentCalls()
}

// Learn takes the answers of the nodes to a read that began in the given term.
func (t *Tracker) Learn(seen []Node, term string) {
	if t.marks.learn(seen, term, t.now.Wall) {
		t.proven, t.drainedAt = term, t.now.Mono+4*t.guard
	}
	t.leader.observe(seen, t.marks.quorum(), t.now.Wall)
}
