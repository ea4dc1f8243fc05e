package quorum

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// The clock watch. Redis ends keys by the wall clock of the node. If that clock jumps, the node
// forgets locks or keeps them too long. Replies carry the node's time. If it jumps against our
// monotonic clock, the node gives no vote to any client for MaxTTL, which ql:node records.
//
// If most nodes seem to have jumped together, it was our own clock, which stands still while a
// machine is suspended. Then the nodes keep their votes, and the jump is taken off the validity of
// our own locks.

// A nodeClock is what is known of the clock of a node. Guarded by sender.mu.
type nodeClock struct {
	skew      vote.Skew
	stepped   time.Duration // the last step that was charged to it
	steppedAt clock.Reading
	stepAfter time.Duration // when the sighting before that was, on our monotonic clock
}

var errClockStepped = errors.New("its clock was stepped")

// sight takes in the node's time from the first reply of a batch that has it, and reports whether
// the node's clock has jumped.
func (s *sender) sight(batch *Batch, sent, received clock.Reading) (stepped bool) {
	var nodeTime time.Duration
	for i := range batch.Calls {
		c := &batch.Calls[i]
		if c.Err == nil && c.Command.Script.Timed {
			nodeTime = script.NodeTime(c.Reply)
			break
		}
	}
	if nodeTime == 0 {
		return false
	}
	limit := vote.StepLimit(s.engine.set.MaxTTL, s.engine.set.DriftFactor)
	see := vote.Sighting{Node: nodeTime, Sent: sent.Mono, Received: received.Mono,
		Own: received.Wall - received.Mono}
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.clock.skew
	now, step := before.Next(see, limit, vote.SlewRate(s.engine.set.DriftFactor))
	s.clock.skew = now
	if !s.engine.set.Guard {
		return false // no rule of memory applies; the offset is known all the same
	}
	if step == 0 {
		return s.distrust(received) > 0
	}
	s.clock.stepped, s.clock.steppedAt, s.clock.stepAfter = step, received, before.At
	go s.engine.weigh(s, see.Own-before.Own, limit)
	return true
}

// distrust is how much longer the node gives no vote because its clock has jumped. Called with s.mu
// held.
func (s *sender) distrust(now clock.Reading) time.Duration {
	if s.clock.stepped == 0 {
		return 0
	}
	return max(0, s.engine.largest.Load().d-now.Since(s.clock.steppedAt))
}

// stepError is why a node whose clock was stepped gives no vote.
func (s *sender) stepError() error {
	now := s.engine.set.Clock.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	return &WaitError{Left: s.distrust(now), Stepped: true}
}

// weighMost is how long to wait for silent nodes before a step is put down to one node. If this
// machine was suspended, all nodes seem to have made the step, but their connections come back one
// by one: that of a failing node with its next probe.
const weighMost = 4 * probeMost

// weigh decides whose clock has jumped, the node's or ours. It first asks all other nodes for their
// time, because what they said before the jump says nothing. own is how far our wall clock has
// moved against our monotonic one. That alone proves nothing either, because the node may run on
// this machine.
func (e *Engine) weigh(first *sender, own, limit time.Duration) {
	select { // one at a time: several nodes may find the same step at once
	case e.weighing <- struct{}{}:
		defer func() { <-e.weighing }()
	case <-e.stopped:
		return
	}
	for began := time.Now(); ; {
		step, at := first.lastStep()
		if step == 0 {
			return // meanwhile found to be a step of our own clocks
		}
		if e.isOurs(first, limit) {
			return
		}
		e.askTimes(first)
		same, silent := e.stepsLike(step, at, limit)
		switch {
		case same >= e.Quorum():
			e.chargeUs(step, own, limit)
			return
		case same+silent < e.Quorum() || time.Since(began) >= weighMost:
			e.chargeNode(first, step)
			return
		}
		select {
		case <-time.After(e.set.NodeTimeout):
		case <-e.stopped:
			return
		}
	}
}

// isOurs reports whether the node's step is really the last one of our own clocks, which was found
// before this node answered again. If so, it clears the node's step. Called with e.weighing held,
// which guards e.ourStep.
func (e *Engine) isOurs(s *sender, limit time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	ours := e.ourStep != 0 && s.clock.stepAfter < e.ourStepAt &&
		vote.Together([]time.Duration{s.clock.stepped}, e.ourStep, limit) == 1
	if ours {
		s.clock.stepped = 0
	}
	return ours
}

