package ticksim

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

// A period is a time span of a job.
type period struct{ from, through time.Time }

// A periodChecker checks that periods never overlap, and that each gap was given up by somebody and
// is in the log. It is a slog.Handler of all replicas.
type periodChecker struct {
	mu      sync.Mutex          // guards the fields below
	logged  map[string][]period // by job
	allowed map[string][]period // by job: where an act of the operator lets a gap end
	alarms  []string            // warnings of things that never happen in the simulation
}

func newPeriodChecker() *periodChecker {
	return &periodChecker{logged: map[string][]period{}, allowed: map[string][]period{}}
}

func (c *periodChecker) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelInfo }
func (c *periodChecker) WithAttrs([]slog.Attr) slog.Handler           { return c }
func (c *periodChecker) WithGroup(string) slog.Handler                { return c }

func (c *periodChecker) Handle(_ context.Context, r slog.Record) error {
	attrs := map[string]any{}
	for a := range r.Attrs {
		attrs[a.Key] = a.Value.Any()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	job := fmt.Sprint(attrs["job"])
	from, hasFrom := attrs["from"].(time.Time)
	if through, ok := attrs["through"].(time.Time); ok && hasFrom {
		c.logged[job] = append(c.logged[job], period{from, through})
	}
	if strings.Contains(r.Message, "Prefix") || strings.Contains(r.Message, "in the future") {
		c.alarms = append(c.alarms, fmt.Sprint("a false warning: ", r.Message, attrs))
	}
	return nil
}

// allow records an act after which a gap may end between two times.
func (c *periodChecker) allow(job string, from, through time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.allowed[job] = append(c.allowed[job], period{from, through})
}

// violations checks a job's commits, which must account for the whole of a period.
func (c *periodChecker) violations(job string, ticks []schedule.Tick, whole period) (all []string) {
	end := whole.from
	for i, tick := range ticks {
		if (i > 0 && tick.Previous.Before(end)) || !tick.At.After(tick.Previous) {
			all = append(all, fmt.Sprintf("%+v is empty, or overlaps the period until %v", tick, end))
		}
		all = append(all, c.checkGap(job, period{end, tick.Previous})...)
		end = tick.At
	}
	return append(all, c.checkLastGap(job, period{end, whole.through})...)
}

// checkLastGap is checkGap for a gap that can continue beyond the job's last tick.
func (c *periodChecker) checkLastGap(job string, gap period) []string {
	c.mu.Lock()
	logged := slices.Clone(c.logged[job])
	c.mu.Unlock()
	for _, p := range logged {
		if p.through.After(gap.through) && c.checkGap(job, period{gap.from, p.through}) == nil {
			return nil
		}
	}
	return c.checkGap(job, gap)
}

func (c *periodChecker) checkGap(job string, gap period) []string {
	if !gap.through.After(gap.from) {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	const slack = time.Millisecond // a new schedule cannot read the mark of a skipped tick
	contains := func(p period, t time.Time) bool {
		return p.from.Sub(t) <= slack && t.Sub(p.through) <= slack
	}
	if !slices.ContainsFunc(c.allowed[job], func(p period) bool { return contains(p, gap.through) }) {
		return []string{fmt.Sprintf("%s: nobody has given up %v to %v", job, gap.from, gap.through)}
	}
	slices.SortFunc(c.logged[job], func(a, b period) int { return a.from.Compare(b.from) })
	for _, p := range c.logged[job] {
		if contains(p, gap.from) {
			gap.from = p.through
		}
	}
	if gap.through.Sub(gap.from) > slack {
		return []string{fmt.Sprintf("%s: the log lacks the gap %v to %v", job, gap.from, gap.through)}
	}
	return nil
}

func (c *periodChecker) falseAlarms() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.alarms)
}
