package inspect

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/timeline"
)

// Histories is the result of one read of several jobs. It is immutable.
type Histories struct {
	Jobs   map[string]*timeline.History
	At     time.Time // when a majority last answered for every job; zero: never
	Failed bool      // in the latest read, no majority answered for some job
	ended  time.Time // of the latest read, by this machine's clock
}

// readHistories reads the histories of the named jobs. old is the result of the previous read.
func (c *Cache) readHistories(names []string, old Histories) Histories {
	fresh := Histories{Jobs: make(map[string]*timeline.History, len(names)), At: c.replica.Now()}
	for _, name := range names {
		h := &timeline.History{}
		if before := old.Jobs[name]; before != nil {
			*h = *before
		}
		fresh.Jobs[name] = h
	}
	var failed atomic.Bool
	c.store.ReadStatuses(context.Background(), names, func(i int, read jobstore.HistoryRead) {
		answered := c.majorityAnswered(read.Errs, read.Err)
		c.updateHistory(names[i], fresh.Jobs[names[i]], read.History, answered)
		if !answered {
			failed.Store(true)
		}
	})
	fresh.ended = time.Now()
	if failed.Load() {
		fresh.At = old.At
		fresh.Failed = true
	}
	return fresh
}

// ReadHistory updates h from the nodes, past the cache. It blocks for at most shortWait.
func (c *Cache) ReadHistory(ctx context.Context, name string, h *timeline.History) {
	ctx, cancel := context.WithTimeout(ctx, shortWait)
	defer cancel()
	latest, errs, err := c.store.ReadStatus(ctx, name)
	c.updateHistory(name, h, latest, c.majorityAnswered(errs, err))
}

// updateHistory merges a newly read history into h. answered says that a majority answered.
func (c *Cache) updateHistory(
	name string, h *timeline.History, latest ledger.JobHistory, answered bool,
) {
	if slices.ContainsFunc(latest.Ticks, timeline.HasNoResult) {
		h.Overlaps = c.replica.MayOverlap(name)
	}
	h.Update(latest, answered)
}

// majorityAnswered reports whether a majority of the nodes answered a read.
func (c *Cache) majorityAnswered(errs []member.NodeErr, err error) bool {
	return err == nil && c.store.Nodes().Len()-len(errs) >= c.store.Nodes().Quorum()
}
