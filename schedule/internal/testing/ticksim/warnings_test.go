package ticksim

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// A warning is a log line which says that ticks of a row's former schedule may have been missed.
type warning struct {
	job             string
	at              time.Time
	first, last     time.Time
	ticks           int
	former, present *row // the version with that schedule, and the one that the process had
}

// A warningHandler passes the warnings of a process to the checker.
type warningHandler struct {
	slog.Handler
	process *process
}

// valuesOf returns the attributes of a log line by their keys.
func valuesOf(r slog.Record) map[string]slog.Value {
	values := make(map[string]slog.Value)
	for a := range r.Attrs {
		values[a.Key] = a.Value
	}
	return values
}

func (h warningHandler) Handle(ctx context.Context, r slog.Record) error {
	values := valuesOf(r)
	if former, ok := values["former_schedule"]; ok && !h.process.dead.Load() {
		h.process.onWarning(former.String(), warning{job: values["job"].String(), at: time.Now(),
			first: values["first"].Time(), last: values["last"].Time(),
			ticks: int(values["ticks"].Int64())})
	}
	return h.Handler.Handle(ctx, r)
}

// onWarning finds the versions of a warning's row, and records the warning.
func (p *process) onWarning(formerSchedule string, w warning) {
	p.table.mu.Lock()
	w.present = p.table.read[p][w.job]
	for _, r := range p.table.rows[w.job] {
		if r.state == "" && r.description() == formerSchedule {
			w.former = r
		}
	}
	p.table.mu.Unlock()
	p.checker.mu.Lock()
	defer p.checker.mu.Unlock()
	p.checker.warnings[w.job] = append(p.checker.warnings[w.job], w)
}

// description returns what the nodes store for a valid version.
func (r *row) description() string {
	zone := time.UTC
	if r.zoned {
		zone = kathmandu
	}
	bounds := spec.Bounds{StopAt: r.stop, Offset: r.offset}
	return orPanic(spec.New(r.when(), zone, time.Unix(0, 0), bounds)).Description()
}

// checkWarning checks that a warning's ticks are of a former schedule, and counts them by what
// really happened. A warning names only its first and last tick. Between those, it covers the ticks
// that had no commit, and that the present version lacks.
func (l timeline) checkWarning(w warning) {
	if w.former == nil || !w.former.hasPeriod(w.first.Add(-w.former.offset)) ||
		!w.former.hasPeriod(w.last.Add(-w.former.offset)) {
		l.Errorf("a warning has ticks that no version of its row had: %+v", w)
		return
	}
	l.counts.reason("warnings of removed ticks")
	left := w.ticks
	for at := w.first; !at.After(w.last) && left > 0; at = at.Add(max(w.former.interval, 1)) {
		id := tickID{w.job, at.UnixMilli()}
		tick := tickCheck{l, id, at, l.logOf(id)}
		committed := len(tick.h.commits) > 0 && tick.h.firstCommit.Before(w.at)
		if at.Equal(w.first) || at.Equal(w.last) ||
			(!committed && !w.present.hasPeriod(at.Add(-w.former.offset))) {
			tick.checkWarned(w)
			left--
		}
	}
	for range left {
		l.counts.reason("warned of a tick: not identified")
	}
}

// checkWarned checks and counts one tick of a warning.
func (c tickCheck) checkWarned(w warning) {
	ran := slices.ContainsFunc(c.h.runs, func(r *attempt) bool { return r.began.Before(w.at) })
	switch {
	case ran && !c.majorityRestarted(c.at, w.at):
		c.fail("ran, but a warning says that it has no recorded run")
	case c.h.warned:
		c.counts.reason("warned of a tick: again")
	case len(c.h.runs) > 0 || len(c.h.reports) > 0:
		c.counts.reason("warned of a tick: it ran or was reported")
	case c.wasEverDue():
		c.counts.reason("warned of a tick: it was due, and was missed")
	default:
		c.counts.reason("warned of a tick: it was never due")
	}
	c.h.warned = true
}
