package oracle

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

// adapted returns the program for plain gocron.
func (t *trial) adapted() program {
	p := t.program
	p.jobs = slices.Clone(p.jobs)
	for i, j := range p.jobs {
		p.jobs[i].keepsLimit = j.Runs > 0
	}
	for _, d := range t.allowed {
		if d.adaptScheduler != nil {
			d.adaptScheduler(t, &p)
		}
		for i, j := range p.jobs {
			if d.adaptJob != nil && !j.Local {
				d.adaptJob(t, &p.jobs[i])
			}
		}
	}
	return p
}

// A span is how often an event may occur.
type span struct{ least, most int }

func (t *trial) wrongEvents(until time.Duration) (violations []string) {
	all := maps.Clone(t.want.events)
	maps.Copy(all, t.got.events)
	inOrder := func(a, b event) int {
		return cmp.Or(cmp.Compare(a.window, b.window), cmp.Compare(b.text, a.text))
	}
	for _, e := range slices.SortedFunc(maps.Keys(all), inOrder) {
		if e.window+t.Window > until {
			break
		}
		if got, want := t.got.events[e], t.expected(e); got < want.least || got > want.most {
			violations = append(violations, fmt.Sprintf("%s at %v: %s: got %d times, want %d to %d",
				e.job, e.window, e.text, got, want.least, want.most))
		}
	}
	return violations
}

func (t *trial) expected(e event) span {
	j, count := t.job(e.job), t.want.events[e]
	if j.Local || e.class == ofCall || e.class == ofList {
		count *= t.replicas
	}
	want := span{count, count}
	for _, d := range t.allowed {
		if d.expect != nil && !j.Local {
			want = d.expect(t, j, e, want)
		}
	}
	return want
}

func (t *trial) wrongNotices(until time.Duration) (violations []string) {
	for _, n := range t.got.notices {
		j := t.job(n.job)
		explains := func(d difference) bool { return d.explains != nil && d.explains(t, j, n) }
		if n.at < until && !slices.ContainsFunc(t.allowed, explains) {
			violations = append(violations, n.String())
		}
	}
	return violations
}
