package schedule

import (
	"cmp"
	"slices"
	"time"
)

// A past is the instants of a job's schedule after a moment, and the next few that are still to come. So
// it can be used for several looks.
type past struct {
	plan  plan
	after time.Time
	all   []time.Time // the oldest first
	ends  bool        // the schedule has no more instants
	full  bool        // there were too many to begin at after
}

const (
	// pastStep is how far back the first look goes. Each further one goes pastGrowth times as far, so
	// that a job with an instant every second does not count those of a whole week. Of such a job not
	// all are listed, but at least those of pastStep.
	pastStep   = 10 * time.Minute
	pastGrowth = 8
	// pastAhead is how many instants to come are listed.
	pastAhead = 32
)

// listPast lists the instants up to now.
func listPast(jobs []*past, location *time.Location, now time.Time) {
	jobs = slices.Clone(jobs)
	for back := time.Duration(pastStep); len(jobs) > 0; back *= pastGrowth {
		from := now.Add(-back)
		plans := make([]plan, len(jobs))
		for i, p := range jobs {
			plans[i] = p.plan
		}
		foresee(plans, location, from, func(i int, next lister) { jobs[i].read(next, from, now) })
		jobs = slices.DeleteFunc(jobs, func(p *past) bool { return p.full || !from.After(p.after) })
	}
}

// read takes the instants after from out of a list of next instants.
func (p *past) read(list lister, from, now time.Time) {
	f, err := findInstant(list, now)
	if p.full = err != nil || f.next.IsZero() && len(f.all) >= mostInstants; p.full {
		return
	}
	if p.ends = f.next.IsZero(); !p.ends {
		listed, _ := list(slices.Index(f.all, f.next) + pastAhead)
		f = lookAt(listed, now)
	}
	if p.after.After(from) {
		from = p.after
	}
	p.all = nil
	for _, at := range f.all {
		if at.After(from) && p.plan.has(at) {
			p.all = append(p.all, at.UTC())
		}
	}
}

// since returns the instants after a moment.
func (p *past) since(after time.Time) []time.Time {
	i, _ := slices.BinarySearchFunc(p.all, after.Add(1), time.Time.Compare)
	return p.all[i:]
}

// covers reports whether the list has all instants after a moment until now, and the next two.
func (p *past) covers(after, now time.Time) bool {
	return p != nil && !after.Before(p.after) && (p.ends || len(p.all) > 1 && p.all[len(p.all)-2].After(now))
}

// has reports whether WithStartAt and WithStopAt leave an instant in the schedule.
func (p plan) has(at time.Time) bool {
	o := p.asked
	return !at.Before(o.startAt) && (o.stopAt.IsZero() || at.Before(o.stopAt))
}

// defaultGrace returns the longest Grace that the next ticks have without WithGrace.
func (p plan) defaultGrace(location *time.Location, now time.Time) (grace time.Duration) {
	foresee([]plan{p}, location, now, func(_ int, list lister) {
		next, _ := list(pastAhead)
		for i := 1; i < len(next); i++ {
			grace = max(grace, newDue(next[i-1], next[i], 0).grace)
		}
	})
	return cmp.Or(grace, mostGrace)
}
