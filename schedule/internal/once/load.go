package once

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/ledger"
)

// This file covers a Job's copy of its checkpoint.

// historyPatience is how long the first checkpoint of a job waits for its history. Until it is
// stored, a crash loses the job's ticks.
const historyPatience = 30 * time.Second

var errNoQuorum = errors.New("too few nodes answer")

// checkpoint returns the copy. Before the first load, it returns the checkpoint of a new job.
func (j *Job) checkpoint() (c Checkpoint, loaded bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.loaded {
		return j.plan().initial(), false
	}
	return j.copy, true
}

func (j *Job) remember(c Checkpoint) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.setCopy(c)
}

// setCopy replaces the copy. The caller holds j.mu.
func (j *Job) setCopy(c Checkpoint) {
	j.copy, j.loaded = c, true
	if !c.Done.Before(wholeMs(j.config.Since).Add(-ms)) {
		j.enabled.Store(false) // from now on, an earlier checkpoint is a backfill
	}
}

// load reads the stored checkpoint into the copy, and warns if it is a surprise.
func (j *Job) load(ctx context.Context) (c Checkpoint, err error) {
	if err := j.driver.loadFirstUse(ctx); err != nil {
		return c, err
	}
	known, loaded := j.checkpoint()
	p, initial := j.plan(), Checkpoint{}
	if loaded {
		initial = p.replacement(known, earlier(j.now(), j.driver.localNow().Add(maxClockLead)))
	} else if initial, err = j.firstCheckpoint(ctx, p); err != nil {
		return c, err
	}
	asked := j.now()
	if c, err = j.driver.loads.ask(ctx, loadRequest{j.name, initial}); err != nil {
		return c, err
	}
	defer j.copyAsOf.Store(asked.UnixMilli())
	switch j.update(known, c); {
	case p.isInFuture(c, j.now()):
		j.surprise(inFuture, "done", c.Done)
	case !loaded:
	case c.equal(initial):
		j.warn("schedule: checkpoint was deleted or lost, and is stored again;"+
			" backfill ticks that are missing",
			"last_known", known.Done, "from", earlier(p.ended(known), p.ended(c)),
			"through", p.ended(c))
	case c.Done.Before(known.Done) && !p.isInFuture(known, j.now()):
		j.surprise(movedBack, "done", c.Done, "last_known", known.Done)
	case c.Done.After(known.Done) && p.isTick(c.Done) && !c.isBackfill():
		j.unexplained.Store(new(c.Done))
	}
	return c, nil
}

// update stores the result of a load in the copy, which was known when the load began.
func (j *Job) update(known, c Checkpoint) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.loaded && !j.copy.equal(known) && j.copy.Done.After(c.Done) {
		return // a commit has overtaken the load
	}
	j.setCopy(c)
}

// firstCheckpoint returns what to store if the job has no checkpoint yet. It may read the nodes.
func (j *Job) firstCheckpoint(ctx context.Context, p plan) (Checkpoint, error) {
	c := p.initial()
	if err := j.driver.checkClock(p.added); err != nil || !p.original().startsWhenStored() {
		return c, err
	}
	// Most jobs have committed their last tick, and a peek shows that at little cost.
	if last := p.floor(c.Done); !last.IsZero() && ledger.HasCheckpoint(j.peek(ctx, last).Owner) {
		return p.startingAt(c, last), nil
	}
	read, err := j.readHistory(ctx)
	if err != nil {
		return c, err
	}
	if !read.Answered() && j.now().Sub(p.added) < historyPatience {
		return c, errNoQuorum
	}
	return p.continuing(c, read.Runs().All), nil
}

// awaitsSince reports whether the job is a new row whose Since is in the future. A checkpoint would
// fix the start of its first period, although that Since may still change. It may read the nodes.
func (j *Job) awaitsSince(ctx context.Context) bool {
	if !isAhead(j.config.Since, j.now()) {
		return false
	}
	if _, loaded := j.checkpoint(); loaded {
		return false
	}
	read, err := j.readHistory(ctx)
	return err != nil || !read.Answered() || len(read.Runs().All) == 0 && read.Owed().Ticks == 0
}

// readHistory waits for the job's turn among the new jobs. It fails only if ctx ends first.
func (j *Job) readHistory(ctx context.Context) (ledger.Snapshot, error) {
	select {
	case j.driver.historyReads <- struct{}{}:
		defer func() { <-j.driver.historyReads }()
	case <-ctx.Done():
		return ledger.Snapshot{}, ctx.Err()
	}
	read, _ := j.driver.config.Access.Engine.Jobs().ReadJob(ctx, j.name)
	return read, nil
}
