package spec

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
)

// A PastTimes is the instants of a job's schedule after a moment, and the next few that are still to come. So
// it can be used for several looks.
type PastTimes struct {
	spec  Spec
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
	// Lookahead is how many instants to come are listed.
	Lookahead = 32
)

// PastTimes lists the scheduled times from after (exclusive) to now, and the next few.
func (s Spec) PastTimes(after, now time.Time) *PastTimes {
	p := &PastTimes{spec: s, after: after}
	for back := time.Duration(pastStep); ; back *= pastGrowth {
		from := now.Add(-back)
		if list, ok := s.lister(from); ok {
			p.read(list, from, now)
		}
		if p.full || !from.After(after) {
			return p
		}
	}
}

// All returns the listed times, oldest first.
func (p *PastTimes) All() []time.Time { return p.all }

// read takes the instants after from out of a list of next instants.
func (p *PastTimes) read(list gocronx.Lister, from, now time.Time) {
	f, err := gocronx.FindDue(list, now)
	if p.full = err != nil || f.Next.IsZero() && len(f.All) >= gocronx.MaxTimes; p.full {
		return
	}
	if p.ends = f.Next.IsZero(); !p.ends {
		listed, _ := list(slices.Index(f.All, f.Next) + Lookahead)
		f = gocronx.Split(listed, now)
	}
	if p.after.After(from) {
		from = p.after
	}
	p.all = nil
	for _, at := range f.All {
		if at.After(from) && p.spec.Includes(at) {
			p.all = append(p.all, at.UTC())
		}
	}
}

// Since returns the instants after a moment.
func (p *PastTimes) Since(after time.Time) []time.Time {
	i, _ := slices.BinarySearchFunc(p.all, after.Add(1), time.Time.Compare)
	return p.all[i:]
}

// Covers reports whether the list has all instants after a moment until now, and the next two.
func (p *PastTimes) Covers(after, now time.Time) bool {
	return p != nil && !after.Before(p.after) && (p.ends || len(p.all) > 1 && p.all[len(p.all)-2].After(now))
}
