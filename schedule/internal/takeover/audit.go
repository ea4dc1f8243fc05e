package takeover

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// passInterval keeps the lease from circling if no replica can run a tick.
const passInterval = 10 * time.Second

// The reasons in a Report, besides the refusals of calls.
var (
	errIdle = errors.New("the leader has started no job; unless a long run explains that, check" +
		" that the leader's scheduler is started, and has the same jobs")
	errChanged = errors.New("the leader changed or could not be reached")
	errQueued  = errors.New("the leader has changed, and gocron drops the runs that were still" +
		" queued on the previous one")
	errWaited = errors.New("it waited for a leader, and gocron may have dropped other ticks meanwhile")
)

// A Report is a warning about the ticks of a period.
type Report struct {
	Job          string
	Since, Until time.Duration
	Started      bool // the first tick has started late; otherwise it may not have run
	Reason       error
}

// An audit holds what a Tracker needs to warn of ticks, and to pass the lease on. The safety of a
// verdict does not depend on it.
type audit struct {
	open     map[*Call]struct{} // calls whose tick no replica is known to have run
	leader   leader
	queued   *Report       // the last tick that was queued here, and so on the leader too
	reports  []Report      // for the next Audit
	beginsAt time.Duration // see AwaitNewNodes
	passed   string        // the term that is being passed on
	nextPass time.Duration // monotonic
}

// A leader is the holder of the lease, as the reads have shown it.
type leader struct {
	token       string
	since       time.Duration // 0 if the first read has found it
	read, known bool          // known means that the last read has found a holder
}

// observe takes the answers to a read.
func (l *leader) observe(seen []Node, quorum int, now time.Duration) {
	votes := make(map[string]int)
	l.known = false
	for _, n := range seen {
		if votes[n.Holder]++; n.Holder != "" && votes[n.Holder] == quorum {
			if l.read && n.Holder != l.token {
				l.since = now
			}
			l.token, l.known = n.Holder, true
		}
	}
	l.read = true
}

// AwaitNewNodes records that the nodes were new when the Elector started, and have elected a leader
// by the given time. A wait until then is expected.
func (t *Tracker) AwaitNewNodes(until time.Duration) { t.beginsAt = until }

// follow opens a call.
func (t *Tracker) follow(c *Call) {
	// New nodes prove nothing about a crontab's tick in their first moment, and the client has logged
	// when jobs begin. A run of gocron.WithStartImmediately never recurs, and so gets its warning.
	age := c.asked.Since(t.created)
	if t.beginsAt != 0 && age > askDelay && age < 2*t.guard && c.job.onSecond {
		return
	}
	t.open[c] = struct{}{}
}

// hasRecentCalls reports whether a replica could still start the tick of an open call.
func (t *Tracker) hasRecentCalls() bool {
	for c := range t.open {
		if c.refusal == nil || t.Remaining(c) > 0 {
			return true
		}
	}
	return t.shared.calls > 0
}

// Busy reports whether another Audit is needed even if nothing else happens.
func (t *Tracker) Busy() bool { return t.hasRecentCalls() || t.term != "" && t.term != t.proven }

// reportStart closes a call that has got a yes, and reports it if it is late.
func (t *Tracker) reportStart(c *Call) {
	delete(t.open, c)
	late := Report{Job: c.name, Since: c.due.Wall, Until: t.now.Wall, Started: true, Reason: errWaited}
	switch {
	case t.now.Since(c.due) <= t.guard, !c.matters():
	case t.now.Wall <= t.beginsAt:
		c.job.firstWait = &late
	default:
		t.reports = append(t.reports, late)
	}
}

// checkFirstWait reports a job's wait for new nodes if the job is due so often that it lost ticks.
func (t *Tracker) checkFirstWait(j *job, interval time.Duration) {
	switch w := j.firstWait; {
	case w == nil:
	case t.now.Wall-w.Until > 2*(w.Until-w.Since):
		j.firstWait = nil
	case interval < w.Until-w.Since:
		t.reports, j.firstWait = append(t.reports, *w), nil
	}
}

