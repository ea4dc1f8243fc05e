package ticksim

import (
	"math/rand/v2"
	"sync"
	"time"
)

// An operator changes the deployment, one event at a time. Replicas and nodes fail meanwhile.
type operator struct {
	*world
	rand              *rand.Rand
	current, previous config
	canaries          int
}

func newOperator(w *world) *operator {
	return &operator{world: w, rand: w.plan.rand(deployStream), current: w.firstConfig(),
		previous: w.firstConfig()}
}

func (o *operator) run() {
	events := []func(){o.deploy, o.deploy, o.rollBack, o.abortDeploy, o.canary, o.canary,
		o.reload, o.removeJob, o.stopAll, o.stopAll, o.stopAll, o.stopAll}
	for {
		o.pause(between(o.rand, 10*time.Second, 7*time.Minute))
		if o.isOver() {
			return
		}
		pick(o.rand, events...)()
	}
}

// order makes a slot do something, and waits until it is done.
func (o *operator) order(s *slot, do func()) {
	done := make(chan struct{})
	select {
	case s.orders <- func() { do(); close(done) }:
		<-done
	case <-o.over:
	}
}

// orderAll makes all slots do something at once. Each gets its own random time below d.
func (o *operator) orderAll(d time.Duration, do func(s *slot, jitter time.Duration)) {
	var all sync.WaitGroup
	for _, s := range o.slots {
		jitter := between(o.rand, 0, d)
		all.Go(func() { o.order(s, func() { do(s, jitter) }) })
	}
	all.Wait()
}

// roll replaces the processes of some slots, one after the other. An old process may still end a run
// after the new one has started.
func (o *operator) roll(slots []*slot, c config) {
	pace := pick(o.rand, 2*time.Second, 20*time.Second, 90*time.Second)
	for _, s := range slots {
		o.order(s, func() {
			s.now.redeploy()
			s.config = c
			s.start()
		})
		o.pause(between(o.rand, 0, pace))
	}
}

// deploy is a rolling deploy of a new version.
func (o *operator) deploy() {
	o.counts.event("rolling deploys")
	o.previous, o.current = o.current, o.current.next(o.rand)
	o.roll(o.slots, o.current)
}

// rollBack is a rolling deploy of the version before.
func (o *operator) rollBack() {
	o.counts.event("rollbacks")
	o.previous, o.current = o.current, o.previous
	o.roll(o.slots, o.current)
}

// abortDeploy gives some replicas a new version, and then the current one again.
func (o *operator) abortDeploy() {
	o.counts.event("deploys that were rolled back half way")
	some := o.slots[:1+o.rand.IntN(len(o.slots)-1)]
	o.previous = o.current.next(o.rand)
	o.roll(some, o.previous)
	o.pause(between(o.rand, 0, 3*time.Minute))
	o.roll(some, o.current)
}

// canary runs one more replica with a new version for a while. No process starts when it stops.
func (o *operator) canary() {
	o.counts.event("canaries that were withdrawn")
	o.previous = o.current.next(o.rand)
	s := newSlot(o.world, o.replicas+o.canaries, o.previous)
	o.canaries++
	o.pause(between(o.rand, 10*time.Second, 2*time.Minute))
	s.now.redeploy()
}

// reload makes the running replicas remove all jobs and add those of a new version.
func (o *operator) reload() {
	o.counts.event("reloads of all jobs at run time")
	o.previous, o.current = o.current, o.current.next(o.rand)
	o.orderAll(20*time.Second, func(s *slot, jitter time.Duration) {
		for _, j := range s.config {
			s.now.remove(j.name)
		}
		o.pause(jitter)
		s.config = o.current
		for _, j := range s.config {
			s.now.add(j)
		}
	})
}

// removeJob removes a job from the running replicas, and adds it again minutes later.
func (o *operator) removeJob() {
	o.counts.event("jobs removed and added again at run time")
	j, away := pick(o.rand, o.current...), between(o.rand, 10*time.Second, 5*time.Minute)
	o.orderAll(10*time.Second, func(s *slot, jitter time.Duration) {
		s.now.remove(j.name)
		o.pause(away + jitter)
		s.now.add(j)
	})
}

// stopAll shuts all replicas down or lets them crash. Sometimes they return with another version.
func (o *operator) stopAll() {
	o.counts.event("times when all replicas were down")
	down, crash := between(o.rand, 10*time.Second, 8*time.Minute), o.rand.IntN(2) == 0
	if o.rand.IntN(4) == 0 {
		o.previous, o.current = o.current, o.previous
	}
	o.orderAll(20*time.Second, func(s *slot, jitter time.Duration) {
		if crash {
			s.now.die("died")
		} else {
			s.now.redeploy()
		}
		o.pause(down + jitter)
		s.config = o.current
		s.start()
	})
}
