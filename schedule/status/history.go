package status

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/quorum"
)

// histories is the result of one read of several jobs. It is immutable.
type histories struct {
	jobs   map[string]*history
	at     time.Time // when a majority last answered for every job; zero: never
	failed bool      // in the latest read, no majority answered for some job
	ended  time.Time // of the latest read, by this machine's clock
}

// A history is what the nodes have stored about one job.
type history struct {
	ledger.JobHistory
	// recent is Ticks in the order that shows a job's health: without paused, waiting, queued,
	// dropped and untried ticks, and with each rerun at the time when it started.
	recent []ledger.TickStatus

	erased []ledger.TickStatus // those of Ticks that the nodes have lost; see failuresToKeep

	succeeded time.Time // when the last successful run ended, even if the nodes have dropped that tick
	overlaps  bool      // runs take no run lock, so a tick without a result is unfinished
	read      bool      // a majority has answered at least once
}

// readHistories reads the histories of the named jobs. old is the result of the previous read.
func (c *cache) readHistories(names []string, old histories) histories {
	fresh := histories{jobs: make(map[string]*history, len(names)), at: c.Now()}
	for _, name := range names {
		h := &history{}
		if before := old.jobs[name]; before != nil {
			*h = *before
		}
		fresh.jobs[name] = h
	}
	var failed atomic.Bool
	c.Engine.Jobs().ReadStatuses(context.Background(), names, func(i int, read quorum.HistoryRead) {
		answered := c.majorityAnswered(read.Errs, read.Err)
		c.updateHistory(names[i], fresh.jobs[names[i]], read.History, answered)
		if !answered {
			failed.Store(true)
		}
	})
	if fresh.ended = time.Now(); failed.Load() {
		fresh.at, fresh.failed = old.at, true
	}
	return fresh
}

// readHistory updates the history of one job.
func (c *cache) readHistory(ctx context.Context, name string, h *history) {
	latest, errs, err := c.Engine.Jobs().ReadStatus(ctx, name)
	c.updateHistory(name, h, latest, c.majorityAnswered(errs, err))
}

// updateHistory merges a newly read history into h. answered says that a majority answered.
func (c *cache) updateHistory(name string, h *history, latest ledger.JobHistory, answered bool) {
	if slices.ContainsFunc(latest.Ticks, hasNoResult) {
		config, here := c.Job(name)
		// The nodes list only jobs that have a history.
		h.overlaps = !here || config.Overlaps && config.History > 0
	}
	h.update(latest, answered)
}

// majorityAnswered reports whether a majority of the nodes answered a read.
func (c *cache) majorityAnswered(errs []quorum.NodeErr, err error) bool {
	return err == nil && c.Engine.Nodes()-len(errs) >= c.Engine.Quorum()
}

// update merges a newly read history. Without a majority, it only adds finished runs to the known
// ticks: a result on one node proves that the run ended, but a missing result proves nothing. An
// alert must not resolve just because nodes have failed.
func (h *history) update(latest ledger.JobHistory, majority bool) {
	if majority || !h.read {
		h.erased = h.failuresToKeep(latest)
		latest.Ticks = append(latest.Ticks, h.erased...)
		h.JobHistory, h.read = latest, majority
	} else {
		ends := slices.DeleteFunc(latest.Ticks, func(t ledger.TickStatus) bool { return !hasEnded(t) })
		all := append(ends, h.Ticks...)
		slices.SortStableFunc(all, func(a, b ledger.TickStatus) int {
			if a.At.Equal(b.At) && (a.Rerun || b.Rerun) {
				return cmp.Compare(b.Token, a.Token) // a node that missed the rerun has the old result
			}
			return b.At.Compare(a.At)
		})
		all = slices.CompactFunc(all, func(a, b ledger.TickStatus) bool { return a.At.Equal(b.At) })
		h.Ticks = all[:min(len(all), max(len(h.Ticks), ledger.MaxTicks))]
	}
	h.recent = recentTicks(h.Ticks)
	for _, t := range h.Ticks {
		if end := endOf(t); t.Status == ledger.StatusDone && end.After(h.succeeded) {
			h.succeeded = end
		}
	}
}

// recentTicks returns the value of history.recent.
func recentTicks(ticks []ledger.TickStatus) []ledger.TickStatus {
	ignored := func(t ledger.TickStatus) bool {
		return isPaused(t) || t.Waiting || isQueued(t) || t.DroppedBy != "" || t.IsUntried()
	}
	if !slices.ContainsFunc(ticks, func(t ledger.TickStatus) bool { return t.Rerun || ignored(t) }) {
		return ticks
	}
	position := func(t ledger.TickStatus) time.Time {
		if t.Rerun {
			return startOf(t)
		}
		return t.At
	}
	ticks = slices.DeleteFunc(slices.Clone(ticks), ignored)
	slices.SortStableFunc(ticks, func(a, b ledger.TickStatus) int {
		return position(b).Compare(position(a))
	})
	return ticks
}

// failuresToKeep returns the known failures if the nodes no longer have any tick, as after they
// lost their data. Data loss must not resolve an alert.
func (h *history) failuresToKeep(latest ledger.JobHistory) []ledger.TickStatus {
	if len(latest.Ticks) > 0 {
		return nil
	}
	failures := h.failures()
	slices.SortFunc(failures, func(a, b ledger.TickStatus) int { return b.At.Compare(a.At) })
	return failures
}

// isErased reports whether only this replica's memory still has a tick.
func (h *history) isErased(t ledger.TickStatus) bool { return slices.Contains(h.erased, t) }
