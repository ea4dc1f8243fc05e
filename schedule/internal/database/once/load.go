package once

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// This file covers a Job's copy of its checkpoint. The examples are about an hourly job.

// historyPatience is how long a new job waits for the nodes to return its history. After that time,
// the job stores its first checkpoint without knowing the history.
//
// The job waits because it may just have gained WithExactlyOnce, and must then continue from the
// last tick in its history. The wait is limited because only a stored checkpoint records which
// ticks are owed. If the replica crashed during a long outage of Redis, the ticks that had become
// due during the wait could be lost.
const historyPatience = 30 * time.Second

var errNoQuorum = errors.New("no answer from Redis")

// checkpoint returns the copy. Before the first load, it returns an estimate.
func (j *Job) checkpoint() (c Checkpoint, loaded bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.loaded && j.copy.Next.IsZero() {
		return j.plan().initial(), false
	}
	return j.copy, j.loaded
}

func (j *Job) remember(c Checkpoint) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.setCopy(c)
}

// setCopy replaces the copy. The caller holds j.mu.
func (j *Job) setCopy(c Checkpoint) {
	j.copy = c
	j.loaded = true
	if since := j.enabled.Load(); since != nil && c.hasReached(*since) {
		// The checkpoint has reached the Since at which the row was enabled again, so forget that
		// time. Otherwise, if an operator later lowered the checkpoint for a backfill, this replica
		// would raise the checkpoint to that time again.
		j.enabled.Store(nil)
	}
}

// load reads the stored checkpoint into the copy. It warns if the checkpoint has vanished, has
// moved back, or is in the future. Each load also passes an initial checkpoint to the Store, which
// inserts that checkpoint if the job has none.
func (j *Job) load(ctx context.Context) (c Checkpoint, err error) {
	if err := j.driver.loadFirstUse(ctx); err != nil {
		return c, err
	}
	known, loaded := j.checkpoint()
	p, initial := j.plan(), Checkpoint{}
	if loaded {
		initial = p.replacement(known, clock.Earlier(j.now(), j.driver.localNow().Add(maxClockLead)))
	} else if initial, err = j.firstCheckpoint(ctx, p); err != nil {
		return c, err
	}
	asked := j.now()
	if c, err = j.driver.loads.ask(ctx, loadRequest{j.name, initial}); err != nil {
		return c, err
	}
	if !loaded {
		if err := j.checkAbsence(ctx, p, c); err != nil {
			return c, err
		}
	}
	defer j.copyAsOf.Store(asked.UnixMilli())
	j.update(known, c)
	if p.isInFuture(c, j.now()) {
		j.warnOf(inFuture, "done", c.Done)
	} else if loaded {
		j.noteChange(p, known, initial, c)
	}
	return c, nil
}

// noteChange warns if a load shows that the checkpoint had vanished, or has moved back. If the load
// shows a new commit, noteChange records the commit in j.unexplained. loop.explainMove later checks
// that a replica of this service has made that commit.
//
// The argument c is the loaded checkpoint, and known is the copy from before the load. The argument
// replacement is what the Store was to insert if the job had no checkpoint.
func (j *Job) noteChange(p plan, known, replacement, c Checkpoint) {
	switch {
	case c.equal(replacement):
		j.warnOfLoss(p, known, c)
	case c.Done.Before(known.Done) && !p.isInFuture(known, j.now()):
		// Lowering a checkpoint that was in the future is the remedy, and gets no warning.
		j.warnOf(movedBack, "done", c.Done, "last_known", known.Done)
	case c.Done.After(known.Done) && p.showsCommit(c):
		j.unexplained.Store(new(c.Done))
	}
}

// warnOfLoss warns that c has replaced a checkpoint that vanished. The argument known is this
// replica's copy of the vanished checkpoint, and may lack the last commits.
func (j *Job) warnOfLoss(p plan, known, c Checkpoint) {
	attrs := []any{"last_known", known.Done}
	if first := p.oldest(known); first.Before(p.oldest(c)) {
		attrs = append(attrs, "first", first)
	}
	attrs = append(attrs, "from", clock.Earlier(p.ended(known), p.ended(c)), "through", p.ended(c))
	j.warn("schedule: checkpoint was deleted or lost, and is stored again; ticks may be missing; "+
		gapAdvice, attrs...)
}

// update stores the result of a load in the copy, which was known when the load began.
func (j *Job) update(known, c Checkpoint) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.loaded && !j.copy.equal(known) && j.copy.Done.After(c.Done) {
		// Keep the copy, which has advanced during the load. Suppose that the load reads a Done of
		// 09:00, and that the tick of 10:00 commits before the load's answer arrives. Storing the
		// answer would make 10:00 look owed again.
		return
	}
	j.setCopy(c)
}

