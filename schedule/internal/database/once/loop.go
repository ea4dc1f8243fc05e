package once

import (
	"cmp"
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/roster"
)

const (
	// minPoll and maxPoll bound the time between two looks at an owed tick.
	minPoll, maxPoll = 5 * time.Second, time.Minute
	// lookStep rounds up the times of nextLook, so that jobs share them.
	lookStep = 100 * time.Millisecond
	// retireDelay is how long a job stays after its last tick.
	retireDelay = time.Hour
	// sincePoll is the longest sleep of a row that awaits its Since.
	sincePoll = 24 * time.Hour
)

// atOnce is the result of a step after which the next one need not wait.
var atOnce time.Time

// A loop starts the ticks of one job on one replica. Its steps never overlap, so it has no lock.
type loop struct {
	*Job
	inStep   bool      // see the package comment
	justRead bool      // the last step has loaded or moved the checkpoint, and has not waited
	reloadAt time.Time // when to load a job that owes nothing
	delayed  bool      // delayIdleLoad has moved reloadAt
	settled  time.Time // the history agrees that this tick has committed

	ownToken  uint64 // of the run that the last step has committed, or 0
	announced bool   // the present backlog has had its warning

	attempts attempts  // of the last tick that was found owed
	foundAt  time.Time // when that was
}

// step acts on the oldest tick, and returns the time of the next step.
func (l *loop) step(ctx context.Context) time.Time {
	if l.awaitsSince(ctx) {
		return clock.Earlier(l.config.Since.Add(-maxClockLead), l.now().Add(sincePoll))
	}
	if !l.justRead {
		l.ownToken = 0 // the last commit is too old to show that the database still takes writes
	}
	f := l.facts(jobscript.Pause{}, ledger.Runs{})
	d := decide(f)
	if l.needsLoad(f, d) {
		if !l.reload(ctx) {
			return l.afterFailedLoad(f, d)
		}
		known := f.checkpoint
		f = l.facts(jobscript.Pause{}, ledger.Runs{})
		d = decide(f)
		// A job that was in step stays in step if the load has found no change. That saves work: if
		// a tick has become due during the load, loop.try need not load the checkpoint again.
		l.inStep = l.inStep && f.checkpoint.equal(known)
	}
	l.justRead = false
	l.explainMove(ctx)
	// isNew is true when the loop first finds a tick due. The actions of movesOnly do not count,
	// because the tick may not be due yet. Suppose that an edit at 09:10 moves the checkpoint, and
	// the next tick is 10:00. If foundAt became 09:10, the tick would at 10:00 seem to have been
	// owed for 50 minutes, and nextPoll would use its longest wait.
	isNew := d.action != rest && !d.action.movesOnly() && !d.at.Equal(l.attempts.at)
	if isNew {
		l.attempts = attempts{at: d.at}
		l.foundAt = f.now
	}
	if d.action != run {
		return l.act(ctx, f, d)
	}
	t := l.tick(f.plan, d.at)
	// For a new tick, wait for this replica's turn, so that usually only one replica claims the
	// tick. In later steps, a job that is in step peeks at the tick, to see whether another replica
	// runs it. A peek costs less than the history that loop.try reads.
	var seen roster.Sighting
	if isNew {
		seen = l.config.Claimer.Rank.AwaitTurn(ctx, t.ID(), t.TimeLeft(f.now.Add(-f.plan.delay)))
	} else if l.inStep {
		seen = l.peek(ctx, t.At)
	}
	// A claim without a run lock or a result counts as recent only in the tick's first step, and
	// only while the job is in step. Suppose that a replica claims 10:00, and crashes at once. A
	// later step still sees that claim, and so does the first step of a replica that starts at
	// 10:00:15. Both go on to loop.try, which reads the history.
	justClaimed := isNew && l.inStep && seen.Owner != "" && seen.Outcome == ""
	switch {
	case l.inStep && hasCommitted(seen):
		// Another replica has committed the tick, so move the copy past it. That is safe only while
		// the job is in step. Otherwise the success on the nodes may be old: a backfill or a
		// restore of the database may since have made the tick owed again.
		return l.follow(t.At)
	case seen.LockTTL > 0, justClaimed:
		return l.nextLook(seen.LockTTL)
	}
	return l.try(ctx, t)
}

