package takeover

import (
	"slices"
	"time"
)

const (
	// startDelay is how long after a standby's call the leader may take to start a job.
	startDelay = 20 * time.Second
	// minuteJitter is how late a call may be and still count as on a whole minute.
	minuteJitter = 50 * time.Millisecond
	// idleMemory is how long an idle period that has ended keeps similar ones from being reported.
	idleMemory = 25 * time.Hour
)

// An IdleWatch lets a standby notice that the leader starts no job while jobs are due. It works
// with and without takeover, and no verdict depends on it. Its owner serializes all methods.
//
// A call of gocron is unmatched if the marks show, startDelay later, that the leader has started no
// job since. One such call proves nothing, because it may be a RunNow, or an interval that ends
// later on the leader. So a job is reported in two cases:
//
//   - Two calls in a row are unmatched, and the job has fixed times; see hasFixedTimes.
//     The leader may have started other jobs in between.
//   - The leader has started nothing for twice the longest time between two of the job's calls.
//
// For ticks at 09:00 and 09:01, the first case gives a warning by 09:01:30. A crontab with pauses,
// such as for the night, needs three ticks until the standby has seen one whole pause.
//
// The marks do not show why. A stopped scheduler looks like a singleton that skips ticks during a
// long run, and the latter recurs. So after an idle period from 09:00 to 09:03, the job's next one
// is reported only when it has lasted more than six minutes.
type IdleWatch struct {
	quorum         int
	guard, created time.Duration
	jobs           map[any]*watchedJob

	leader   string        // owner token of the lease, at the last read that showed one
	lastTick time.Duration // the newest mark at that read
	report   *IdleReport   // nil unless a job has been reported since either of them changed
}

// A watchedJob is what an IdleWatch knows about one of gocron's jobs.
type watchedJob struct {
	firstAsked time.Duration
	asked      time.Duration // its last call
	longestGap time.Duration // between two calls
	unchecked  time.Duration // the oldest call that awaits a read, or 0

	idle     idlePeriod    // the current one, or zero
	usual    time.Duration // the length of the longest reportable period that has ended
	usualEnd time.Duration // when the last such period ended
}

// An idlePeriod is a series of unmatched calls of one job.
type idlePeriod struct {
	first, last time.Duration
	lastTick    time.Duration // the newest mark when the last call was checked
	reportable  bool          // it meets one of the two cases
	reported    bool
}

// An IdleReport says that the leader has started no job at the times of a job's calls.
type IdleReport struct {
	Leader       string        // owner token
	Since, Until time.Duration // the first and the last call
}

// NewIdleWatch returns an IdleWatch for an election on the given number of nodes.
func NewIdleWatch(nodes int, guard, now time.Duration) *IdleWatch {
	return &IdleWatch{quorum: nodes/2 + 1, guard: guard, created: now,
		jobs: make(map[any]*watchedJob)}
}

// Ask records that gocron has asked for a job, and reports whether the job's key is new.
func (w *IdleWatch) Ask(key any, now time.Duration) (isNew bool) {
	j, known := w.jobs[key]
	if !known {
		j = &watchedJob{firstAsked: now, asked: now}
		w.jobs[key] = j
	}
	j.longestGap = max(j.longestGap, now-j.asked)
	j.asked = now
	if j.unchecked == 0 || now < j.unchecked { // the clock may have been set back
		j.unchecked = now
	}
	return !known
}

// Forget drops a job whose key is no longer in use.
func (w *IdleWatch) Forget(key any) { delete(w.jobs, key) }

// Discard drops the calls that await a read, because no other replica is known to be able to start
// them.
func (w *IdleWatch) Discard() {
	for _, j := range w.jobs {
		j.unchecked = 0
	}
}

// NeedsRead reports whether a call is old enough to be compared with the marks.
func (w *IdleWatch) NeedsRead(now time.Duration) bool {
	for _, j := range w.jobs {
		if j.needsRead(now) {
			return true
		}
	}
	return false
}

// LacksMark reports whether a call that is old enough has no mark in the answers to a read.
func (w *IdleWatch) LacksMark(seen []Node, now time.Duration) bool {
	for _, j := range w.jobs {
		matches := func(n Node) bool { return n.lastTick() >= j.unchecked-w.guard }
		if j.needsRead(now) && !slices.ContainsFunc(seen, matches) {
			return true
		}
	}
	return false
}

// Learn takes the answers to a standby's read that began at the given time. It returns a report, or
// nil. All jobs share one report for as long as the leader starts nothing.
func (w *IdleWatch) Learn(seen []Node, began time.Duration) (report *IdleReport) {
	leader := leaderOf(seen, w.quorum)
	if leader == "" {
		w.Discard()
		return nil
	}
	w.noteLeader(leader, seen)
	completeSince := w.completeSince(seen)
	for _, j := range w.jobs {
		w.check(j, began, completeSince)
		if !j.needsReport() {
			continue
		}
		j.idle.reported = true
		if w.report == nil && (report == nil || j.idle.first < report.Since) {
			report = &IdleReport{Leader: leader, Since: j.idle.first, Until: j.idle.last}
		}
	}
	if report != nil {
		w.report = report
	}
	return report
}

