package guard

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// Redis expires keys by the node's wall clock. If that clock is stepped, the node drops locks early
// or keeps them too long. Replies carry the node's time, so a client can detect a step against its
// own monotonic clock. The node is then quarantined for MaxTTL, and ql:node records this for all
// clients.
//
// If most nodes seem to have stepped together, the client's own clock may have been paused, as
// while a machine is suspended. So it starts no quarantine, which would stop all other clients. It
// shortens the validity of its locks by the time that its clock may have missed. The nodes' clocks
// may also really have jumped, so it waits before it takes another lock; see dataset.Jump.
//
// A client needs a sample from before a step and a sample from after it. So a new client notices no
// earlier step, and any other client notices a step only when it next contacts the node.

var errClockStepped = errors.New("its clock was stepped")

// maxAttributionWait is how long the clock watch waits for the other nodes to answer, before it
// blames a step on the node that showed it. After this machine was suspended, all nodes show the
// step, but their connections recover one by one. The client retries a failing node only at
// intervals of up to ProbeInterval, so the wait covers several of them.
const maxAttributionWait = 4 * redisnode.ProbeInterval

// A clockWatch decides whether a step happened on a node's clock or on the local one.
type clockWatch struct {
	*env
	guards []*Guard
	sample func(node int) // see NewGroup

	// busy is a mutex that guards the fields below. Several nodes can detect the same step at once.
	busy        chan struct{}
	localStep   time.Duration // the last step of the local clocks
	localStepAt time.Duration // when it was detected, by the monotonic clock
}

// attributeStep decides whose clock caused the step that g has detected. It first takes a new
// sample of every other node's clock, because a sample from before the step cannot show the step.
//
// The argument limit is the largest step that is ignored; see vote.StepLimit.
//
// wallShift is how far the local wall clock has moved against the monotonic clock. attributeStep
// only passes that value on, and does not take it as proof that the node's clock is steady. The
// node may run on this machine, and a step of the local wall clock is then a step of the node's
// too.
func (w *clockWatch) attributeStep(g *Guard, wallShift, limit time.Duration) {
	select {
	case w.busy <- struct{}{}:
		defer func() { <-w.busy }()
	case <-w.stopped:
		return
	}
	majority := vote.Majority(len(w.guards))
	for began := time.Now(); ; {
		step, at := g.clock.lastStep()
		if step == 0 {
			return // attributed to the local clocks in the meantime
		}
		// Suppose that this machine wakes at 03:00:00. Two of three nodes show the step at once, so
		// the step is attributed to the local clocks and cleared on both. The third node reconnects
		// at 03:00:02, and is now the only node that shows the step. Without this check, it would
		// get a needless quarantine.
		if w.localStep != 0 && g.clock.clearStep(w.localStep, limit, w.localStepAt) {
			return
		}
		w.sampleOthers(g)
		same, silent := w.countSteps(step, at, limit)
		switch {
		case same >= majority:
			w.awaitHolders(g.clock.asJump(wallShift, limit))
			w.attributeToLocal(step, wallShift, limit)
			return
		// Stop waiting once the silent nodes can no longer complete a majority.
		case same+silent < majority || time.Since(began) >= maxAttributionWait:
			w.attributeToNode(g, step)
			return
		}
		if !clock.SleepUnless(context.Background(), w.settings.Limits.MinorityWait, w.stopped) {
			return
		}
	}
}

// sampleOthers samples the clocks of all nodes except one. It waits at most MinorityWait.
func (w *clockWatch) sampleOthers(except *Guard) {
	var sampling sync.WaitGroup
	for _, g := range w.guards {
		if g != except {
			sampling.Go(func() { w.sample(g.index) })
		}
	}
	done := make(chan struct{})
	go func() { sampling.Wait(); close(done) }()
	select {
	case <-done:
	case <-time.After(w.settings.Limits.MinorityWait):
	}
}

// countSteps returns two counts. The result same counts the nodes that recently showed a step of
// this size. The result silent counts the other nodes that may still show the step, because their
// last sample was taken before the step was detected. The argument at is the time of that
// detection.
func (w *clockWatch) countSteps(
	step time.Duration, at clock.Reading, limit time.Duration,
) (same, silent int) {
	for _, g := range w.guards {
		if isSame, isSilent := g.clock.compareStep(step, limit, at); isSame {
			same++
		} else if isSilent {
			silent++
		}
	}
	return same, silent
}

// attributeToNode restarts the node's quarantine, so that other clients ignore its votes too.
func (w *clockWatch) attributeToNode(g *Guard, step time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), w.settings.Limits.RequestTimeout)
	defer cancel()
	if _, off := g.expected(); !off {
		// If this fails, only this client ignores the node's votes.
		_, _ = g.admit(ctx, dataset.ModeRenew, infoReply{})
	}
	if report := w.settings.OnHealthChange; report != nil {
		report(g.index, fmt.Errorf("%w by %v; not ready for %v",
			errClockStepped, step.Round(time.Millisecond), w.commands.LargestMaxTTL()))
	}
}

// awaitHolders keeps this client from counting any node while a jump can give a lock two holders.
func (w *clockWatch) awaitHolders(j dataset.Jump) {
	for _, g := range w.guards {
		g.clock.addJump(j)
	}
}

// attributeToLocal handles a step that most nodes show. The local clocks may have been paused, so
// the nodes keep voting for other clients.
//
// The callback OnLocalClockStep shortens the validity of each held lock. It gets only the part of
// the step by which the local wall clock has not advanced. Suppose that the machine was suspended
// for 15 s, and that its wall clock has advanced by those 15 s. The validity of each lock has then
// already fallen by 15 s. Given the whole step, the callback would subtract that time again.
func (w *clockWatch) attributeToLocal(step, wallShift, limit time.Duration) {
	w.localStep = step
	w.localStepAt = w.now().Mono
	for _, g := range w.guards {
		g.clock.clearStep(step, limit, math.MaxInt64)
	}
	// Skip the callback if the missed time is within the limit. A step of that size is ignored on a
	// node's clock too; see vote.StepLimit. The callback would log a needless warning, and could
	// discard the rounds that are in flight.
	if missed := step - wallShift; missed.Abs() > limit && w.settings.OnLocalClockStep != nil {
		w.settings.OnLocalClockStep(missed)
	}
}