// matters reports whether the call may be for a tick that the leader had to run.
func (c *Call) matters() bool { return c.job.hasCommonTicks() || c.due != c.asked || c.term != "" }

// Audit closes the calls whose outcome is known, and returns what to log. final closes all calls.
func (t *Tracker) Audit(final bool) []Report {
	reports := t.reports
	for c := range t.open {
		closed, reason := t.judge(c, final)
		if closed {
			delete(t.open, c)
		}
		if reason != nil { // gocron drops a job's further ticks while a call waits
			reports = append(reports, Report{Job: c.name, Since: c.due.Wall,
				Until: cmp.Or(c.refusedAt, t.now.Wall), Reason: reason})
		}
	}
	if t.leads() && t.queued != nil {
		reports, t.queued = append(reports, *t.queued), nil
	}
	t.reports = nil
	slices.SortFunc(reports, func(a, b Report) int { return cmp.Compare(a.Since, b.Since) })
	return reports
}

// judge reports whether a call can be closed, and returns the reason if it needs a warning.
func (t *Tracker) judge(c *Call, final bool) (closed bool, reason error) {
	j, marked := c.job, t.marks.Marked >= c.due.Wall-t.guard
	expired := c.refusal != nil && t.Remaining(c) <= 0
	sameLeader := t.term == "" && c.term == "" && t.leader.known && t.leader.since <= c.due.Wall
	switch {
	case marked && t.marks.Marked <= c.asked.Wall+t.guard && !t.leads():
		if c.due == c.asked {
			j.matched = true
		} else {
			t.queued = &Report{Job: c.name, Since: c.due.Wall, Until: t.now.Wall, Reason: errQueued}
		}
	case marked && sameLeader: // the leader works, and reports its own failures
		j.unmatched = true
	case !marked && !expired && !final:
		return false, nil
	case !marked && !expired && c.term == "": // the Elector closes during a standby's wait
		// A daily job may have had no tick to match, but a DurationJob is rarely due on the minute.
		onMinute := c.due.Wall%time.Minute < time.Second/4
		switch {
		case t.now.Since(c.due) <= t.guard:
		case !sameLeader && j.hasCommonTicks():
			reason = errChanged
		case j.onSecond && (j.matched || onMinute) && !j.unmatched:
			reason = errIdle
		}
	case !sameLeader:
		if c.matters() || t.leaderIsIdle(c) {
			reason = cmp.Or(c.refusal, errChanged)
		}
	case t.leaderIsIdle(c):
		reason = errIdle
	default: // a later read shows whether the leader was shutting down
		return !j.hasCommonTicks(), nil
	}
	return true, reason
}

// leaderIsIdle reports whether no leader has run anything since the job's previous tick. A leader
// runs a DurationJob at other times and perhaps at longer intervals, so that job gets two intervals.
// A call soon after the start may be a run of gocron.WithStartImmediately, which has no interval.
func (t *Tracker) leaderIsIdle(c *Call) bool {
	since := c.earlier[1]
	if c.job.hasCommonTicks() {
		since = c.earlier[0]
	}
	return t.marks.Marked <= since+t.guard && c.due.Since(t.created) > t.limit
}

// Pass reports whether this new leader should resign, because it must refuse a tick that another
// replica may be able to run. It then starts nothing in this term. Call it after Audit, and only if
// the term has started no run.
func (t *Tracker) Pass() bool {
	if !t.leads() || t.now.Mono < t.nextPass {
		return false
	}
	var refused, runnable, lost bool
	for c := range t.open {
		if verdict, _ := t.Check(c); verdict == Run && c.refusal == nil {
			runnable = true
			continue
		}
		if c.vague {
			continue
		}
		// After a loss of data, only the previous leader knows what has run.
		refused, lost = true, lost || c.asked.Wall <= t.marks.Lost+t.guard
	}
	if lost || refused && !runnable {
		t.passed, t.nextPass = t.term, t.now.Mono+passInterval
	}
	return t.passed == t.term
}
