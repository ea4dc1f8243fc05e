package sim

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

// A Scene is one thing that happens to a service whose calls do not wait for each other. Random
// faults would hardly ever add up to it.
type Scene string

// The scenes. The method of stage with the same name says what each requires.
const (
	HotName        Scene = "hot name"
	OldPrimary     Scene = "old primary"
	SharedServer   Scene = "shared server"
	RollingRestart Scene = "rolling restart"
	BrokenLink     Scene = "broken link"
)

// NewSceneScenario returns the scenario of a seed for a scene. It has the default timeouts.
func NewSceneScenario(scene Scene, seed uint64) *Scenario {
	s := &Scenario{Seed: seed, Scene: scene, Guard: true, TTL: redlock.DefaultTTL}
	r := s.rand(scenarioStream)
	s.Nodes = pick(r, 3, 3, 3, 5)
	s.Clients = 2
	s.Names = 1 + r.IntN(3)
	s.Events = 20 + r.IntN(20)
	s.Latency = pick[time.Duration](r, 1, 5, 20) * time.Millisecond
	s.Load = r.IntN(2) == 0
	s.Redials = r.IntN(2) == 0
	switch scene {
	case HotName:
		s.Nodes = pick(r, 1, s.Nodes, s.Nodes)
		s.Clients = pick(r, 1, 1, 2, 3)
		s.Names = pick(r, 1, 1, 2)
		s.Events *= 6
		s.TTL = pick(r, s.TTL/2, s.TTL)
		if r.IntN(10) == 0 { // enough calls to keep the name hot for a whole TTL
			s.TTL = 4 * time.Second
			s.Latency = 20 * time.Millisecond
			s.Clients = 1
			s.Events = 600
		}
	case OldPrimary:
		s.Nodes = pick(r, 1, 1, 3)
		s.Names++
		s.Events *= 3
	case SharedServer:
		s.TrustReplicas = r.IntN(2) == 0
	case RollingRestart:
		s.TTL = pick(r, s.TTL, time.Minute)
	}
	s.NodeTimeout = min(s.TTL/4, 5*time.Second)
	return s
}

// keepsLocks reports whether each client always reaches a majority that has its keys. Then no lock
// may be lost, Extend must succeed, and Inspect must not call a held lock free.
func (s Scene) keepsLocks() bool { return s == HotName || s == RollingRestart || s == BrokenLink }

// A stage runs a Scene on a cluster.
type stage struct {
	*cluster
	rand   *rand.Rand      // only for the goroutine of runScene
	holder *client         // of kept
	kept   []*redlock.Lock // held until the scene ends; set before the first caller arrives
	calls  sync.WaitGroup  // until all calls have arrived and returned
}

// runScene runs a scenario with a Scene.
func (cl *cluster) runScene() {
	s := &stage{cluster: cl, rand: cl.rand(faultStream), holder: cl.clients[0]}
	for _, n := range cl.nodes {
		s.setLatency(n)
	}
	var checking sync.WaitGroup
	checking.Go(cl.checkPeriodically)
	checking.Go(cl.forgetCounters)
	switch cl.Scene {
	case HotName:
		s.hotName()
	case OldPrimary:
		s.oldPrimary()
	case SharedServer:
		s.sharedServer()
	case RollingRestart:
		s.rollingRestart()
	case BrokenLink:
		s.brokenLink()
	}
	s.calls.Wait()
	close(cl.done)
	checking.Wait()
	for _, c := range cl.clients {
		cl.checker.record(c.name, "close", c.Close())
	}
	time.Sleep(time.Minute) // until all messages have arrived
}

// trip returns the longest round trip without faults.
func (s *Scenario) trip() time.Duration { return 2 * s.Latency }

func (s *stage) setLatency(n *fakenode.Node) {
	shortest := pick(s.rand, s.Latency/2, s.Latency)
	delayBothWays(n.Faults(), fakenode.Jitter(s.rand.Uint64(), shortest, s.Latency))
}

// keep makes the holder take the first n names at once, so that their renewals share batches.
func (s *stage) keep(n int) {
	s.kept = make([]*redlock.Lock, n)
	var taking sync.WaitGroup
	for i := range s.kept {
		taking.Go(func() {
			l, err := s.holder.TryLock(context.Background(), lockName(i))
			if err != nil {
				s.checker.violation("at the start, cannot lock %q: %v", lockName(i), err)
				return
			}
			s.checker.won(l, s.holder.name, s.TTL)
			s.kept[i] = l
		})
	}
	taking.Wait()
	time.Sleep(time.Second) // until all nodes have answered
}

// besiege makes the second client wait for each kept lock, for d. It keeps what it wins.
func (s *stage) besiege(d time.Duration) {
	rival := s.newActor(s.clients[1], 0)
	for i := range s.kept {
		s.calls.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), d)
			defer cancel()
			l, err := rival.client.Lock(ctx, lockName(i))
			rival.recordResult("lock "+lockName(i), l, err, s.TTL)
		})
	}
}

// serve makes the scenario's calls arrive in the background, during about d. Some arrive together.
// Up to all of them are of the favorite kind.
func (s *stage) serve(d time.Duration, favorite func(*caller)) {
	r := s.Scenario.rand(actorStream)
	share := pick(r, 0.1, 0.5, 0.9, 1)
	s.calls.Go(func() {
		for i := range s.Events {
			time.Sleep(pick(r, 0, upTo(r, 4*d/time.Duration(s.Events))))
			c := &caller{actor: s.newActor(pick(r, s.clients...), 1+i), kept: s.kept}
			call := favorite
			if r.Float64() >= share {
				call = pick(r, allCalls...)
			}
			s.calls.Go(func() { call(c) })
		}
	})
}

// recordFault records a step of the scene.
func (s *stage) recordFault(what string) {
	s.counts.FaultChanges.Add(1)
	s.event("faults", what, nil)
}
