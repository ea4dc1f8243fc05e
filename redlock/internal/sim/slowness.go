package sim

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// A Slowness is a way in which a healthy system answers late.
type Slowness int

// The kinds of slowness.
const (
	LongTrips      Slowness = iota + 1 // each node's round trip keeps changing
	StalledNodes                       // each node keeps stalling, as under a CPU limit
	StalledClients                     // so does each client: its messages wait, but not its timers
)

const (
	maxSlowness = 700 * time.Millisecond // the longest round trip or stall
	maxRunTime  = 40 * time.Millisecond  // between two stalls
)

// slowDown applies the scenario's slowness until the actors have ended.
func (inj *faultInjector) slowDown() {
	var all sync.WaitGroup
	defer all.Wait()
	repeat := func(step func(*rand.Rand)) {
		r := rand.New(rand.NewPCG(inj.rand.Uint64(), 0))
		all.Go(func() {
			for {
				step(r)
				inj.counts.FaultChanges.Add(1)
				select {
				case <-time.After(upTo(r, maxRunTime)):
				case <-inj.done:
					return
				}
			}
		})
	}
	switch inj.Slowness {
	case LongTrips:
		for _, n := range inj.nodes {
			repeat(func(r *rand.Rand) {
				trip := pick(r, maxSlowness, upTo(r, maxSlowness), time.Millisecond)
				delayBothWays(n.Faults(), fakenode.Fixed(trip/2))
				time.Sleep(upTo(r, 2*inj.TTL))
			})
		}
	case StalledNodes:
		for _, n := range inj.nodes {
			repeat(func(r *rand.Rand) {
				n.Pause()
				time.Sleep(upTo(r, maxSlowness))
				n.Resume()
			})
		}
	case StalledClients:
		for _, c := range inj.clients {
			repeat(func(r *rand.Rand) { c.stall(upTo(r, maxSlowness)) })
		}
	}
}

// stall holds up the client's messages for d, and returns then.
func (c *client) stall(d time.Duration) {
	end := time.Now().Add(d)
	for _, link := range c.links {
		delayBothWays(link.Faults(), func() time.Duration { return max(time.Until(end), 0) })
	}
	time.Sleep(d)
}

func delayBothWays(f *fakenode.Faults, delay func() time.Duration) {
	f.DelayRequests(delay)
	f.DelayReplies(delay)
}

// mustProgress reports whether a majority of the nodes always answers.
func (s *Scenario) mustProgress() bool {
	return s.Slowness != 0 || s.hasConditions() || s.Scene.keepsLocks()
}

// requireProgress records err as a violation if a majority always answers.
func (cl *cluster) requireProgress(actorID, what string, err error) {
	if cl.mustProgress() && err != nil {
		cl.checker.violation("%s: %s, although a majority answers: %v", actorID, what, err)
	}
}
