package bulk

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
)

// Parallel is how many reruns are in progress at once, by default.
const Parallel = 4

const (
	// holdTime is how long the nodes keep the ticks of a rerun after the last renewal. The hold is not
	// ended early, so that every replica shows the results, and failed reruns can be repeated.
	holdTime     = time.Hour
	holdInterval = 10 * time.Minute // between two renewals
	maxHolds     = 256              // in flight at once
)

// An Outcome is how the rerun of one tick went. The values appear in the command's JSON output.
type Outcome string

// The outcomes. All but the first come with an error.
const (
	Done       Outcome = "done"
	Taken      Outcome = "taken" // another run has had the tick since the operator saw it
	Failed     Outcome = "failed"
	NotStarted Outcome = "not_started"
	Unknown    Outcome = "unknown"
	Skipped    Outcome = "skipped" // a further tick, which was due during a rerun
)

// A Result is the outcome of a tick. If its rerun has ended, Tick describes that run.
type Result struct {
	Tick
	Outcome Outcome
	Reason  error
}

// NeedsAttention reports whether the tick's work may still be undone.
func (r Result) NeedsAttention() bool { return r.Outcome != Done && r.Outcome != Taken }

// Rerun reruns each tick at most once. It works on up to parallel jobs at once, and on the ticks of
// a job one by one, oldest first, between the job's scheduled runs. It calls report for each tick,
// one call at a time, and returns after the last. When ctx ends, it starts no further run, and runs
// in progress continue.
func Rerun(
	ctx context.Context, c *redlock.Client, ticks []Tick, parallel int,
	report func(Result),
) {
	ticks = slices.Clone(ticks)
	slices.SortStableFunc(ticks, func(a, b Tick) int { return a.At.Compare(b.At) })
	jobs, byJob := make(chan string, len(ticks)), make(map[string][]Tick)
	for _, t := range ticks {
		if byJob[t.Job] == nil {
			jobs <- t.Job
		}
		byJob[t.Job] = append(byJob[t.Job], t)
	}
	close(jobs)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	access := backend.Open(c)
	keepHeld(ctx, access, byJob)
	var reporting sync.Mutex
	reportOne := func(r Result) {
		reporting.Lock()
		defer reporting.Unlock()
		report(r)
	}
	var workers sync.WaitGroup
	for range min(parallel, len(byJob)) {
		workers.Go(func() {
			j := jobRerun{readAt: time.Now()}
			for job := range jobs {
				j = jobRerun{client: c, access: access, name: job, report: reportOne, readAt: j.readAt}
				for _, t := range byJob[job] {
					j.rerun(ctx, t)
				}
			}
		})
	}
	workers.Wait()
}

// keepHeld holds the ticks, and renews the hold in the background until ctx ends.
func keepHeld(ctx context.Context, access backend.Access, byJob map[string][]Tick) {
	hold(ctx, access, byJob)
	go func() {
		for clock.Sleep(ctx, holdInterval) {
			hold(ctx, access, byJob)
		}
	}()
}

// hold asks the nodes not to prune the ticks, which are oldest first. If that fails, a tick may end
// with operate.ErrPruned.
func hold(ctx context.Context, access backend.Access, byJob map[string][]Tick) {
	for jobs := range slices.Chunk(slices.Collect(maps.Values(byJob)), maxHolds) {
		var sent <-chan struct{}
		for _, ticks := range jobs {
			first, last := ticks[0], ticks[len(ticks)-1]
			sent = access.Store.HoldTicks(first.Job, first.At, last.At, holdTime)
		}
		select {
		case <-sent:
		case <-ctx.Done():
			return
		}
	}
}
