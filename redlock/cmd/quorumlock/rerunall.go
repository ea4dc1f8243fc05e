package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/bulk"
	"github.com/quorumlock/quorumlock/internal/ticktime"
	"github.com/quorumlock/quorumlock/quorum"
)

// A rerunLine is a tick in `rerun-all -yes -json`.
type rerunLine struct {
	Job     string       `json:"job"`
	Time    string       `json:"time"`
	Outcome bulk.Outcome `json:"outcome"`
	Error   string       `json:"error,omitempty"`
}

// rerunAll lists the selected ticks of all jobs, or with -yes reruns them.
func (a *action) rerunAll(ctx context.Context) error {
	ticks, err := a.selectTicks(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("nothing was changed: %w", err)
	case len(ticks) == 0:
		a.out.text("No %v tick is recorded from %s to %s.\n", a.filter.Status,
			ticktime.UTC(a.filter.From), ticktime.UTC(a.filter.To))
		return nil
	case a.yes:
		return a.rerunTicks(ctx, ticks)
	}
	a.out.table("JOB", "TICK", "STATUS")
	for _, t := range ticks {
		a.out.row(tickLineOf(t.Job, t.TickStatus), shortName(t.Job), ticktime.UTC(t.At),
			describeTick(t.TickStatus))
	}
	a.out.flush()
	a.out.text("\nTicks: %d. This was a dry run. To rerun them, %d jobs at a time, add -yes.\n"+
		"A paused job is not run.\n", len(ticks), a.filter.parallel)
	return nil
}

// selectTicks returns the ticks that the filter selects, by job.
func (a *action) selectTicks(ctx context.Context) ([]bulk.Tick, error) {
	access := bridge.Open(a.client)
	seen, errs, err := access.Engine.Jobs().JobNames(ctx)
	if err := access.ReadError("read jobs", "", errs, err); err != nil {
		return nil, err
	}
	if len(seen) == 0 {
		return nil, a.noJobError(ctx, a.client, "")
	}
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(seen)),
		func(name string) bool { return !a.filter.hasName(name) })
	ticks, failures := make([][]bulk.Tick, len(names)), make([]error, len(names))
	access.Engine.Jobs().ReadStatuses(ctx, names, func(i int, read quorum.HistoryRead) {
		failures[i] = access.ReadError("read history", names[i], read.Errs, read.Err)
		for _, t := range slices.Backward(read.History.Ticks) {
			if a.filter.Has(t) {
				ticks[i] = append(ticks[i], bulk.Tick{Job: names[i], TickStatus: t})
			}
		}
	})
	return slices.Concat(ticks...), cmp.Or(failures...)
}

// rerunTicks prints each outcome as it arrives. Its error lists the ticks that did not succeed.
func (a *action) rerunTicks(ctx context.Context, ticks []bulk.Tick) error {
	a.out.text("Ticks to rerun: %d, %d jobs at a time.\n", len(ticks), a.filter.parallel)
	var failures []string
	bulk.Rerun(ctx, a.client, ticks, a.filter.parallel, func(t bulk.Tick, o bulk.Outcome, err error) {
		line := rerunLine{Job: t.Job, Time: jsonTime(t.At), Outcome: o}
		text := fmt.Sprintf("%s at %s: %s", printable(t.Job), ticktime.UTC(t.At), o)
		if err != nil {
			line.Error = err.Error()
		}
		a.out.object(line)
		a.out.text("%s\n", text)
		if o != bulk.Done && o != bulk.Taken {
			failures = append(failures, text+": "+printable(line.Error))
		}
	})
	if len(failures) > 0 {
		return fmt.Errorf("%d of %d reruns did not succeed:\n  %s", len(failures), len(ticks),
			strings.Join(failures, "\n  "))
	}
	return nil
}
