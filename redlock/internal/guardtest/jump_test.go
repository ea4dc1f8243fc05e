package guardtest

import (
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// Tests in which the clocks of most nodes jump ahead, or seem to.

func stepAllNodes(f *fixture.Fake, d time.Duration) {
	for _, n := range f.Nodes {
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
				fixture.InBubble(t, nodes, func(f *fixture.Fake) {
					f.AdmitAll()
					a, b := f.Process(redlock.Config{}), f.Process(redlock.Config{})
					f.WarmUp(&b.User)
					time.Sleep(c.idle)
					la := f.MustLock(&a.User, "k", redlock.WithTTL(c.ttl))
					for i := range nodes {
						a.Cut(i)
					}
					stepAllNodes(f, c.jump)
					lb, err := b.Lock(f.WithTimeout(11*time.Second), "k")
					f.WantErr(err)
					f.WantAtMostOneValid(la, lb)
				})
			})
		}
	}
}

func TestAJumpDelaysLocksInProportionAndEndsNone(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		f.AdmitAll()
		a := f.Process(redlock.Config{TTL: 10 * time.Second, MaxTTL: time.Hour})
		held := f.MustLock(&a.User, "held")
		stepAllNodes(f, time.Second)
		began := time.Now()
		f.WantNoVote(f.TryLock(&a.User, "k"))
		if n := countNotVoting(f, f.Process(redlock.Config{})); n != 0 {
			f.Error("the node does not vote for another client")
		}
		_, err := a.Lock(f.WithTimeout(time.Minute), "k")
		f.WantErr(err)
		f.WantTook(began, 6*time.Second, 7*time.Second)
		f.WantHeld(held)
	})
}

// A virtual machine resumes after a minute, and its clock is set a little later.
func TestAPausedMachineGoesOnOnceItsClockIsSet(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		f.AdmitAll()
		a := f.Process(redlock.Config{TTL: 10 * time.Second, MaxTTL: time.Hour})
		f.WarmUp(&a.User)
		stepAllNodes(f, time.Minute)
		f.WantNoVote(f.TryLock(&a.User, "k"))
		time.Sleep(15 * time.Second)
		f.WantNoVote(f.TryLock(&a.User, "k"))
		a.Machine.Step(time.Minute)
		f.WantErr(f.TryLock(&a.User, "k"))
	})
}

func TestASmallJumpDoesNotShortenTheWaitAfterALargeOne(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		f.AdmitAll()
		a := f.Process(redlock.Config{})
		f.WarmUp(&a.User)
		for _, jump := range []time.Duration{time.Minute, 400 * time.Millisecond, 0, 0, 0, 0} {
			stepAllNodes(f, jump)
			f.WantNoVote(f.TryLock(&a.User, "k"))
			time.Sleep(time.Second)
		}
	})
}
