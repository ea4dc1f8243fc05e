package claim

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/roster"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/slots"
)

// While a tick waits for a slot, this replica checks on the nodes whether another replica has taken
// the tick. Without these checks, the queue of a busy replica would fill with ticks that have
// already run elsewhere. These constants say how often a tick is checked.
const (
	// minCheckDelay and maxCheckDelay bound the time between two checks of a tick.
	minCheckDelay = 250 * time.Millisecond
	maxCheckDelay = 10 * time.Second
	// checkSpacing makes that time longer for a long queue: 200 checks a second for all ticks.
	checkSpacing = 5 * time.Millisecond
)

// AwaitSlot blocks until the pool grants t a slot, which the caller must release. It fails if
// another replica has taken the tick, the tick has no time left, or ctx ends. It writes nothing to
// the nodes.
//
// If the argument last is true, t queues behind all ticks that become due before t's Grace ends.
// The caller passes true if t has already had a slot several times, and each claim has ended with
// ErrTickUndecided. Such a tick may stay stuck for its whole Grace, so other ticks go first.
func (c *Claimer) AwaitSlot(
	ctx context.Context, pool *slots.Pool, t Tick, last bool,
) (*slots.Slot, error) {
	wait, stop := context.WithTimeout(ctx, t.TimeLeft(c.Now()))
	defer stop()
	place := c.place.enter(t.At)
	if last {
		place = t.At.Add(t.Grace)
	}
	slot := pool.Request(slots.Request{Job: c.Job, At: t.At, Place: place, Ready: stop})
	for !slot.Granted() && c.sleep(wait, checkDelay(t.TimeLeft(c.Now()), pool.Waiting())) {
		if err := c.checkTaken(wait, t); err != nil {
			slot.Release()
			return nil, err
		}
		// A job that has just missed ticks gets an earlier place in the queue; see the type place.
		// A replica that has just started has not seen those ticks, so it reads them from the nodes
		// once. A tick that must go last does not move up.
		if !last && c.place.needsHistory() {
			slot.MoveUp(c.place.enter(c.firstMissed(wait, t)))
		}
	}
	if ctx.Err() == nil && slot.Granted() {
		return slot, nil
	}
	slot.Release()
	if err := ctx.Err(); err != nil {
		return nil, c.NoQuorumError(ErrTickUndecided, t, quorum.Failure{Err: err}, "")
	}
	c.Causes.Note(t.At, ledger.CauseSlot)
	return nil, c.NoQuorumError(ErrTickUndecided, t, quorum.Failure{}, "not sent to the nodes:"+
		" no slot became free in time; raise the limit of concurrent runs, or add replicas")
}

// checkDelay returns the time until the next check of whether another replica has taken a queued
// tick. The argument waiting is the length of the queue.
//
// The delay has jitter, and gets shorter as the tick's time runs out, so that the last check comes
// near the end. If another replica runs the tick after the last check, this replica wrongly logs
// that the tick found no slot.
func checkDelay(timeLeft time.Duration, waiting int) time.Duration {
	d := max(min(timeLeft/2, maxCheckDelay), minCheckDelay, time.Duration(waiting)*checkSpacing)
	return d - queueDelay(d)
}

// checkTaken returns ErrTickTaken if the nodes show that t is committed.
func (c *Claimer) checkTaken(ctx context.Context, t Tick) error {
	return c.sightingError(t,
		roster.Peek(ctx, c.Access.Store, []jobstore.TickID{{Job: c.Job, At: t.ID()}})[0])
}

const (
	// A tick needs no reservation while it has been due for less than ownerOnly. During that time,
	// most likely only the first replica in the roster tries the tick.
	ownerOnly = 50 * time.Millisecond
	// ReservationTTL is how long a reservation lasts at most.
	ReservationTTL = time.Second
)

// ErrReserved means that another replica has a slot for the tick, and is about to claim it.
var ErrReserved = errors.New("schedule: another replica has a slot for the tick")

