package member

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// Redis expires keys by the node's wall clock. If that clock is stepped, the node drops locks early
// or keeps them too long. Replies carry the node's time, so a client can detect a step against its
// own monotonic clock. The node is then quarantined for MaxTTL, and ql:node records this for all
// clients.
//
// If most nodes seem to have stepped together, the local clock is at fault: it stops while a
// machine is suspended. The nodes then keep voting, and the step is subtracted from the validity of
// this client's locks.

var errClockStepped = errors.New("its clock was stepped")

// A nodeClock tracks the clock of one node.
type nodeClock struct {
	*env
	onStep func(wallShift, limit time.Duration) // see clockWatch.attributeStep

	mu         sync.Mutex    // guards the fields below
	skew       vote.Skew     // the node's clock relative to the local monotonic clock
	step       time.Duration // the last step, unless it was attributed to the local clock
	stepAt     clock.Reading // when the step was detected
	beforeStep time.Duration // the time of the sample before that, by the local monotonic clock
}

// sample reads the node's time from the first reply in the batch that has it. It reports whether
// the node's clock was stepped, now or recently. That never applies to miniredis, whose keys do not
// expire by the clock that tests set.
func (c *nodeClock) sample(
	batch *redisnode.Batch, sent, received clock.Reading, miniredis bool,
) (stepped bool) {
	var nodeTime time.Duration
	for i := range batch.Calls {
		call := &batch.Calls[i]
		if call.Err == nil && call.Command.Script.Timed {
			nodeTime = script.NodeTime(call.Reply)
			break
		}
	}
	if nodeTime == 0 {
		return false
	}
	settings := &c.settings
	limit := vote.StepLimit(settings.MaxTTL, settings.DriftFactor)
	sample := vote.Sighting{Node: nodeTime, Sent: sent.Mono, Received: received.Mono,
		Own: received.Wall - received.Mono}
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.skew
	skew, step := before.Next(sample, limit, vote.SlewRate(settings.DriftFactor))
	c.skew = skew
	if !settings.Guard || miniredis {
		return false // there is no quarantine, but Offset still needs the skew
	}
	if step == 0 {
		return c.left(received) > 0
	}
	c.step, c.stepAt, c.beforeStep = step, received, before.At
	go c.onStep(sample.Own-before.Own, limit)
	return true
}

// sampleClock asks the node for its time, and waits for the answer.
func (m *member) sampleClock() {
	done := make(chan struct{})
	m.sender.submit(&Request{command: m.commands.Time(), to: doneReceiver(done),
		node: int16(m.index), deadline: m.Timestamp(time.Now().Add(m.Timeout()))})
	<-done
}

// A doneReceiver is closed when its one request is answered.
type doneReceiver chan struct{}

func (d doneReceiver) Receive(_ *Request, a Answer) {
	if !a.Late {
		close(d)
	}
}

// offset returns the node's wall clock minus the local one, if that is known.
func (c *nodeClock) offset(now clock.Reading) (offset time.Duration, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.skew.Known {
		return 0, false
	}
	return c.skew.Middle() - (now.Wall - now.Mono), true
}

// quarantineLeft returns how much longer the node may not vote because its clock was stepped.
func (c *nodeClock) quarantineLeft(now clock.Reading) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.left(now)
}

// left is quarantineLeft with c.mu held.
func (c *nodeClock) left(now clock.Reading) time.Duration {
	if c.step == 0 {
		return 0
	}
	return max(0, c.commands.LargestMaxTTL()-now.Since(c.stepAt))
}

// stepError returns the refusal of a node whose clock was stepped.
func (c *nodeClock) stepError() error {
	return &WaitError{Left: c.quarantineLeft(c.now()), Stepped: true}
}

// lastStep returns the size of the node's last clock step, and when it was detected.
func (c *nodeClock) lastStep() (step time.Duration, at clock.Reading) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.step, c.stepAt
}

// matchesStep reports whether the node's last step is about as large as the given one. Called with
// c.mu held.
func (c *nodeClock) matchesStep(step, limit time.Duration) bool {
	return vote.Together([]time.Duration{c.step}, step, limit) == 1
}

// compareStep reports whether the node recently showed a step of this size, and whether its last
// sample is older than at.
func (c *nodeClock) compareStep(step, limit time.Duration, at clock.Reading) (same, silent bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.left(c.now()) > 0 && c.matchesStep(step, limit), c.skew.Known && c.skew.At < at.Mono
}

