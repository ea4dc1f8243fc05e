package guard

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// Redis expires keys by the node's wall clock. If that clock is stepped, the node drops locks early
// or keeps them too long. Replies carry the node's time, so a client can detect a step against its
// own monotonic clock. The node is then quarantined for MaxTTL, and ql:node records this for all
// clients.
//
// If most nodes seem to have stepped together, the client assumes that its own clock has stopped,
// as it does while a machine is suspended or a container is frozen. The nodes then keep voting, and
// the step is subtracted from the validity of this client's locks.
//
// That is not safe if the nodes' clocks did jump, and a single node is always most nodes. Their
// keys have then expired early and no quarantine starts, so a rival can take a lock before its
// holder notices. The guarantees exclude such a jump. Any step goes unnoticed until a client that
// knew the node contacts it.

var errClockStepped = errors.New("its clock was stepped")

// maxAttributionWait is how long the clock watch waits for silent nodes before it attributes a step
// to one node. After this machine was suspended, all nodes show the step, but their connections
// recover one by one. A failing node recovers only with its next probe.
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

// attributeStep decides whose clock caused the step that g has detected. It first samples all other
// nodes, because their samples from before the step prove nothing.
//
// wallShift is how far the local wall clock has moved against the monotonic one. That alone proves
// nothing either, because the node may run on this machine.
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
		// Suppose that this machine wakes at 03:00:00, and that two of three nodes show the step at
		// once. The third reconnects at 03:00:02. Its step is the same one, although no other node
		// shows it any more.
		if w.localStep != 0 && g.clock.clearStep(w.localStep, limit, w.localStepAt) {
			return
		}
		w.sampleOthers(g)
		same, silent := w.countSteps(step, at, limit)
		switch {
		case same >= majority:
			w.attributeToLocal(step, wallShift, limit)
			return
		// Stop waiting once the silent nodes can no longer complete a majority.
		case same+silent < majority || time.Since(began) >= maxAttributionWait:
			w.attributeToNode(g, step)
			return
		}
		select {
		case <-time.After(w.limits.MinorityWait):
		case <-w.stopped:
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
	timer := time.NewTimer(w.limits.MinorityWait)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	}
}

// countSteps counts the nodes that recently showed a step of this size. Of the other nodes, it
// counts as silent those whose last sample is older than at.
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
	ctx, cancel := context.WithTimeout(context.Background(), w.limits.RequestTimeout)
	defer cancel()
	if _, off := g.expected(); !off {
		// If this fails, only this client ignores the node's votes.
		_, _ = g.admit(ctx, modeRenew, infoReply{})
	}
	if report := w.settings.OnHealthChange; report != nil {
		report(g.index, fmt.Errorf("%w by %v; not ready for %v",
			errClockStepped, step.Round(time.Millisecond), w.commands.LargestMaxTTL()))
	}
}

// attributeToLocal handles a step that most nodes show. The local clocks were paused, so the nodes
// keep voting.
//
// The callback gets only the part of the step that the local wall clock missed. If the machine was
// suspended for 15 s and its wall clock has caught up, the validity of each lock has already fallen
// by 15 s. The callback would subtract that time again.
func (w *clockWatch) attributeToLocal(step, wallShift, limit time.Duration) {
	w.localStep = step
	w.localStepAt = w.now().Mono
	for _, g := range w.guards {
		g.clock.clearStep(step, limit, math.MaxInt64)
	}
	if missed := step - wallShift; missed.Abs() > limit && w.settings.OnLocalClockStep != nil {
		w.settings.OnLocalClockStep(missed)
	}
}
