package ticksim

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A tenure is the time in which one process had one version of a job.
type tenure struct {
	job      jobPlan
	words    string // its schedule, as the scheduler describes it
	by       *process
	from, to time.Time // to is zero until Remove, or until timelines is called
}

func (t *tenure) String() string {
	return fmt.Sprintf("%s from %s to %s: every %v, grace %v, overlap %d, attempts %d, catch-up %d,"+
		" history %d",
		t.by.name, t.from.UTC().Format(clockTime), t.to.UTC().Format(clockTime), t.job.every,
		t.job.grace, t.job.overlap, t.job.attempts, t.job.catchUp, t.job.history)
}

const clockTime = "15:04:05.000"

// added records that a process has added a job.
func (a *account) added(t *tenure) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.tenures = append(a.tenures, t)
}

// removed records that a process has removed a job.
func (a *account) removed(p *process, job string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, t := range a.tenures {
		if t.by == p && t.job.name == job && t.to.IsZero() {
			t.to = time.Now()
		}
	}
}

// A timeline says which process had which version of one job when. It is for the end of the night.
type timeline struct {
	*account
	tenures []*tenure
}

// timelineOf returns the timeline of a job. All processes must have ended.
func (a *account) timelineOf(job string) timeline {
	l := timeline{account: a}
	for _, t := range a.tenures {
		for _, s := range t.by.ails {
			if s.to.IsZero() && (t.to.IsZero() || s.from.Before(t.to)) {
				t.to = s.from
			}
		}
		if t.job.name == job && t.to.After(t.from) {
			l.tenures = append(l.tenures, t)
		}
	}
	return l
}

// storedWithin is how long a healthy replica may take to store its schedule on all nodes.
const storedWithin = time.Minute

// healthyFor returns the end of the first period of length d after a time in which the process had
// the job and neither the process nor a node had a fault; false if there is none.
func (l timeline) healthyFor(t *tenure, after time.Time, d time.Duration) (time.Time, bool) {
	faults := slices.Concat(l.nodesBad, l.outages, t.by.ails)
	slices.SortFunc(faults, func(a, b span) int { return a.from.Compare(b.from) })
	from := latest(after, t.from)
	for _, s := range faults {
		if !s.to.IsZero() && s.from.Before(from.Add(d)) {
			from = latest(from, s.to.Add(reconnects))
		}
	}
	return from.Add(d), from.Add(d).Before(t.to)
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// stores reports whether the process had the time to store its schedule between two times.
func (l timeline) stores(t *tenure, from, to time.Time) bool {
	end, ok := l.healthyFor(t, from, storedWithin)
	return ok && t.job.history > 0 && !end.After(to)
}

// wasCurrent reports whether a replica had a schedule at a time or, if none had the job then, was the
// last to have had it. The ticks of such a schedule must be run or reported.
func (l timeline) wasCurrent(every time.Duration, at time.Time) bool {
	var until, othersUntil time.Time
	for _, t := range l.tenures {
		if t.from.Before(at) && t.job.every == every {
			until = latest(until, t.to)
		} else if t.from.Before(at) {
			othersUntil = latest(othersUntil, t.to)
		}
	}
	return until.After(at) || until.After(othersUntil)
}

// wasScheduled reports whether a tick of a schedule may be run or reported. That holds beyond
// wasCurrent until a replica with another schedule has had the time to store it.
func (l timeline) wasScheduled(every time.Duration, at time.Time) bool {
	var until time.Time
	for _, t := range l.tenures {
		if t.job.every == every && t.from.Before(at.Add(time.Second)) {
			until = latest(until, t.to)
		}
	}
	return !until.IsZero() && !slices.ContainsFunc(l.tenures, func(t *tenure) bool {
		return t.job.every != every && l.stores(t, until, at)
	})
}

// wasStored reports whether the nodes must have had a schedule from one time to another: a replica
// stored it after the last replica with another schedule had gone, and after most nodes restarted.
func (l timeline) wasStored(every time.Duration, from, to time.Time) bool {
	since := l.lastMajorityRestart(to)
	for _, t := range l.tenures {
		if t.job.every != every && t.from.Before(to) {
			since = latest(since, t.to, time.Unix(0, t.by.thaw.Load()))
		}
	}
	return slices.ContainsFunc(l.tenures, func(t *tenure) bool {
		return t.job.every == every && l.stores(t, since, from)
	})
}

// lastMajorityRestart returns the last time before to since which most nodes have restarted.
func (l timeline) lastMajorityRestart(to time.Time) time.Time {
	for _, s := range slices.Backward(l.nodesBad) {
		if s.from.Before(to) && l.mostRestarted(s.from, to) {
			return s.to
		}
	}
	return time.Time{}
}

// around describes the tenures and the faults near a tick, for the message of a failure.
func (l timeline) around(at time.Time) string {
	from, to := at.Add(-10*time.Minute), at.Add(15*time.Minute)
	var b strings.Builder
	list := func(spans []span) {
		for _, s := range spans {
			if during([]span{s}, from, to) {
				fmt.Fprintf(&b, " [%s %s-%s, restarts %b]", s.what, s.from.UTC().Format(clockTime),
					s.to.UTC().Format(clockTime), s.restarts)
			}
		}
	}
	for _, t := range l.tenures {
		if t.from.Before(to) && t.to.After(from) {
			fmt.Fprintf(&b, "\n\t%v", t)
			list(t.by.ails)
		}
	}
	b.WriteString("\n\tnodes and outages:")
	list(slices.Concat(l.nodesBad, l.outages))
	return b.String()
}
