package status

import (
	"context"
	"errors"
	"sync"

	"github.com/quorumlock/quorumlock/internal/bulk"
	"github.com/quorumlock/quorumlock/redlock"
)

// A batch is the reruns of one incident. They outlast the request that started them.
type batch struct {
	bulk.Selection
	ticks []bulk.Tick
	ctx   context.Context // ends when the batch is stopped or finished
	stop  context.CancelFunc

	// notStarted maps a tickKey to an error. The nodes have the results of the other ticks.
	notStarted sync.Map
}

type tickKey struct {
	job string
	at  int64
}

// isActive reports whether b may start further runs. b may be nil.
func (b *batch) isActive() bool { return b != nil && b.ctx.Err() == nil }

// overlaps reports whether b may have ticks of s. An incident shrinks while its ticks are rerun.
func (b *batch) overlaps(s bulk.Selection) bool {
	return b != nil && b.Status == s.Status && !b.From.After(s.To) && !s.From.After(b.To)
}

// failure returns why b could not start the rerun of a tick, or nil. b may be nil.
func (b *batch) failure(t jobTick) error {
	if b == nil {
		return nil
	}
	stored, _ := b.notStarted.Load(tickKey{t.job.Name, t.At.UnixMilli()})
	err, _ := stored.(error)
	return err
}

// startBatch reruns ticks in the background. A replica works on one batch at a time. A repeated
// request, as from a double click, changes nothing.
func (c *cache) startBatch(s bulk.Selection, ticks []bulk.Tick) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.batch.Load(); old.isActive() {
		if old.Selection == s {
			return nil
		}
		return errors.New("this replica is rerunning other ticks; wait for them, or stop them")
	}
	b := &batch{Selection: s, ticks: ticks}
	b.ctx, b.stop = context.WithCancel(context.Background())
	c.batch.Store(b)
	go func() {
		defer b.stop()
		bulk.Rerun(b.ctx, c.Client.(*redlock.Client), ticks, bulk.Parallel,
			func(t bulk.Tick, outcome bulk.Outcome, err error) {
				if outcome == bulk.NotStarted || outcome == bulk.Unknown {
					b.notStarted.Store(tickKey{t.Job, t.At.UnixMilli()}, err)
				}
			})
	}()
	return nil
}