// stepsLike counts the nodes which have made a step like this one not long ago, and of the others
// those that have not answered since at and could have.
func (e *Engine) stepsLike(step time.Duration, at clock.Reading, limit time.Duration) (
	same, silent int,
) {
	now := e.set.Clock.Now()
	for _, s := range e.senders {
		s.mu.Lock()
		switch {
		case s.distrust(now) > 0 && vote.Together([]time.Duration{s.clock.stepped}, step, limit) == 1:
			same++
		case s.clock.skew.Known && s.clock.skew.At < at.Mono:
			silent++
		}
		s.mu.Unlock()
	}
	return same, silent
}

// askTimes makes a sighting of all nodes but one. It waits at most NodeTimeout.
func (e *Engine) askTimes(but *sender) {
	var asked sync.WaitGroup
	for _, s := range e.senders {
		if s != but {
			asked.Go(s.askTime)
		}
	}
	done := make(chan struct{})
	go func() { asked.Wait(); close(done) }()
	timer := time.NewTimer(e.set.NodeTimeout)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	}
}

// chargeNode tells the others, through the node, that its clock has stepped.
func (e *Engine) chargeNode(s *sender, step time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), e.set.NodeTimeout)
	defer cancel()
	if _, off := s.expected(); !off {
		_, _ = s.admit(ctx, "renew", infoSeen{}) // if it fails, only this client ignores the node's votes
	}
	e.trouble(s.index, fmt.Errorf("%w by %v; not voting for %v",
		errClockStepped, step.Round(time.Millisecond), e.largest.Load().d))
}

func (s *sender) lastStep() (step time.Duration, at clock.Reading) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.clock.stepped, s.clock.steppedAt
}

// askTime makes one sighting, by an extend of nothing.
func (s *sender) askTime() {
	done := make(chan struct{})
	s.submit(&request{command: s.engine.extendMessage("ql:time", "", time.Millisecond, false),
		to: doneReceiver(done), node: int16(s.index),
		deadline: s.engine.moment(time.Now().Add(s.timeout))})
	<-done
}

type doneReceiver chan struct{}

func (d doneReceiver) answer(_ *request, a answer) {
	if !a.late {
		close(d)
	}
}

// chargeUs is for a step that most nodes seem to have made. It was our own clocks that stood still,
// so the nodes keep their votes. After a step forward every validity becomes shorter by the part
// that our wall clock does not show. The rest is taken off anyway, because that clock counts, too.
func (e *Engine) chargeUs(step, own, limit time.Duration) {
	e.ourStep, e.ourStepAt = step, e.set.Clock.Now().Mono
	for _, s := range e.senders {
		s.mu.Lock()
		if vote.Together([]time.Duration{s.clock.stepped}, step, limit) == 1 {
			s.clock.stepped = 0
		}
		s.mu.Unlock()
	}
	if unseen := step - own; unseen.Abs() > limit && e.set.OwnStep != nil {
		e.set.OwnStep(unseen)
	}
}

// Offset returns how far this machine's wall clock is behind the nodes' clocks, at the median. The
// quorum clock is the wall clock plus this offset. It is not known before a majority of the nodes
// has answered once.
func (e *Engine) Offset() (offset time.Duration, known bool) {
	own := e.set.Clock.Now()
	var all []time.Duration
	for _, s := range e.senders {
		s.mu.Lock()
		if s.clock.skew.Known {
			all = append(all, s.clock.skew.Middle()-(own.Wall-own.Mono))
		}
		s.mu.Unlock()
	}
	if len(all) < e.Quorum() {
		return 0, false
	}
	slices.Sort(all)
	return all[len(all)/2], true
}

// AskTime asks every node for its time, so that Offset is known and recent. It blocks until all
// have answered, at most NodeTimeout, or until ctx ends.
func (e *Engine) AskTime(ctx context.Context) {
	var asked sync.WaitGroup
	for _, s := range e.senders {
		asked.Go(s.askTime)
	}
	done := make(chan struct{})
	go func() { asked.Wait(); close(done) }()
	select {
	case <-done:
	case <-ctx.Done():
	case <-e.stopped:
	}
}