// needsLoad reports whether a step begins with a load of the checkpoint. d follows from the copy.
func (l *loop) needsLoad(f facts, d decision) bool {
	if !l.inStep && !l.justRead {
		return true
	}
	// An idle load is put off while a tick is due, because that tick's transaction compares the
	// checkpoint anyway.
	return d.action == rest && !f.now.Before(l.reloadAt)
}

// afterFailedLoad returns the time of the next step after a load has failed. A job that owes
// nothing waits until its next tick is due, but for at most maxPoll. Other jobs try again after
// about twice minPoll.
//
// A job that has never been loaded also tries again that soon, even if no tick is due. Its
// checkpoint may not be stored yet, and until it is, a crash of the replica can lose ticks.
func (l *loop) afterFailedLoad(f facts, d decision) time.Time {
	l.inStep = false
	if _, loaded := l.checkpoint(); loaded && d.action == rest {
		// This time is not rounded, so that the idle groups stay apart.
		return clock.Earlier(f.plan.due(d.at), f.now.Add(maxPoll))
	}
	return f.now.Add(2 * minPoll).Round(minPoll)
}

// facts gathers the facts. pause and runs are what the caller has read from the nodes.
func (l *loop) facts(pause jobscript.Pause, runs ledger.Runs) facts {
	c, _ := l.checkpoint()
	return facts{plan: l.plan(), checkpoint: c, attempts: l.attempts,
		runs: runs.All, runsSince: runs.Since(), now: l.now(), localNow: l.driver.localNow(),
		paused: l.config.Claimer.Controls.Pause(l.name, pause).InForce()}
}

// act carries out any decision but run, and returns the time of the next step.
func (l *loop) act(ctx context.Context, f facts, d decision) time.Time {
	l.inStep = d.action == rest
	switch d.action {
	case rest:
		l.announced = false
		return l.rest(ctx, f, d.at)
	case setNext, adopt, enable, merge:
		return l.moveTo(ctx, f.checkpoint, d)
	case awaitClock:
		l.noteProblem(d.at, ledger.OwedByNodes, errClock.Error())
	case backOff:
		return clock.Earlier(l.attempts.ownRetryAt(), l.nextPoll())
	}
	return l.nextPoll()
}

// moveTo moves the checkpoint without a run.
func (l *loop) moveTo(ctx context.Context, from Checkpoint, d decision) time.Time {
	place := l.await(ctx, l.driver.moves, d.at, d.at)
	if place == nil {
		return atOnce
	}
	defer place.Release()
	reason := "Since"
	if d.action == adopt {
		reason = "runs without WithExactlyOnce"
	}
	if err := l.move(ctx, from, d.to, reason); err != nil {
		l.noteProblem(d.at, ledger.OwedByDatabase, err.Error())
		return l.now().Add(minPoll).Round(minPoll)
	}
	switch p := l.plan(); d.action {
	case adopt:
		l.warn("schedule: checkpoint moved past ticks that ran without WithExactlyOnce;"+
			" finish the deploy", "from", p.ended(from), "through", p.ended(d.to))
	case enable:
		l.logEnable(p, from, d.to)
	case merge:
		l.logMerge(p, from, d.at)
	}
	l.justRead = true
	return atOnce
}

