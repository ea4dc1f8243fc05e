package claim

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/errtext"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/slots"
)

// A Grant is this replica's right to start one run. The holder runs the job, stores the result
// with RecordResult or ConfirmResult, and then releases Lock.
type Grant struct {
	At      time.Time     // the scheduled time, or the time of a manual request; UTC
	Next    time.Time     // the job's next scheduled time after At; zero if unknown
	Attempt int           // 1 for the first attempt
	Fencing uint64        // fencing token
	Lock    *redlock.Lock // the run lock; nil if runs may overlap
	Slot    *slots.Slot   // set by the caller if the run has one; released after Lock
	Votes   int           // nodes that had granted the claim when it was won
	Took    time.Duration // from the first message to the commit

	FirstFencing uint64        // fencing token of the tick's first attempt, which Cancel refers to
	Offset       ledger.Offset // see Tick.Offset

	Manual     bool // a manual run
	Rerun      bool // a rerun
	Missed     bool // a catch-up run
	Repeatable bool // the tick gets another attempt unless a run result is stored

	owner     string // owner token of the claim
	recorder  *Recorder
	confirmed func() bool      // set when the result is sent; see AwaitResult
	sent      *jobstore.Result // by RecordResult
}

// newGrant returns the Grant for a claim that was won.
func newGrant(t Tick, out jobstore.Outcome) *Grant {
	return &Grant{At: t.At.UTC(), Attempt: max(t.Retry.Number, 1), Fencing: out.Fencing,
		FirstFencing: cmp.Or(t.FirstFencing, out.Fencing), Votes: out.Votes, owner: out.Token,
		recorder: t.Recorder, Next: t.Next, Offset: t.Offset}
}

// MaxErrorLen is how many bytes of a run's error the nodes store.
const MaxErrorLen = 200

// storedError returns what the nodes store of a run's error, and so what the page shows without a
// login. The replica's log has the URLs in full.
func storedError(err error) string {
	return safetext.Shorten(errtext.OnlyHosts(err.Error()), MaxErrorLen)
}

// RecordResult sends the run result to the nodes. It does not block. Call it before releasing the
// run lock, so that both messages can share a batch.
func (g *Grant) RecordResult(outcome string, began time.Time, took time.Duration, err error) {
	if g.recorder.KeepsResults() {
		write := g.resultWrite(outcome, began, took, err)
		g.sent = &write
		g.confirmed = g.recorder.store.SendResult(write)
	}
}

// ResendResult repeats the write of RecordResult until a majority confirms the write, ctx ends, or
// the channel stop is closed. It returns true if a majority has confirmed the result, unless it has
// seen that a scan has reported the run as lost. After true, no scan will report the run. So if the
// run was interrupted, the caller must report it as lost.
//
// Suppose that this replica is cut off at 03:00. At 03:01, a scan reports the run as lost, and
// marks the tick as lost on the nodes. At 03:02 this replica is back, and its result overwrites the
// mark. If the caller then reported the run, the run would be reported twice. So before each write,
// ResendResult reads the tick from a majority, and looks for the mark. It remembers the mark across
// tries, because even an unconfirmed write can overwrite the mark.
//
// A second report remains possible after a short outage. The client retries the original write of
// RecordResult for a minute, and that write can overwrite the mark before ResendResult reads it.
func (g *Grant) ResendResult(ctx context.Context, stop <-chan struct{}) (closed bool) {
	store := g.recorder.store
	reported := false
	isReport := func(r ledger.LateRead) bool { return r.Lost != "" }
	for g.sent != nil && clock.SleepUnless(ctx, confirmInterval, stop) {
		records, _ := store.ReadJob(ctx, g.sent.Job)
		if !records.Answered() {
			continue
		}
		reported = reported || slices.ContainsFunc(records.Tick(g.sent.Tick, 0), isReport)
		confirmed, err := store.CommitResult(ctx, *g.sent)
		if confirmed || err != nil {
			return confirmed && !reported
		}
	}
	return false
}

// AwaitResult waits until the result of RecordResult has reached the nodes, for at most
// NodeTimeout. It returns false only if a result was sent but no majority has confirmed that
// result.
func (g *Grant) AwaitResult() bool { return g.confirmed == nil || g.confirmed() }

// RecordRetry stores on the nodes that a call of the job's function has failed and will be retried.
// It sends the error, the number of failed calls, and the time of the next call. It does not block.
func (g *Grant) RecordRetry(failed int, next time.Time, err error) {
	if g.recorder.KeepsResults() {
		g.recorder.store.WriteRetry(g.recorder.job, g.At.UnixMilli(), jobscript.Retry{
			Fencing: g.Fencing, Failed: failed, Next: next,
			Err: storedError(err)})
	}
}

// errPaused is stored as the error of a paused tick.
var errPaused = errors.New(jobscript.StatePause)

// recordPaused stores a run result with the outcome "skip" for a paused tick. With it, one node's
// answer shows a peek that the tick is closed; see package roster.
func (g *Grant) recordPaused() { g.RecordResult(jobscript.OutcomeSkip, g.At, 0, errPaused) }

// confirmInterval is the time between two tries of ConfirmResult.
const confirmInterval = time.Second

// ConfirmResult stores the result of a run whose Grant has Repeatable set, and blocks until a
// majority has the result. The caller keeps the run lock meanwhile, because a replica that finds
// neither a run lock nor a result starts another attempt.
//
// If ctx ends first, ConfirmResult returns, and a goroutine keeps trying. That goroutine stops when
// the second context, background, ends.
func (g *Grant) ConfirmResult(
	ctx, background context.Context,
	outcome string, began time.Time, took time.Duration, err error,
) {
	write := g.resultWrite(outcome, began, took, err)
	var stored atomic.Bool
	g.confirmed = stored.Load
	settled := func(ctx context.Context) bool {
		confirmed, err := g.recorder.store.CommitResult(ctx, write)
		stored.Store(confirmed)
		return confirmed || err != nil
	}
	for !settled(context.WithoutCancel(ctx)) {
		if !clock.Sleep(ctx, confirmInterval) {
			go func() {
				for clock.Sleep(background, confirmInterval) {
					if settled(background) {
						return
					}
				}
			}()
			return
		}
	}
}

// resultWrite returns the message that stores a run result.
func (g *Grant) resultWrite(
	outcome string, began time.Time, took time.Duration, err error,
) jobstore.Result {
	run := jobscript.RunResult{Fencing: g.Fencing, Attempt: g.Attempt, Outcome: outcome, Began: began,
		Took: took, Owner: g.owner}
	if err != nil {
		run.Err = storedError(err)
	}
	return jobstore.Result{Job: g.recorder.job, Schedule: g.recorder.stored, Tick: g.At.UnixMilli(),
		Result: run}
}