// checkAbsence finds out whether a row was absent before its Since. If so, checkAbsence stores the
// Since in j.enabled. It asks the nodes only if the checkpoint owes a tick from before the Since,
// and this replica does not know whether an edit or an absence has raised the Since.
func (j *Job) checkAbsence(ctx context.Context, p plan, c Checkpoint) error {
	seen := j.absent.After(c.Done)
	if !seen && !j.absent.IsZero() {
		// Forget an absence that this replica saw before the checkpoint's Done. Suppose that the
		// Source lacked the row at 08:30, but the row is done through 09:00. Then the row was back
		// by 09:00, and other replicas ran it. Its present Since may come from a later edit, which
		// must leave no gap.
		j.enabled.Store(nil)
	}
	// Do not ask the nodes if this replica already knows the answer: the row was present
	// (j.present), or it was absent until a known time (j.enabled). The nodes could be wrong. A row
	// that was invalid from 09:30 to 11:30 counts as present, but has no runs in that time. From
	// the nodes' records, the row would seem to have been absent.
	if j.present || j.enabled.Load() != nil {
		return nil
	}
	// In a backfill, the operator has lowered the checkpoint. That is no absence.
	if !c.owesBefore(p.earliest()) || p.isBackfilling(c) {
		return nil
	}
	read, err := j.readHistory(ctx)
	if err != nil || !read.Answered() {
		return cmp.Or(err, errNoQuorum) // going on without the evidence would bill an absence
	}
	if p.wasAbsent(c, read, j.config.Ticks.Recorder.Description(), seen) {
		j.setEnabled(p.since)
	}
	return nil
}

// firstCheckpoint returns what to store if the job has no checkpoint yet. It may read the nodes.
func (j *Job) firstCheckpoint(ctx context.Context, p plan) (Checkpoint, error) {
	c, startsWhenStored := p.initial(), p.original().startsWhenStored()
	// A row that this replica saw appear at 11:30 starts there, whatever it ran before its absence.
	if err := j.driver.checkClock(p.added); err != nil || p.spec.IsOneTime() || !p.enabled.IsZero() {
		return c, err
	}
	// Most jobs have committed their last tick, and a peek shows that at little cost.
	last := p.lastTime(p.original().added.Add(-p.delay))
	if !last.IsZero() && ledger.HasCheckpoint(j.peek(ctx, last).Owner) {
		// If the checkpoint is gone at 09:20, the next period still starts at the tick of 09:00.
		if startsWhenStored {
			c = p.startingAt(c, last)
		}
		return c, nil
	}
	read, err := j.readHistory(ctx)
	switch {
	case err != nil:
		return c, err
	case !read.Answered() && j.now().Sub(p.added) < historyPatience:
		return c, errNoQuorum
	case startsWhenStored:
		return p.continuing(c, read.Runs().All), nil
	}
	if last = p.lastPlainTick(read.Runs().All); last.IsZero() {
		return c, nil
	}
	// The job has so far run without WithExactlyOnce. Suppose that its last tick was 09:00. The
	// first checkpoint must then continue from 09:00. The checkpoint of a new job (c) would make a
	// row repeat all ticks from its Since on. Only a row that was absent from 09:00 until a later
	// Since, such as 11:30, starts as a new job.
	//
	// Ask wasAbsent only if a tick lies after 09:00 and before the Since (owesBefore). If the Since
	// is yesterday, the row cannot have been absent from 09:00 until then. But wasAbsent does not
	// check that. It could return true, and the row would repeat its ticks from yesterday on.
	if had := p.unbounded().through(last); had.owesBefore(p.earliest()) &&
		p.wasAbsent(had, read, j.config.Ticks.Recorder.Description(), j.absent.After(last)) {
		return c, nil
	}
	return Checkpoint{p.past(last).Done, clock.Later(c.Next, p.after(last))}, nil
}

// assumeReported estimates the checkpoint after a failed load, if the job has no copy yet. The
// estimate starts at the oldest tick that the nodes show as owed.
//
// Suppose that the database of an hourly job has been down since 09:30, and a deploy follows at
// 11:30. Without this estimate, the new replica would show no owed tick, although 10:00 and 11:00
// are owed.
func (j *Job) assumeReported(ctx context.Context) {
	j.mu.Lock()
	hasCopy := !j.copy.Next.IsZero()
	j.mu.Unlock()
	if hasCopy {
		return
	}
	read, err := j.readHistory(ctx)
	if err != nil || !read.Answered() {
		return // the next failed load asks again
	}
	c := j.plan().initial()
	if oldest := read.Owed().Oldest; !oldest.IsZero() {
		c = estimateOwing(oldest)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.loaded {
		j.copy = c
	}
}

// awaitsSince reports whether the job is a new row whose Since is in the future. Such a row gets no
// checkpoint yet, because the application may still change the Since. Once a checkpoint is stored,
// the start of the first period can no longer change. awaitsSince may read the nodes.
func (j *Job) awaitsSince(ctx context.Context) bool {
	if !isAhead(j.config.Since, j.now()) {
		return false
	}
	if _, loaded := j.checkpoint(); loaded {
		return false
	}
	read, err := j.readHistory(ctx)
	if err != nil || !read.Answered() {
		return true
	}
	// A row that has run or owes ticks is not new. Its checkpoint is loaded at once, so that the
	// replica can warn of the ticks that the new Since leaves out.
	return len(read.Runs().All) == 0 && read.Owed().Ticks == 0
}

// readHistory reads the job's records from the nodes. It first waits until fewer than
// maxHistoryReads such reads are in progress, and returns an error only if ctx ends during that
// wait. A failed read returns no error, so the caller must check Snapshot.Answered.
func (j *Job) readHistory(ctx context.Context) (ledger.Snapshot, error) {
	select {
	case j.driver.historyReads <- struct{}{}:
		defer func() { <-j.driver.historyReads }()
	case <-ctx.Done():
		return ledger.Snapshot{}, ctx.Err()
	}
	read, _ := j.driver.config.Access.Store.ReadJob(ctx, j.name)
	return read, nil
}