// logEnable warns that no tick covers the time between a row's last period and the Since at which
// the row is enabled again. The warning cannot say for certain which ticks in that time were owed,
// because only the application knows when the row was disabled.
func (l *loop) logEnable(p plan, from, to Checkpoint) {
	const gap = "schedule: row is enabled again, and no tick covers the time before its Since; "
	if !from.owesBefore(to.Done) {
		l.warn(gap+"no owed tick was left out; if the row bills, see"+
			" docs/exactly-once.md#bill-each-customer", "from", p.ended(from), "through", p.ended(to))
		return
	}
	l.warn(gap+"if it was disabled after the first tick, owed ticks were left out; "+gapAdvice,
		"first", from.Next, "from", p.ended(from), "through", p.ended(to))
}

// logMerge warns of the scheduled times that a row's Since has left out. next is its next tick.
func (l *loop) logMerge(p plan, c Checkpoint, next time.Time) {
	switch {
	case !next.Before(gocronx.Never) && p.holdsBackTick(c.Done):
		// Warn that owed ticks are lost. Suppose that an hourly row owes 10:00. An edit at 11:30
		// raises the row's Since to 11:30, and also stops the row at 11:45. Usually, the next
		// period covers the time of ticks that an edit leaves out. But this row has no next tick.
		l.warnOfDrop(c.Next, p.ended(c), p.lastTime(p.since))
	case next.Before(gocronx.Never) && p.former == nil:
		// The replica assumes that an edit has raised the Since, but has not seen that edit. The
		// row may in fact have been disabled until its Since. Its next period would then wrongly
		// cover the time in which it was disabled, so the operator must check.
		l.warn("schedule: ticks before the row's Since do not run, and its next period covers their"+
			" time; correct that tick's results if the row was disabled meanwhile",
			"first", c.Next, "previous", p.ended(c), "at", next)
	}
}

// rest is the step of a job whose next tick is not due.
func (l *loop) rest(ctx context.Context, f facts, next time.Time) time.Time {
	done, wake := f.checkpoint.Done, clock.Earlier(f.plan.due(next), l.reloadAt)
	if !done.Equal(l.settled) && f.plan.showsCommit(f.checkpoint) && !l.settle(ctx, done) {
		return clock.Earlier(wake, l.nextPoll())
	}
	// A job without further ticks retires an hour (retireDelay) after its last tick. But a row
	// retires no earlier than an hour after its WithStopAt. Suppose that a daily row has its last
	// tick at 00:00, stops at 18:00, and is renewed at noon. If the row had retired at 01:00, the
	// replica would take the renewal for a return from an absence. No tick would then cover the
	// time from 00:00 to noon.
	end := clock.Later(done, l.foundAt)
	if !f.plan.since.IsZero() {
		end = clock.Later(end, f.plan.stop())
	}
	if !next.Before(gocronx.Never) && f.now.Sub(end) > retireDelay {
		l.Stop()
		l.config.Host.Retire()
	}
	return wake
}

// settle stores a success on the nodes for a tick that has committed, if the history lacks that
// success. The argument at is the tick. settle returns false if it must be called again.
//
// Suppose that the tick of 10:00 commits, and that its replica dies before it stores the result.
// Without settle, the history would show the tick as lost for good, although the checkpoint proves
// its success. Only two kinds of replicas make this check: the job's watchers, and replicas that
// know of a failed attempt of the tick.
func (l *loop) settle(ctx context.Context, at time.Time) bool {
	if failed := l.attempts.count > 0 && l.attempts.at.Equal(at); !failed {
		if !l.config.Claimer.Rank.Watches() {
			return true
		}
		switch seen := l.peek(ctx, at); {
		case seen.Failed():
			return false // without an answer, the tick would pass for unrecorded
		case seen.Outcome == jobscript.OutcomeOK, seen.Unrecorded():
			l.settled = at
			return true
		}
	}
	read, _ := l.driver.config.Access.Store.ReadJob(ctx, l.name)
	last := read.Runs().Find(at)
	// Wait for a run that is still in progress, because that run will store its own result. Suppose
	// that the job's function commits the transaction by itself, and later fails. The checkpoint
	// shows the commit before the run ends. A success that settle stored at that point would hide
	// the failure.
	if !read.Answered() || last.Status == ledger.StatusRunning {
		return false
	}
	if l.config.Ticks.Recorder.RecordCommitted(last) {
		return false // the next look shows whether the nodes got the result
	}
	l.settled = at
	return true
}