// Reserve takes a short lock on the nodes, so that only one replica at a time reads the job's row
// from the database and claims a queued tick. Suppose that ten busy replicas have queued the tick
// of 03:00, and that all get a slot at 03:05. Without a reservation, all ten would read the row,
// although only one can run the tick.
//
// The error matches ErrTickTaken or ErrReserved. After a success, the caller must call free when
// its claim has ended. A reservation only saves work, so Reserve also succeeds if the nodes fail.
func (c *Claimer) Reserve(ctx context.Context, t Tick) (free func(), err error) {
	if !c.Rank.HasPeers() || c.Now().Sub(t.At) < ownerOnly {
		return func() {}, nil
	}
	// After ErrReserved, the caller pauses for ReservationTTL and then queues again. A tick with
	// little time left might be missed that way, so such a tick ignores reservations.
	if err := c.checkTaken(ctx, t); err != nil || t.TimeLeft(c.Now()) < 4*ReservationTTL {
		return func() {}, err
	}
	ttl := min(ReservationTTL, c.Access.MaxTTL)
	out := c.Access.Engine.Acquire(ctx, quorum.Claim{Name: keyspace.Reservation + c.Job,
		Token: vote.NewToken(c.Access.Identity), TTL: ttl, Deadline: time.Now().Add(ttl / 2)})
	// Split votes also show that other replicas have a slot for the tick.
	if out.Verdict == vote.Held || out.Verdict == vote.Split {
		return nil, ErrReserved
	}
	return out.Abandon, nil
}

// ErrRunEnded ends the claim of a tick whose OwnRun has ended. The tick now needs a slot.
var ErrRunEnded = errors.New("schedule: the previous run has ended")

// yieldToOwnRun handles a tick that became due while this replica was running the same job; see
// Tick.OwnRun. It commits the tick as skipped. If c.WaitForRun is set, it returns ErrTickWaits
// instead. The caller holds the claim lock.
//
// Such a tick is claimed without a slot, so yieldToOwnRun never starts a run. Suppose that the
// previous run ends during the claim, and that its slot goes to another job. Starting the tick now
// would exceed the limit of concurrent runs. So yieldToOwnRun returns ErrRunEnded, and the caller
// queues the tick for a slot.
func (c *Claimer) yieldToOwnRun(
	ctx context.Context, t Tick, out jobstore.Outcome, ttl time.Duration,
) result {
	held := c.takenError(t, out.Token, jobscript.StateSkip).Cause
	switch {
	case t.OwnRun.Remaining() <= 0:
		return result{final: true, err: ErrRunEnded}
	case c.WaitForRun:
		return result{final: true, err: &Error{Kind: ErrTickWaits, Job: c.Job, At: t.At, Cause: held}}
	}
	return c.commitSkipped(ctx, t, out, ttl, held)
}

// blocksSlot reports whether a claim should give up early, because the claim is stuck and holds a
// slot that other ticks could use. The argument tried is the time since the first try, and err is
// the error of the last try.
//
// Suppose that the tick of 03:00 waits for a slot. At 03:01, one of three nodes stops, and another
// restarts empty. Only one node can now say whether 03:00 has run, so every claim of that tick
// fails. The tick of 03:02 depends on no lost data, and could run in the slot.
//
// If a majority of the nodes is down, no other tick could start either, so the result is false.
func (t Tick) blocksSlot(tried time.Duration, err error) bool {
	onlyThisTickIsStuck := errors.Is(err, ErrTickUndecided) && !lacksMajority(err)
	return t.InSlot && tried >= time.Second && onlyThisTickIsStuck
}

// A ForgottenError ends the claim of a tick that no replica can start on time any more. Too many
// nodes have lost their data, so no majority can show that the tick has not run; see isForgotten.
// Further tries would fail too, and would only occupy a slot that other ticks need.
type ForgottenError struct{ error }

func (e ForgottenError) Unwrap() error { return e.error }

// isForgotten reports whether fewer than a majority of the nodes can still know whether the tick
// has run. A node counts as having lost its data only if the node has granted the claim, and its
// reply shows the loss. Any other node may still have its data.
func isForgotten(reads []vote.Read) bool {
	mayKnow := 0
	for _, r := range reads {
		if !r.Answered || !r.Granted || r.Knows {
			mayKnow++
		}
	}
	return mayKnow < vote.Majority(len(reads))
}
