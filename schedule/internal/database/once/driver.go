package once

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/roster"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/slots"
)

// maxHistoryReads is how many new jobs read their histories at a time.
const maxHistoryReads = 64

var errClock = errors.New("the nodes' clocks are over a minute ahead of this replica's")

// Config configures a Driver.
type Config struct {
	Store  Store
	Access backend.Access
	Clock  *backend.NodeClock
	Slots  *slots.Pool
	Logger *slog.Logger

	Claims context.Context // ends when no further tick may start
	Runs   context.Context // ends after the last run
}

// A Driver holds what the jobs of one replica share. Its methods may be called concurrently.
type Driver struct {
	config Config
	loads  *loader
	peeks  batcher[jobstore.TickID, roster.Sighting]
	idle   idleGroups

	reports *reporter

	historyReads chan struct{} // a semaphore

	// A tick takes a place in these pools before its slot.
	failing      *slots.Pool // if several attempts have failed
	retries      *slots.Pool // if an attempt has failed
	transactions *slots.Pool // nil unless the Store allows fewer transactions than there are slots

	moves *slots.Pool // for transactions without a run; a deploy can change the times of all jobs

	started  atomic.Pointer[clock.Reading] // nil before Start
	firstUse atomic.Pointer[time.Time]     // of the Store; nil until it is loaded

	refused       atomic.Bool // the last transaction of any job could not begin
	warnedOfClock atomic.Bool
}

// NewDriver returns a Driver. It starts no goroutine.
func NewDriver(config Config) *Driver {
	d := &Driver{config: config, loads: newLoader(config.Runs, config.Store, config.Logger),
		idle: idleGroups{phase: rand.N(idlePoll)}, historyReads: make(chan struct{}, maxHistoryReads)}
	d.peeks.ctx = config.Claims
	d.peeks.call = func(ticks []jobstore.TickID) ([]roster.Sighting, error) {
		return roster.Peek(config.Claims, config.Access.Store, ticks), nil
	}
	size := config.Slots.Size()
	// Ticks that the Store cannot serve must wait before their claim, or they would fail to begin.
	if limit := config.Store.MaxTransactions(); 0 < limit && limit < size {
		size = limit
		d.transactions = slots.New(limit)
	}
	d.failing = slots.New(max(size/2-1, 1))
	d.retries = slots.New(max(size/2, 1))
	d.moves = slots.New(max(size/4, 1))
	d.reports = newReporter(d)
	return d
}

// SetStart records when this replica started. Call it before any job is started.
func (d *Driver) SetStart(start clock.Reading) { d.started.Store(&start) }

// RecordFirstUse blocks until the Store has recorded the time of its first use, or until
// Config.Claims ends. A new row owes no ticks from before that time. It can owe later ticks, even
// those that became due while no replica was up; see plan.start.
func (d *Driver) RecordFirstUse() {
	ctx := d.config.Claims
	for d.loadFirstUse(ctx) != nil {
		if !clock.Sleep(ctx, minPoll) {
			return
		}
	}
}

func (d *Driver) loadFirstUse(ctx context.Context) error {
	if d.firstUse.Load() != nil {
		return nil
	}
	started := wholeMs(d.startTime())
	if err := d.checkClock(started); err != nil {
		return err
	}
	c, err := d.loads.ask(ctx, loadRequest{"", Checkpoint{started, started}})
	switch {
	case err != nil:
	case !isAhead(c.Done, d.config.Clock.Now()):
		d.firstUse.Store(&c.Done)
	case d.firstUse.Swap(&started) == nil:
		// A wrong clock has stored a first use in the next year. No new row would tick until then.
		d.config.Logger.Warn("schedule: the first use of the store is in the future, so new rows reach"+
			" back only to this replica's start; lower the checkpoint with the empty name",
			"done", c.Done)
	}
	return err
}

// checkClock returns an error if t, a time by the nodes' clocks, is too far ahead of this machine's
// clock to be stored. Suppose that the nodes wrongly show tomorrow. A new checkpoint with that time
// would stop its job for a day, even after the clocks are corrected.
func (d *Driver) checkClock(t time.Time) error {
	if !isAhead(t, d.localNow()) {
		return nil
	}
	if !d.warnedOfClock.Swap(true) {
		d.config.Logger.Warn("schedule: jobs with WithExactlyOnce wait; correct the wrong clock",
			"error", errClock)
	}
	return errClock
}

func (d *Driver) localNow() time.Time { return d.config.Access.Clock.Now().Time() }

func (d *Driver) startTime() time.Time { return d.config.Clock.At(*d.started.Load()) }

// firstUseTime returns the first use of the Store. Until that is loaded, it assumes this replica's.
func (d *Driver) firstUseTime() time.Time { return *cmp.Or(d.firstUse.Load(), new(d.startTime())) }