// reload loads the checkpoint, and reports whether that has worked.
func (l *loop) reload(ctx context.Context) bool {
	_, err := l.load(ctx)
	if err == errClock || err == errNoQuorum {
		l.noteProblem(l.plan().initial().Next, ledger.OwedByNodes, err.Error())
	} else if err != nil {
		l.assumeReported(ctx)
	}
	l.reloadAt = l.driver.idle.nextLoad(l.group, l.now())
	l.delayed = false
	return err == nil
}

// delayIdleLoad postpones an overdue idle load (see idlePoll) to the next multiple of minPoll. It
// is called after a commit, so that jobs that were busy at the time of their idle load can share a
// later load.
//
// Suppose that 500 jobs are to share an idle load at 10:00:01, but are all running then. Each job
// would load alone after its commit. With the delay, they all load together at 10:00:05.
//
// A load is postponed only once. Otherwise a job that ticks every second could be busy again each
// time, and would never load.
func (l *loop) delayIdleLoad() {
	if now := l.now(); !l.delayed && !now.Before(l.reloadAt) {
		l.reloadAt = now.Truncate(minPoll).Add(minPoll)
		l.delayed = true
	}
}

// follow moves the copy past a tick that another replica has committed.
func (l *loop) follow(at time.Time) time.Time {
	l.remember(l.plan().through(at))
	l.settled = at
	l.delayIdleLoad()
	return atOnce
}

// hasCommitted reports whether a peek shows a successful run that has moved the checkpoint. It is
// false for a successful plain run. A plain run has not moved the stored checkpoint, so this
// replica must still do that; see facts.ranPlain.
func hasCommitted(seen roster.Sighting) bool {
	return seen.Outcome == jobscript.OutcomeOK && ledger.HasCheckpoint(seen.Owner)
}

// nextPoll returns when to look at an owed tick again. The wait is a tenth of the time since the
// loop found the tick owed, but between minPoll and maxPoll. The result is rounded, so that jobs
// share their loads.
func (l *loop) nextPoll() time.Time {
	now := l.now()
	next := now.Add(min(max(now.Sub(l.foundAt)/10, minPoll), maxPoll)).Round(minPoll)
	if l.inStep {
		// A job that ticks every second must not fall 5 s behind while it watches another replica's
		// run.
		next = clock.Earlier(next, l.plan().nextDue(now))
	}
	return next
}

// nextLook returns when to check again a tick that this replica cannot start yet. Either a lock is
// held, or too few nodes vote because of their quarantine. The argument left is the time until the
// lock expires or the quarantine ends, or 0 if that is unknown.
//
// Most replicas just wait for nextPoll, but a watcher also checks when the lock or the quarantine
// should have ended. Suppose that the replica that runs 10:00 crashes at 10:08. By then, nextPoll
// waits 48 s. A watcher checks as soon as the run lock expires, so the crash delays the tick only
// by the lock's TTL.
//
// The tick must not start again before its run lock expires, or two runs could overlap. The
// database may release the run's locks or close its connection sooner, but neither proves that the
// run has ended.
func (l *loop) nextLook(left time.Duration) time.Time {
	if !l.config.Claimer.Rank.Watches() {
		return l.nextPoll()
	}
	end := l.now().Add(cmp.Or(left, l.driver.config.Access.TTL))
	return clock.Earlier(l.nextPoll(), end.Truncate(lookStep).Add(lookStep))
}

func (l *loop) tick(p plan, at time.Time) claim.Tick {
	next := p.after(at)
	if !next.Before(gocronx.Never) {
		next = time.Time{}
	}
	return l.config.Ticks.Tick(at, next)
}
