package guard

import (
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A nodeClock tracks the clock of one node.
type nodeClock struct {
	*env
	onStep func(wallShift, limit time.Duration) // see clockWatch.attributeStep

	mu         sync.Mutex    // guards the fields below
	skew       vote.Skew     // the node's clock relative to the local monotonic clock
	step       time.Duration // the last step, unless it was attributed to the local clock
	stepAt     clock.Reading // when the step was detected
	beforeStep time.Duration // the time of the sample before that, by the local monotonic clock
	jump       dataset.Jump  // of all jumps of most nodes, the one with the longest wait
}

// sample reads the node's time from the first reply in the batch that contains a time. It returns
// true if that reply shows a step of the node's clock, or if the wait after an earlier step has not
// ended.
//
// For a test server, sample always returns false. A test may set the clock of miniredis, but that
// is harmless, because miniredis does not use that clock to expire keys.
func (c *nodeClock) sample(
	batch *redisnode.Batch, sent, received clock.Reading, testServer bool,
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
	if !settings.Guard || testServer {
		return false // there is no quarantine, but Offset still needs the skew
	}
	if step == 0 {
		return c.left(received) > 0
	}
	c.step = step
	c.stepAt = received
	c.beforeStep = before.At
	go c.onStep(sample.Own-before.Own, limit)
	return true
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
	return max(c.stepLeft(now), c.jumpLeft(c.jump, now))
}

// stepLeft returns the rest of the wait after the node's own last step. Called with c.mu held.
func (c *nodeClock) stepLeft(now clock.Reading) time.Duration {
	if c.step == 0 {
		return 0
	}
	return max(0, c.commands.LargestMaxTTL()-now.Since(c.stepAt))
}

func (c *nodeClock) jumpLeft(j dataset.Jump, now clock.Reading) time.Duration {
	return j.WaitLeft(now, c.settings.DriftFactor, c.commands.LargestMaxTTL())
}

// asJump describes the node's last step as one that most nodes have shown.
func (c *nodeClock) asJump(wallShift, limit time.Duration) dataset.Jump {
	c.mu.Lock()
	defer c.mu.Unlock()
	slew := float64(c.stepAt.Mono-c.beforeStep) * vote.SlewRate(c.settings.DriftFactor)
	return dataset.Jump{Step: c.step, Slew: time.Duration(slew), Limit: limit,
		From: clock.Reading{Mono: c.stepAt.Mono, Wall: c.stepAt.Wall - wallShift}}
}

// addJump starts the wait after a jump, unless the wait after an earlier one ends later.
func (c *nodeClock) addJump(j dataset.Jump) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := c.now(); c.jumpLeft(j, now) > c.jumpLeft(c.jump, now) {
		c.jump = j
	}
}

// stepError returns the refusal of a node whose clock was stepped.
func (c *nodeClock) stepError() error {
	return &dataset.WaitError{Left: c.quarantineLeft(c.now()), Stepped: true}
}

// lastStep returns the size of the node's last clock step, and when it was detected.
func (c *nodeClock) lastStep() (step time.Duration, at clock.Reading) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.step, c.stepAt
}

// compareStep returns two results. The result same is true if the node showed a step of this size
// less than the largest MaxTTL ago. The result silent is true if the node's last sample was taken
// before the given time.
//
// An older step does not count. Suppose that the clock of one of three nodes jumps by an hour on
// Monday, and the clock of a second node does so on Friday. If Monday's step still counted, a
// majority would show the same step on Friday. The client would take that for a pause of the local
// clocks, and would not quarantine the second node.
func (c *nodeClock) compareStep(step, limit time.Duration, at clock.Reading) (same, silent bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	same = c.stepLeft(c.now()) > 0 && vote.SameStep(c.step, step, limit)
	return same, c.skew.Known && c.skew.At < at.Mono
}

// clearStep forgets the node's last step if it has this size, and reports whether it did. The
// caller has attributed a step of this size to the local clocks, and the last argument says when.
//
// clearStep keeps a step that happened after that time. Suppose that a pause of the local clocks is
// detected at 03:00. The node answers at 03:05 without a step, and shows a step of the same size at
// 03:10. The pause cannot explain that step, so the node needs its quarantine.
func (c *nodeClock) clearStep(step, limit, before time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.beforeStep >= before || !vote.SameStep(c.step, step, limit) {
		return false
	}
	c.step = 0
	return true
}
