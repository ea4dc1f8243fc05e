package ticksim

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A registration is the period in which one process had one version of a job.
type registration struct {
	job         jobConfig
	description string // the scheduler's description of the schedule
	by          *process
	from, to    time.Time // to is zero until Remove or timelineOf sets it
	added       time.Time // when Add returned
	row         *row      // the version, if the job comes from the table
	obstacles   []fault   // further periods in which the process cannot act on the row
	faults      []fault   // of the process and the nodes, oldest first; set by timelineOf
}

func (t *registration) String() string {
	return fmt.Sprintf("%s from %s to %s: every %v, grace %v, overlap %d, attempts %d, catch-up %d,"+
		" history %d",
		t.by.name, t.from.UTC().Format(clockTime), t.to.UTC().Format(clockTime), t.job.every,
		t.job.grace, t.job.overlap, t.job.attempts, t.job.catchUp, t.job.history)
}

const clockTime = "15:04:05.000"

// added records that a process has added a job.
func (c *checker) added(t *registration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t.added = time.Now()
	c.registrations = append(c.registrations, t)
}

// removed records that a process has removed a job.
func (c *checker) removed(p *process, job string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.registrations {
		if t.by == p && t.job.name == job && t.to.IsZero() {
			t.to = time.Now()
		}
	}
}

// A timeline records which process had which version of one job, and when. It is built after the
// simulation has ended.
type timeline struct {
	*checker
	registrations []*registration
}

// timelineOf returns the timeline of a job. All processes must have ended.
func (c *checker) timelineOf(job string) timeline {
	l := timeline{checker: c}
	for _, t := range c.registrations {
		for _, s := range t.by.faults {
			if s.to.IsZero() && (t.to.IsZero() || s.from.Before(t.to)) {
				t.to = s.from
			}
		}
		if t.job.name == job && t.to.After(t.from) {
			t.faults = sortedFaults(c.nodeFaults, c.outages, t.by.faults, t.obstacles)
			l.registrations = append(l.registrations, t)
		}
	}
	return l
}

// storedWithin is how long a healthy replica may take to store its schedule on all nodes.
const storedWithin = time.Minute

// healthyFor finds the first period of length d, starting no earlier than after, in which the
// process had the job and neither the process nor a node was faulty. It returns the end of that
// period, or false if there is none. The periods in more count as faults too.
func (l timeline) healthyFor(
	t *registration, after time.Time, d time.Duration, more ...fault,
) (time.Time, bool) {
	faults := t.faults
	if len(more) > 0 {
		faults = sortedFaults(faults, more)
	}
	from := latest(after, t.from)
	for _, s := range faults {
		if !s.to.IsZero() && s.from.Before(from.Add(d)) {
			from = latest(from, s.to.Add(reconnectTime))
		}
	}
	return from.Add(d), from.Add(d).Before(t.to)
}

// sortedFaults returns the faults of all lists, oldest first.
func sortedFaults(lists ...[]fault) []fault {
	faults := slices.Concat(lists...)
	slices.SortFunc(faults, func(a, b fault) int { return a.from.Compare(b.from) })
	return faults
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// hadTimeToStore reports whether the process had enough time to store its schedule between from and
// to.
func (l timeline) hadTimeToStore(t *registration, from, to time.Time) bool {
	if !from.Before(t.to) || !t.from.Before(to) {
		return false
	}
	end, ok := l.healthyFor(t, from, storedWithin)
	return ok && !end.After(to)
}

// wasCurrent reports whether a replica had a schedule at a time. If no replica had the job then,
// the last schedule counts as current. The ticks of a current schedule must be run or reported.
func (l timeline) wasCurrent(every time.Duration, at time.Time) bool {
	var until, othersUntil time.Time
	for _, t := range l.registrations {
		if t.from.Before(at) && t.job.every == every {
			until = latest(until, t.to)
		} else if t.from.Before(at) {
			othersUntil = latest(othersUntil, t.to)
		}
	}
	return until.After(at) || until.After(othersUntil)
}

// wasScheduled reports whether a tick of a schedule may be run or reported. That is still allowed
// after the schedule stops being current, until a replica has had time to store another schedule.
func (l timeline) wasScheduled(every time.Duration, at time.Time) bool {
	var until time.Time
	for _, t := range l.registrations {
		if t.job.every == every && t.from.Before(at.Add(time.Second)) {
			until = latest(until, t.to)
		}
	}
	return !until.IsZero() && !slices.ContainsFunc(l.registrations, func(t *registration) bool {
		return t.job.every != every && l.hadTimeToStore(t, until, at)
	})
}

// wasStored reports whether the nodes must have stored a schedule during the whole period from..to.
// That requires a replica to have stored it after the last replica with another schedule was gone,
// and after the last restart of a majority.
func (l timeline) wasStored(every time.Duration, from, to time.Time) bool {
	since := l.lastMajorityRestart(to)
	for _, t := range l.registrations {
		if t.job.every != every && t.from.Before(to) {
			since = latest(since, t.to, time.Unix(0, t.by.frozenUntil.Load()))
		}
	}
	return slices.ContainsFunc(l.registrations, func(t *registration) bool {
		return t.job.every == every && l.hadTimeToStore(t, since, from)
	})
}

// lastMajorityRestart finds the latest node fault from which, until to, a majority of the nodes
// restarted. It returns the end of that fault, or zero if there is none.
func (l timeline) lastMajorityRestart(to time.Time) time.Time {
	for _, s := range slices.Backward(l.nodeFaults) {
		if s.from.Before(to) && l.majorityRestarted(s.from, to) {
			return s.to
		}
	}
	return time.Time{}
}

// around describes the registrations and faults near a tick, for a failure message.
func (l timeline) around(at time.Time) string {
	from, to := at.Add(-10*time.Minute), at.Add(15*time.Minute)
	var b strings.Builder
	list := func(spans []fault) {
		for _, s := range spans {
			if during([]fault{s}, from, to) {
				fmt.Fprintf(&b, " [%s %s-%s, restarts %b]", s.what, s.from.UTC().Format(clockTime),
					s.to.UTC().Format(clockTime), s.restarts)
			}
		}
	}
	for _, t := range l.registrations {
		if t.from.Before(to) && t.to.After(from) {
			fmt.Fprintf(&b, "\n\t%v", t)
			list(t.by.faults)
		}
	}
	b.WriteString("\n\tnodes and outages:")
	list(slices.Concat(l.nodeFaults, l.outages))
	return b.String()
}
