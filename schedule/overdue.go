package schedule

import (
	"cmp"
	"log/slog"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/recovery"
)

// maxOverdueNames is how many rows the warning about overdue rows names.
const maxOverdueNames = 100

// warnOfOverdueRows names the rows with recent ticks from before the first use of a Source. Another
// scheduler may have run those ticks, or the nodes may have lost all their data.
func warnOfOverdueRows(log *slog.Logger, rows []*recovery.Job, firstUse time.Time) {
	type overdue struct {
		name string
		age  time.Duration // of its newest such tick
	}
	var ended, recurring []overdue
	for _, j := range rows {
		last := j.Spec.LastTime(firstUse.Add(-recovery.MaxRowAge), firstUse)
		switch row := (overdue{safetext.Text(j.Claimer.Job), firstUse.Sub(last)}); {
		case last.IsZero(), last.Before(j.Row.Since), j.Claimer.HasCheckpoint:
		case j.Spec.HasEnded(firstUse):
			ended = append(ended, row)
		case !j.Row.Since.IsZero(): // otherwise the row may not have existed then
			recurring = append(recurring, row)
		}
	}
	var names []string
	for _, group := range [][]overdue{ended, recurring} { // no later tick does an ended row's work
		slices.SortFunc(group, func(a, b overdue) int {
			return cmp.Or(cmp.Compare(a.age, b.age), cmp.Compare(a.name, b.name))
		})
		for _, row := range group[:min(len(group), maxOverdueNames-len(names))] {
			names = append(names, row.name)
		}
	}
	if len(names) > 0 {
		log.Warn("schedule: rows were due before the nodes first knew of a source, and those ticks"+
			" will not run; this is expected on first use, but if Redis has lost its data, check the"+
			" jobs and trigger those that did not run", "jobs", names,
			"count", len(ended)+len(recurring), "before", firstUse.UTC())
	}
}
