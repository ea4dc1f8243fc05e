package runs

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
)

const (
	// retakeInterval is shorter than the pause of a claim, so that a run usually gets its lock back
	// before a tick that waits for the same nodes.
	retakeInterval = 25 * time.Millisecond
	// maxHeldInterval is the longest pause while the lock has another holder.
	maxHeldInterval = time.Second
	// maxRetakes is how many runs ask healthy nodes at a time.
	maxRetakes = 32
)

// A Keeper takes the run locks of tasks again after they were lost. Until then, only
// claim.Claimer.RunsHere prevents another run, and only on this replica.
//
// An outage costs all runs their locks together. So while the nodes fail, the runs take turns to
// ask, and a thousand of them send no more requests than one.
type Keeper struct {
	access   backend.Access
	failing  atomic.Bool // the latest request found no majority
	turn     Semaphore   // held during a request to failing nodes, and the pause after it
	requests Semaphore
}

// NewKeeper returns a Keeper. It starts a goroutine only for a run that has lost its lock.
func NewKeeper(access backend.Access) *Keeper {
	return &Keeper{access: access, turn: make(Semaphore, 1), requests: make(Semaphore, maxRetakes)}
}

// keep takes a run lock again whenever it is lost. stop ends that, and returns the newest lock.
func (k *Keeper) keep(tick Tick, lock *redlock.Lock) (stop func() *redlock.Lock) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	unwatch := context.AfterFunc(lock.Context(), func() {
		defer close(done)
		for next := k.retake(ctx, tick); next != nil; next = k.retake(ctx, tick) {
			lock = next
			select {
			case <-lock.Context().Done():
			case <-ctx.Done():
			}
		}
	})
	return func() *redlock.Lock {
		cancel()
		if !unwatch() {
			<-done
		}
		return lock
	}
}

// retake acquires the run lock. It returns nil if ctx ends or the client is closed first.
func (k *Keeper) retake(ctx context.Context, tick Tick) *redlock.Lock {
	log := k.access.Logger.With("job", safetext.Text(tick.Job), "at", tick.At)
	warn := sync.OnceFunc(func() {
		log.Warn("schedule: runs overlap: another replica started the job while this run had lost"+
			" its lock", "advice", "check the effects of both runs")
	})
	for pause := retakeInterval; ctx.Err() == nil; {
		lock, err := k.tryInTurn(ctx, tick, warn)
		switch {
		case err == nil:
			log.Info("schedule: run has its lock again")
			return lock
		case errors.Is(err, redlock.ErrClosed):
			return nil
		case errors.Is(err, redlock.ErrHeld):
			clock.SleepUnless(ctx, pause, k.access.Done)
			pause = min(2*pause, maxHeldInterval)
		}
	}
	return nil
}

// tryInTurn calls try: one run at a time while the nodes fail, and otherwise several.
func (k *Keeper) tryInTurn(ctx context.Context, tick Tick, warn func()) (*redlock.Lock, error) {
	if !k.requests.AcquireUnless(ctx.Done()) {
		return nil, ctx.Err()
	}
	defer k.requests.Release()
	if !k.turn.AcquireUnless(ctx.Done()) {
		return nil, ctx.Err()
	}
	if k.failing.Load() {
		defer k.turn.Release()
		clock.SleepUnless(ctx, retakeInterval, k.access.Done)
	} else {
		k.turn.Release()
	}
	return k.try(ctx, tick, warn)
}

// try asks for the run lock once. It calls warn if another replica has started the job meanwhile.
func (k *Keeper) try(ctx context.Context, tick Tick, warn func()) (*redlock.Lock, error) {
	lock, err := k.access.TryLock(ctx, keyspace.RunLock+tick.Job)
	held := errors.Is(err, redlock.ErrHeld)
	k.failing.Store(err != nil && !held)
	round, _ := errors.AsType[*redlock.RoundError](err)
	overtaken := held && round != nil && round.Holder != k.access.Identity
	if err == nil { // another run may have come and gone
		records, _ := k.access.Store.ReadJob(ctx, tick.Job)
		overtaken = records.HasRunAfter(tick.At.UnixMilli())
	}
	if overtaken {
		warn()
	}
	return lock, err
}
