package wrapper

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/runs"
)

var (
	// errNoTick ends a call that has waited in gocron's queue, or whose request has expired. An
	// earlier call has taken the newest tick, and the scans report older ones.
	errNoTick = fmt.Errorf("%w: an earlier call has handled the newest tick", claim.ErrTickTaken)

	errBacklog = fmt.Errorf("%w: %w: gocron's queue has grown while the nodes failed",
		claim.ErrTickUndecided, redlock.ErrNoQuorum)

	errWaitEnded = fmt.Errorf("%w: the one-time job was stopped, updated or removed while it waited"+
		" for that run", claim.ErrTickOverlap)

	errDrainEnded = errors.New("the one-time job was stopped while it let other replicas go first," +
		" because its task's context argument has ended: check in the history whether one of them" +
		" ran it, and pass context.WithoutCancel instead of a request's context")

	errClaimEnded = errors.New("the one-time job was stopped before Redis had decided its claim")
)

// claimTick claims the tick that is due, given the job's run times.
func (j *lockedJob) claimTick(
	ctx context.Context, turn *turn, times gocronx.RunTimes,
) (*runs.Task, error) {
	if times.Due.IsZero() {
		return nil, jobError(j.Name, errNoTick)
	}
	if j.mustShedCall() {
		j.claims.Dropped(j.forClaims(), times)
		return nil, jobError(j.Name, errBacklog)
	}
	waits := j.delayClaim(ctx, turn, times)
	run, err := j.claims.ClaimTick(ctx, j.forClaims(), times)
	j.noteClaim(err)
	if err == nil || ctx.Err() == nil {
		j.ticks.settle(times.Due)
	}
	isDecided := err == nil || errors.Is(err, claim.ErrTickTaken)
	if isDecided && j.hasSingleTime() {
		j.scheduler.table.markDecided(j)
	}
	if !isDecided && ctx.Err() != nil && j.isOneTime() {
		j.warnOfEndedWait(times.Due, waits, err)
	}
	return run, err
}

// warnOfEndedWait warns if a one-time job was stopped while it put off a due tick. No other replica
// may have the job, so no report may follow. A claim that was canceled has logged no warning.
func (j *lockedJob) warnOfEndedWait(due time.Time, waits claimWaits, err error) {
	isStopped := !j.removed.Load()
	waitedForRun := waits.forRun || errors.Is(err, claim.ErrTickWaits)
	switch {
	case waitedForRun && (isStopped || j.hasSingleTime()):
		j.log.NotRun(j.Name, due, errWaitEnded)
	case isStopped && waits.forOthers:
		j.log.Failed(j.Name, due, errDrainEnded)
	case isStopped && errors.Is(err, context.Canceled):
		j.log.Failed(j.Name, due, errClaimEnded)
	}
}

// claimWaits says what a tick has waited for before its claim.
type claimWaits struct {
	forRun    bool // a run in this scheduler
	forOthers bool // see wrappedTask.drainDelay
}

// delayClaim delays the claim of a tick as long as the job needs. Each wait leaves half of the
// tick's time for the claim.
func (j *lockedJob) delayClaim(ctx context.Context, turn *turn, times gocronx.RunTimes) claimWaits {
	waits := claimWaits{forRun: !turn.takeIfFree() && j.waitsForRun()}
	if waits.forRun {
		j.claims.Track(j.forClaims(), times)
		turn.takeWithin(ctx, j.forClaims().TimeLeft(times, j.now())/2)
	}
	if delay := j.task.drainDelay(); delay > 0 {
		waits.forOthers = true
		delay = j.scheduler.drain.share(delay, times.Due, j.now())
		clock.Sleep(ctx, min(delay, j.forClaims().TimeLeft(times, j.now())/2))
	}
	return waits
}

// noteClaim records the result of a claim for mustShedCall.
func (j *lockedJob) noteClaim(err error) {
	if claim.IsFinal(err) {
		j.scheduler.decided.Add(1)
	} else {
		j.undecidedIn.Store(1 + j.scheduler.decided.Load())
	}
}

// mustShedCall reports whether a call must end without a claim, to keep gocron's queue bounded. In
// an outage, each claim blocks that queue for up to 30 s, while the timers keep adding to it. Each
// job gets one claim in an outage, which lasts until the nodes decide a claim of any job.
func (j *lockedJob) mustShedCall() bool {
	failedInThisOutage := j.undecidedIn.Load() == 1+j.scheduler.decided.Load()
	return failedInThisOutage && j.scheduler.JobsWaitingInQueue() > j.scheduler.table.size()
}

// firedTicks knows for which ticks of a job gocron has called Lock. gocron drops the due times from
// its list after each call, also the time of a tick whose own call is still in its queue.
type firedTicks struct {
	mu      sync.Mutex // guards the fields below
	due     time.Time  // the newest time that was seen to be due
	fired   time.Time  // the newest time that has had a call
	settled time.Time  // the newest time whose claim has ended by itself
}

func (f *firedTicks) noteDue(at time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.due = clock.Later(f.due, at)
}

// fire returns the run times for a call that is for a tick. Their Due is zero if the newest tick
// has already had its call.
func (f *firedTicks) fire(times gocronx.RunTimes) gocronx.RunTimes {
	f.mu.Lock()
	defer f.mu.Unlock()
	if times.Due.IsZero() {
		times.Due = f.due
		times.All = slices.Concat([]time.Time{f.due}, times.All)
	}
	if times.Due.IsZero() || times.Due.Equal(f.fired) {
		return gocronx.RunTimes{}
	}
	f.fired = times.Due
	return times
}

func (f *firedTicks) last() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.fired
}

func (f *firedTicks) settle(at time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.settled = at
}

func (f *firedTicks) lastSettled() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.settled
}

// newest returns the newest time that was seen to be due, and whether its claim has ended by itself.
func (f *firedTicks) newest() (due time.Time, settled bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.due, !f.due.After(f.settled)
}

// A drainWait lets the ticks of a scheduler that are due together stand back together. In gocron's
// queue, their delays would otherwise add up.
type drainWait struct {
	mu    sync.Mutex // guards until
	until time.Time
}

// share returns how much of a delay is left for a tick that has been due since the given time.
func (d *drainWait) share(delay time.Duration, due, now time.Time) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.until.Before(due.Add(delay)) {
		d.until = now.Add(delay + gocronx.EarlySlack)
	}
	return min(d.until.Sub(now), delay+gocronx.EarlySlack) // another job can have a longer delay
}
