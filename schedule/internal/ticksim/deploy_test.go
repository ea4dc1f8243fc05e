package ticksim

import (
	"math/rand/v2"
	"sync"
	"time"
)

// An operator changes the deployment, one event at a time, while replicas and nodes keep failing.
type operator struct {
	*cluster
	rand              *rand.Rand
	current, previous config
	canaries          int
}

func newOperator(cl *cluster) *operator {
	return &operator{cluster: cl, rand: cl.scenario.rand(deployStream), current: cl.firstConfig(),
		previous: cl.firstConfig()}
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

// runOn runs do on a replica's goroutine, and waits for it.
func (o *operator) runOn(r *replica, do func()) {
	done := make(chan struct{})
	select {
	case r.commands <- func() { do(); close(done) }:
		<-done
	case <-o.over:
	}
}

// runOnAll runs do on all replicas concurrently. Each call gets a random jitter below d.
func (o *operator) runOnAll(d time.Duration, do func(r *replica, jitter time.Duration)) {
	var all sync.WaitGroup
	for _, r := range o.members {
		jitter := between(o.rand, 0, d)
		all.Go(func() { o.runOn(r, func() { do(r, jitter) }) })
	}
	all.Wait()
}

// roll replaces the processes of some replicas, one at a time. An old process may still be
// finishing a run after its successor has started.
func (o *operator) roll(replicas []*replica, c config) {
	maxPause := pick(o.rand, 2*time.Second, 20*time.Second, 90*time.Second)
	for _, s := range replicas {
		o.runOn(s, func() {
			s.current.redeploy()
			s.config = c
			s.start()
		})
		o.pause(between(o.rand, 0, maxPause))
	}
}

// deploy is a rolling deploy of a new version.
func (o *operator) deploy() {
	o.counts.event("rolling deploys")
	o.previous, o.current = o.current, o.current.next(o.rand)
	o.roll(o.members, o.current)
}

// rollBack is a rolling deploy of the previous version.
func (o *operator) rollBack() {
	o.counts.event("rollbacks")
	o.previous, o.current = o.current, o.previous
	o.roll(o.members, o.current)
}

// abortDeploy deploys a new version to some replicas, and then rolls them back.
func (o *operator) abortDeploy() {
	o.counts.event("deploys that were rolled back halfway")
	some := o.members[:1+o.rand.IntN(len(o.members)-1)]
	o.previous = o.current.next(o.rand)
	o.roll(some, o.previous)
	o.pause(between(o.rand, 0, 3*time.Minute))
	o.roll(some, o.current)
}

// canary runs an additional replica with a new version for a while. The canary has no successor.
func (o *operator) canary() {
	o.counts.event("canaries that were withdrawn")
	o.previous = o.current.next(o.rand)
	r := newReplica(o.cluster, o.replicas+o.canaries, o.previous)
	o.canaries++
	o.pause(between(o.rand, 10*time.Second, 2*time.Minute))
	r.current.redeploy()
}

// reload makes the running replicas remove all jobs and add those of a new version.
func (o *operator) reload() {
	o.counts.event("reloads of all jobs at run time")
	o.previous, o.current = o.current, o.current.next(o.rand)
	o.runOnAll(20*time.Second, func(r *replica, jitter time.Duration) {
		for _, j := range r.config {
			r.current.remove(j.name)
		}
		o.pause(jitter)
		r.config = o.current
		for _, j := range r.config {
			r.current.add(j)
		}
	})
}

// removeJob removes a job from the running replicas, and adds it again minutes later.
func (o *operator) removeJob() {
	o.counts.event("jobs removed and added again at run time")
	j, away := pick(o.rand, o.current...), between(o.rand, 10*time.Second, 5*time.Minute)
	o.runOnAll(10*time.Second, func(r *replica, jitter time.Duration) {
		r.current.remove(j.name)
		o.pause(away + jitter)
		r.current.add(j)
	})
}

// stopAll shuts down or crashes all replicas. Sometimes they come back with another version.
func (o *operator) stopAll() {
	o.counts.event("times when all replicas were down")
	down, crash := between(o.rand, 10*time.Second, 8*time.Minute), o.rand.IntN(2) == 0
	if o.rand.IntN(4) == 0 {
		o.previous, o.current = o.current, o.previous
	}
	o.runOnAll(20*time.Second, func(r *replica, jitter time.Duration) {
		if crash {
			r.current.crash("crashed")
		} else {
			r.current.redeploy()
		}
		o.pause(down + jitter)
		r.config = o.current
		r.start()
	})
}
