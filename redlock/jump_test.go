package redlock_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// Tests in which the clocks of most nodes jump ahead, or seem to.

func (f *fixture) stepAllNodes(d time.Duration) {
	for _, n := range f.nodes {
		n.StepClock(d)
	}
}

// The holder is cut off, so it sees neither the jump nor the loss of its key.
func TestAJumpOfAllNodesGivesNoSecondHolder(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		for _, c := range []struct{ ttl, idle, jump time.Duration }{
			{10 * time.Second, 0, time.Hour},
			{10 * time.Second, 0, 2 * time.Second},
			{time.Second, 0, 300 * time.Millisecond},
			{4 * time.Second, 8 * time.Second, 900 * time.Millisecond}, // most of it passes for slewing
		} {
			t.Run(fmt.Sprintf("nodes=%d/ttl=%v/jump=%v", nodes, c.ttl, c.jump), func(t *testing.T) {
				t.Parallel()
				inBubble(t, nodes, func(f *fixture) {
					f.admitAll()
					a, b := f.process(redlock.Config{}), f.process(redlock.Config{})
					f.warmUp(&b.user)
					time.Sleep(c.idle)
					la := f.mustLock(&a.user, "k", redlock.WithTTL(c.ttl))
					for i := range nodes {
						a.cut(i)
					}
					f.stepAllNodes(c.jump)
					lb, err := b.Lock(f.withTimeout(11*time.Second), "k")
					f.wantErr(err)
					f.wantAtMostOneValid(la, lb)
				})
			})
		}
	}
}

func TestAJumpDelaysLocksInProportionAndEndsNone(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		f.admitAll()
		a := f.process(redlock.Config{TTL: 10 * time.Second, MaxTTL: time.Hour})
		held := f.mustLock(&a.user, "held")
		f.stepAllNodes(time.Second)
		began := time.Now()
		f.wantNoVote(f.tryLock(&a.user, "k"))
		if n := f.countNotVoting(f.process(redlock.Config{})); n != 0 {
			f.Error("the node does not vote for another client")
		}
		_, err := a.Lock(f.withTimeout(time.Minute), "k")
		f.wantErr(err)
		f.wantTook(began, 6*time.Second, 7*time.Second)
		f.wantHeld(held)
	})
}

// A virtual machine resumes after a minute, and its clock is set a little later.
func TestAPausedMachineGoesOnOnceItsClockIsSet(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		f.admitAll()
		a := f.process(redlock.Config{TTL: 10 * time.Second, MaxTTL: time.Hour})
		f.warmUp(&a.user)
		f.stepAllNodes(time.Minute)
		f.wantNoVote(f.tryLock(&a.user, "k"))
		time.Sleep(15 * time.Second)
		f.wantNoVote(f.tryLock(&a.user, "k"))
		a.machine.step(time.Minute)
		f.wantErr(f.tryLock(&a.user, "k"))
	})
}

func TestASmallJumpDoesNotShortenTheWaitAfterALargeOne(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		f.admitAll()
		a := f.process(redlock.Config{})
		f.warmUp(&a.user)
		for _, jump := range []time.Duration{time.Minute, 400 * time.Millisecond, 0, 0, 0, 0} {
			f.stepAllNodes(jump)
			f.wantNoVote(f.tryLock(&a.user, "k"))
			time.Sleep(time.Second)
		}
	})
}
