package takeover

import (
	"math"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

const (
	// cronDelay is how late in a second a standby's call may be and still wait. Crontabs are due on
	// whole seconds. Most other calls have no counterpart on the leader, so no mark would end their
	// wait, which occupies a slot of gocron and can add a run. A OneTimeJob has a counterpart, but
	// its call looks like the first of a DurationJob.
	cronDelay = 250 * time.Millisecond
	// minStep is the smallest difference between the two clocks that counts as a step.
	minStep = 20 * time.Millisecond
	// maxRun is the longest run of its own that a leader suspects of having delayed a crontab.
	maxRun = time.Hour
	// backlogGap is the average time between calls below which they form a backlog.
	backlogGap = 10 * time.Millisecond
	// minBacklog is how many calls at once are no backlog yet. A job of every 200 ms that is due just
	// before 03:00:00 must not cost a crontab its takeover.
	minBacklog = 5
)

// A Call is one question of gocron.
type Call struct {
	Name string // of the job, for reports; only a locker learns it

	job        *job
	asked, due clock.Reading // when gocron asked, and from when the limit counts
	oldest     time.Duration // the tick was not due before
	likely     time.Duration // the same, by the weaker rules for a leader's call
	latest     time.Duration // the tick was not due after
	term       string        // the term in which the call needs no proof, if any
	mayWait    bool
	waited     bool // it has got the verdict Wait
	suspect    bool
}

// Mark returns the time that the nodes must store before the tick starts.
func (c *Call) Mark() time.Time { return time.Unix(0, int64(c.latest)) }

// Suspect reports whether the call looks like a crontab's, but may be for an old tick that only
// this replica has queued. Another replica can then tell better whether a tick is due.
func (c *Call) Suspect() bool { return c.suspect }

// ForbidWait keeps the call from taking over a tick. A leader still refuses it if another replica
// has run its tick.
func (c *Call) ForbidWait() {
	c.mayWait = false
	c.suspect = false
}

// A job is what the calls have shown about one of gocron's jobs.
type job struct {
	asked clock.Reading // the last call, at which gocron has set the job's timer
	run   delay         // by its last run, under gocron.WithSingletonMode
	early bool          // its timer has fired early in a second

	punctual bool           // a call has looked like a crontab's
	burst    *clock.Reading // the Tracker's, at the last call

	interval    time.Duration // between its last two calls without a late start, or 0
	lateStart   *Report       // the last one, until interval shows whether it has cost ticks
	waitedUntil time.Duration // when a mark has last ended a long wait; 0 after a run
	matched     bool          // a leader has started a job at the time of one of its calls
}

// A delay is something that can keep gocron from asking for the ticks that are due.
type delay struct {
	oldest time.Duration // no delayed tick was due before
	until  time.Duration // gocron has asked for them by then; counts from the Tracker's creation
}

// runSince returns the delay by a run. Its end is unknown, until a refusal shows a free slot. No
// replica has run the ticks that are queued behind it, and one that does will store a later mark.
func runSince(asked time.Duration) delay { return delay{asked + 1, math.MaxInt64} }

// Begin records that gocron has asked for a job, and reports whether the job's key is new. End each
// call with End.
func (t *Tracker) Begin(key any, asked clock.Reading) (c *Call, isNew bool) {
	restarted := t.canceled != nil && len(t.jobs) == 0
	if restarted {
		t.hold(t.now, t.canceled.oldest)
		t.doubtHeldCalls()
	}
	t.canceled = nil
	j := t.jobs[key]
	isNew = j == nil
	if isNew {
		j = &job{asked: t.created}
		t.jobs[key] = j
	}
	fired := timerTime(j.asked, asked)
	past := func(unit time.Duration) time.Duration { return min(asked.Wall%unit, fired%unit) }
	early := past(time.Second) < cronDelay
	// WithStartImmediately and an interval can be early by chance. Their wait could add a run, and if
	// Update ended it, gocron would skip the job's next tick. So a job needs a clearer sign once.
	punctual := past(time.Second) < timerJitter || past(time.Minute) < cronDelay
	t.endBurst(j)
	if punctual {
		t.beginBurst(asked)
	}
	earlyInBurst := early && t.burst != nil
	j.punctual = j.punctual || punctual || earlyInBurst
	c = &Call{job: j, asked: asked, due: asked, mayWait: early && j.punctual,
		oldest: min(asked.Wall, fired).Truncate(time.Second), latest: max(asked.Wall, fired)}
	c.oldest = t.behind(c.oldest, t.held)
	t.extendBacklog(c)
	c.oldest = t.behind(c.oldest, j.run)
	// An open run shows a queue only with more evidence. The other leader's ticks would have ended
	// t.run if gocron had had a free slot, and a crontab's timer would have fired early in a second.
	c.likely = asked.Wall
	if asked.Wall%time.Minute >= cronDelay { // a queue hardly ever moves on at a whole minute
		c.likely = t.behind(asked.Wall, t.run)
	}
	if early {
		c.likely = min(c.likely, asked.Wall-min(asked.Wall%time.Second, t.guard))
	} else if j.early && asked.Since(j.asked) < maxRun {
		c.likely = t.behind(c.likely, j.run)
	}
	if t.burst != nil {
		c.joinBurst(*t.burst)
	}
	c.suspect = early && (restarted || t.age() < t.run.until)
	if t.age() < t.held.until {
		c.due = t.heldSince
		c.mayWait = true
	} else if early {
		j.early = true
	}
	if t.age() >= t.doubtUntil {
		c.term = t.term
	}
	t.reportBegin(c)
	j.asked = asked
	j.burst = t.burst
	t.calls++
	return c, isNew
}

// beginBurst records a call that looks like a crontab's. A burst is the backlog that it begins, so
// its calls are for the crontabs of that second.
func (t *Tracker) beginBurst(asked clock.Reading) {
	if t.burst == nil && t.age() >= t.backlog.until {
		t.burst = &asked
	}
}

// endBurst ends the burst with its backlog, or when gocron asks for one of its jobs again.
//
// Suppose that 200 jobs are due each second, so that the backlog never ends. If their first burst
// lasted, each call would look as old as the process, and a new leader would refuse them all.
func (t *Tracker) endBurst(j *job) {
	if t.burst != nil && (t.backlog.until <= t.emptyBacklog() || j.burst == t.burst) {
		t.burst = nil
	}
}

// joinBurst gives a call the tick of the burst that has begun at the given time.
//
// Suppose that 1,000 crontabs are due at 03:00:00, and that a standby needs until 03:00:02 to ask
// for them. If the leader has crashed at 02:59:59, the last calls must wait like the first, or
// their ticks are lost. If the leader has run them all, and resigns at 03:00:01, its slow successor
// must refuse the rest. The price is that a program which starts 125 different jobs in each second
// looks like one burst. Its new leader refuses them all, until a job is due again.
func (c *Call) joinBurst(began clock.Reading) {
	second := began.Wall.Truncate(time.Second)
	c.oldest = min(c.oldest, second)
	c.likely = min(c.likely, second)
	c.due = began
	c.mayWait = true
}

// emptyBacklog returns the end of a backlog without calls.
func (t *Tracker) emptyBacklog() time.Duration { return t.age() - minBacklog*backlogGap }

// extendBacklog counts a call, and makes it as old as the backlog. While gocron asks more than a
// hundred times a second, it may still be working off the ticks of the first such call.
//
// Suppose that 1,000 crontabs are due at 03:00:00, and that the leader has run them by 03:00:00.1.
// A standby with little CPU time asks for the last ones at 03:00:01.1. Those calls would look like
// ticks of 03:00:01, and run again if the leader stopped within the limit.
//
// Each call adds backlogGap, so a backlog outlasts the pauses of a process under a CPU limit. A
// pause may be as long as the guard, or as gocron is already behind: with a twentieth of a core,
// 40 ms of other work keep it from asking between 03:00:04.3 and 03:00:05.1, and are no freeze.
//
// An open run does not show that gocron is behind. If the run of 02:59:00 counted, a leader's 2,000
// crontabs of 03:00:00 would be a burst until 03:00:20, and take up the wait of a tick of 03:00:19.
func (t *Tracker) extendBacklog(c *Call) {
	b, since := &t.backlog, c.oldest
	c.oldest = t.behind(c.oldest, t.backlog, t.run)
	if empty := t.emptyBacklog(); b.until <= empty {
		*b = delay{c.oldest, empty}
		t.behindSince = since
	}
	b.oldest = min(b.oldest, c.oldest)
	t.behindSince = min(t.behindSince, since)
	lag := min(t.now.Wall-t.behindSince, t.limit)
	longestPause := max(t.guard, 2*t.Heartbeat(), lag)
	b.until = min(b.until+backlogGap, t.age()+longestPause)
}

// behind returns the oldest tick that can be waiting behind any of the delays, or else tick.
func (t *Tracker) behind(tick time.Duration, delays ...delay) time.Duration {
	for _, d := range delays {
		if t.age() < d.until {
			tick = min(tick, d.oldest)
		}
	}
	return tick
}

// timerTime returns the time for which a timer was set. The timer has ignored any step of the wall
// clock since then, and has stopped while the machine was suspended.
func timerTime(set, fired clock.Reading) time.Duration {
	if byTimer := set.Wall + fired.Mono - set.Mono; (byTimer - fired.Wall).Abs() >= minStep {
		return byTimer
	}
	return fired.Wall
}

// hold records that gocron could not ask from since until now, for ticks as old as oldest.
func (t *Tracker) hold(since clock.Reading, oldest time.Duration) {
	if t.age() >= t.held.until || oldest < t.held.oldest {
		t.heldSince = since
		t.held.oldest = oldest
	}
	t.held.until = t.drainedBy()
}

// doubtHeldCalls makes even a leader prove the calls that the last hold has delayed. It is for a
// delay that WithTakeover itself has caused.
func (t *Tracker) doubtHeldCalls() { t.doubtUntil = t.held.until }

// drainedBy returns the age by which gocron has asked for all ticks that it can start now.
func (t *Tracker) drainedBy() time.Duration { return t.age() + t.guard/2 }

// End ends a call. err is its answer, and v the reason if the call has waited in vain.
func (t *Tracker) End(c *Call, v Verdict, err error) {
	t.calls--
	t.reportEnd(c, v, err)
	if err == nil {
		t.run = runSince(c.asked.Wall)
		c.job.run = runSince(c.asked.Wall)
		if t.leads() {
			t.marks.own = t.term
		}
		return
	}
	t.run.until = min(t.run.until, t.drainedBy())
	c.job.run.until = min(c.job.run.until, t.drainedBy())
	if c.waited {
		t.hold(c.due, c.oldest)
		if t.now.Since(c.asked) > t.guard/5 { // the guard covers a short wait, like a late timer
			t.doubtHeldCalls()
		}
	}
	switch {
	case v == Canceled && (t.canceled == nil || c.oldest < t.canceled.oldest):
		t.canceled = c
	case v == Lost && t.term == "" && c.due.Wall >= t.beginsAt:
		t.unproven = c
	}
}

// Forget drops a job whose key is no longer in use.
func (t *Tracker) Forget(key any) { delete(t.jobs, key) }