// Standing returns an idle period since which the leader has started no job, by the answers to a
// read, or nil. Unlike Learn, it includes periods that recur: a run that hangs looks like that if
// another job starts now and then. It changes nothing, so such reads have no effect on the reports.
func (w *IdleWatch) Standing(seen []Node) *IdleReport {
	isNewer := func(n Node) bool { return n.lastTick() > w.lastTick }
	if leaderOf(seen, w.quorum) != w.leader || slices.ContainsFunc(seen, isNewer) {
		return nil
	}
	oldest := w.report
	for _, j := range w.jobs {
		p := j.idle
		isStanding := p.reportable && p.last > w.lastTick
		if isStanding && (oldest == nil || p.first < oldest.Since) {
			oldest = &IdleReport{Leader: w.leader, Since: p.first, Until: p.last}
		}
	}
	return oldest
}

// noteLeader records the leader and the newest mark. A new leader ends all idle periods.
func (w *IdleWatch) noteLeader(leader string, seen []Node) {
	if leader != w.leader {
		w.leader = leader
		w.lastTick = 0
		w.report = nil
		for _, j := range w.jobs {
			j.idle = idlePeriod{}
			j.usual = 0
		}
	}
	for _, n := range seen {
		if n.lastTick() > w.lastTick {
			w.lastTick = n.lastTick()
			w.report = nil
		}
	}
}

// completeSince returns when a majority of the nodes is last known to have lost marks.
func (w *IdleWatch) completeSince(seen []Node) time.Duration {
	var times []time.Duration
	for _, n := range seen {
		times = append(times, n.Since+n.Ahead)
	}
	slices.Sort(times)
	return times[w.quorum-1]
}

// check compares a job's unchecked call with the newest mark.
func (w *IdleWatch) check(j *watchedJob, now, completeSince time.Duration) {
	call := j.unchecked
	switch {
	case call == 0:
		return
	case w.lastTick >= call-w.guard:
		j.endIdlePeriod(now)
	case now-call < startDelay:
		return
	case j.idle.first <= completeSince && !j.idle.reported, !w.continues(j, call):
		j.endIdlePeriod(now)
		j.idle = idlePeriod{first: call, last: call, lastTick: w.lastTick}
	default:
		isLong := now-j.idle.first > 2*j.longestGap
		j.idle.reportable = j.idle.reportable || isLong || w.hasFixedTimes(j, call)
		j.idle.last = call
		j.idle.lastTick = w.lastTick
	}
	j.unchecked = 0
}

// continues reports whether an unmatched call belongs to the job's idle period.
func (w *IdleWatch) continues(j *watchedJob, call time.Duration) bool {
	p := j.idle
	switch {
	case p.first == 0:
		return false
	case w.lastTick == p.lastTick:
		return true
	}
	// A mark at the time of the last call means that the leader was only late.
	return w.lastTick > p.last+w.guard && w.hasFixedTimes(j, call)
}

// hasFixedTimes reports whether the job's calls rule out an interval that counts from its start.
// call is the one after the job's idle period.
//
// Whole minutes alone do not: "@every" drops the fraction of a second, so one start in 60 leads to
// them. But no job starts before its Elector exists, so an interval cannot end sooner than its
// length after that, less the fraction. An earlier call could still be a run at the start, so it
// must be on a whole minute too, and not at the Elector's own start.
func (w *IdleWatch) hasFixedTimes(j *watchedJob, call time.Duration) bool {
	jitter := max(j.firstAsked%time.Minute, j.idle.last%time.Minute, call%time.Minute)
	interval := max(call-j.idle.last, j.longestGap).Round(time.Minute)
	firstWait := j.firstAsked - w.created
	return jitter < minuteJitter && firstWait >= time.Second && firstWait <= interval-time.Second
}

func (j *watchedJob) needsRead(now time.Duration) bool {
	return j.unchecked != 0 && now-j.unchecked >= startDelay
}

// needsReport reports whether the job's idle period has yet to be reported.
func (j *watchedJob) needsReport() bool {
	return j.idle.reportable && !j.idle.reported && j.idle.last-j.idle.first > 2*j.usual
}

// endIdlePeriod ends the job's idle period, if it has one, and remembers its length.
func (j *watchedJob) endIdlePeriod(now time.Duration) {
	if j.idle.reportable {
		j.usual = max(j.usual, j.idle.last-j.idle.first)
		j.usualEnd = now
	} else if now-j.usualEnd > idleMemory {
		j.usual = 0
	}
	j.idle = idlePeriod{}
}