// clearStep forgets the node's last step if it has this size, and the sample before it is older
// than before. It reports whether it did.
func (c *nodeClock) clearStep(step, limit, before time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.beforeStep >= before || !c.matchesStep(step, limit) {
		return false
	}
	c.step = 0
	return true
}

// Offset returns how far the local wall clock is behind the median of the nodes' clocks. The quorum
// clock is the wall clock plus this offset. It is unknown until a majority has answered once.
func (g *Group) Offset() (offset time.Duration, known bool) {
	now := g.now()
	var offsets []time.Duration
	for _, m := range g.members {
		if offset, known := m.clock.offset(now); known {
			offsets = append(offsets, offset)
		}
	}
	if len(offsets) < g.quorum() {
		return 0, false
	}
	slices.Sort(offsets)
	return offsets[len(offsets)/2], true
}

// maxAttributionWait is how long the clock watch waits for silent nodes before it attributes a step
// to one node. After this machine was suspended, all nodes show the step, but their connections
// recover one by one. A failing node recovers only with its next probe.
const maxAttributionWait = 4 * maxProbeInterval

// A clockWatch decides whether a step happened on a node's clock or on the local one.
type clockWatch struct {
	*env
	members []*member

	// busy is a mutex that guards the fields below. Several nodes can detect the same step at once.
	busy        chan struct{}
	localStep   time.Duration // the last step of the local clocks
	localStepAt time.Duration // when it was detected, by the monotonic clock
}

// attributeStep decides whose clock caused the step that m has detected. It first samples all other
// nodes, because their samples from before the step prove nothing.
//
// wallShift is how far the local wall clock has moved against the monotonic one. That alone proves
// nothing either, because the node may run on this machine.
func (w *clockWatch) attributeStep(m *member, wallShift, limit time.Duration) {
	select {
	case w.busy <- struct{}{}:
		defer func() { <-w.busy }()
	case <-w.stopped:
		return
	}
	majority := vote.Majority(len(w.members))
	for began := time.Now(); ; {
		step, at := m.clock.lastStep()
		if step == 0 {
			return // attributed to the local clocks in the meantime
		}
		if w.localStep != 0 && m.clock.clearStep(w.localStep, limit, w.localStepAt) {
			return // the last step of the local clocks, detected before this node answered again
		}
		w.sampleOthers(m)
		same, silent := w.countSteps(step, at, limit)
		switch {
		case same >= majority:
			w.attributeToLocal(step, wallShift, limit)
			return
		case same+silent < majority || time.Since(began) >= maxAttributionWait:
			w.attributeToNode(m, step)
			return
		}
		select {
		case <-time.After(w.settings.NodeTimeout):
		case <-w.stopped:
			return
		}
	}
}

// sampleOthers samples the clocks of all nodes except one. It waits at most NodeTimeout.
func (w *clockWatch) sampleOthers(except *member) {
	var sampling sync.WaitGroup
	for _, m := range w.members {
		if m != except {
			sampling.Go(m.sampleClock)
		}
	}
	done := make(chan struct{})
	go func() { sampling.Wait(); close(done) }()
	timer := time.NewTimer(w.settings.NodeTimeout)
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
	for _, m := range w.members {
		if isSame, isSilent := m.clock.compareStep(step, limit, at); isSame {
			same++
		} else if isSilent {
			silent++
		}
	}
	return same, silent
}

// attributeToNode restarts the node's quarantine, so that other clients ignore its votes too.
func (w *clockWatch) attributeToNode(m *member, step time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), w.settings.NodeTimeout)
	defer cancel()
	if _, off := m.guard.expected(); !off {
		// If this fails, only this client ignores the node's votes.
		_, _ = m.guard.admit(ctx, modeRenew, infoReply{})
	}
	m.notifier.healthChanged(fmt.Errorf("%w by %v; not voting for %v",
		errClockStepped, step.Round(time.Millisecond), w.commands.LargestMaxTTL()))
}

// attributeToLocal handles a step that most nodes show. The local clocks were paused, so the nodes
// keep voting. The callback gets only the part of the step that the local wall clock missed,
// because a lock's validity is already measured by that clock too.
func (w *clockWatch) attributeToLocal(step, wallShift, limit time.Duration) {
	w.localStep, w.localStepAt = step, w.now().Mono
	for _, m := range w.members {
		m.clock.clearStep(step, limit, math.MaxInt64)
	}
	if missed := step - wallShift; missed.Abs() > limit && w.settings.OnLocalClockStep != nil {
		w.settings.OnLocalClockStep(missed)
	}
}
