package ticksim

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// A deployer changes the deployment, one event at a time, while replicas and nodes keep failing.
type deployer struct {
	*cluster
	rand              *rand.Rand
	current, previous config
	canaries          int
}

func newDeployer(cl *cluster) *deployer {
	return &deployer{cluster: cl, rand: cl.scenario.rand(deployStream), current: cl.firstConfig(),
		previous: cl.firstConfig()}
}

func (d *deployer) run() {
	events := []func(){d.deploy, d.deploy, d.rollBack, d.abortDeploy, d.canary, d.canary,
		d.reload, d.removeJob, d.stopAll, d.stopAll, d.stopAll, d.stopAll,
		d.rescheduleDuringRun, d.rescheduleDuringRun, d.reloadOften, d.reloadOften}
	for {
		d.pause(between(d.rand, 10*time.Second, 7*time.Minute))
		if d.isOver() {
			return
		}
		pick(d.rand, events...)()
	}
}

// event counts and traces a change to the deployment.
func (cl *cluster) event(what string) {
	cl.counts.reason("event: " + what)
	cl.trace.Printf("deployer", "event: %s", what)
}

// runOn runs do on a replica's goroutine, and waits for it.
func (cl *cluster) runOn(r *replica, do func()) {
	done := make(chan struct{})
	select {
	case r.commands <- func() { do(); close(done) }:
		<-done
	case <-cl.over:
	}
}

// runOnAll runs do on all replicas concurrently. Each call gets a random jitter below limit.
func (d *deployer) runOnAll(limit time.Duration, do func(r *replica, jitter time.Duration)) {
	var all sync.WaitGroup
	for _, r := range d.members {
		jitter := between(d.rand, 0, limit)
		all.Go(func() { d.runOn(r, func() { do(r, jitter) }) })
	}
	all.Wait()
}

// roll replaces the processes of some replicas, one at a time. An old process may still be
// finishing a run after its successor has started.
func (d *deployer) roll(replicas []*replica, c config) {
	maxPause := pick(d.rand, 2*time.Second, 20*time.Second, 90*time.Second)
	for _, s := range replicas {
		d.runOn(s, func() {
			s.current.redeploy()
			s.config = c
			s.start()
		})
		d.pause(between(d.rand, 0, maxPause))
	}
}

// deploy is a rolling deploy of a new version.
func (d *deployer) deploy() {
	d.event("rolling deploys")
	d.previous, d.current = d.current, d.current.next(d.rand)
	d.roll(d.members, d.current)
}

// rollBack is a rolling deploy of the previous version.
func (d *deployer) rollBack() {
	d.event("rollbacks")
	d.previous, d.current = d.current, d.previous
	d.roll(d.members, d.current)
}

// abortDeploy deploys a new version to some replicas, and then rolls them back.
func (d *deployer) abortDeploy() {
	d.event("deploys that were rolled back halfway")
	some := d.members[:1+d.rand.IntN(len(d.members)-1)]
	d.previous = d.current.next(d.rand)
	d.roll(some, d.previous)
	d.pause(between(d.rand, 0, 3*time.Minute))
	d.roll(some, d.current)
}

// canary runs an additional replica with a new version for a while. The canary has no successor.
func (d *deployer) canary() {
	d.event("canaries that were withdrawn")
	d.previous = d.current.next(d.rand)
	r := newReplica(d.cluster, d.replicas+d.canaries, d.previous)
	d.canaries++
	d.pause(between(d.rand, 10*time.Second, 2*time.Minute))
	r.current.redeploy()
}

// reload makes the running replicas remove all jobs and add those of a new version.
func (d *deployer) reload() {
	d.event("reloads of all jobs at run time")
	d.previous, d.current = d.current, d.current.next(d.rand)
	d.runOnAll(20*time.Second, func(r *replica, jitter time.Duration) {
		for _, j := range r.config {
			r.current.remove(j.name)
		}
		d.pause(jitter)
		r.config = d.current
		for _, j := range r.config {
			r.current.add(j)
		}
	})
}

// rescheduleDuringRun is a rolling deploy of a new schedule. The last replica with the old schedule
// crashes right after its next tick.
func (d *deployer) rescheduleDuringRun() {
	d.event("new schedules for a job with an interrupted run")
	i, c := d.rand.IntN(len(d.current)), slices.Clone(d.current)
	untilTick := func() time.Duration {
		return c[i].every - time.Duration(time.Now().UnixNano())%c[i].every
	}
	for untilTick() > 4*time.Minute { // the first job has a shorter interval than that
		i--
	}
	others := slices.DeleteFunc(slices.Clone(changingJobs[i].intervals),
		func(every time.Duration) bool { return every == c[i].every })
	crashAt := time.Now().Add(untilTick() + time.Second/2)
	c[i] = newJobConfig(c[i].name, pick(d.rand, others...), c[i].settings)
	d.previous, d.current = d.current, c
	d.roll(d.members[1:], c)
	d.pause(time.Until(crashAt))
	d.crashRunOf(c[i].name)
	d.roll(d.members[:1], c)
}

// reloadOften makes the running replicas remove and add their jobs every few seconds, as a service
// does that polls its configuration. The jobs stay the same, and so do their registrations. One
// replica crashes during a run.
func (d *deployer) reloadOften() {
	d.event("periods with Remove and Add every few seconds")
	period, crashed := between(d.rand, 2*time.Second, 15*time.Second), false
	for end := time.Now().Add(3 * time.Minute); time.Now().Before(end) && !d.isOver(); {
		for _, r := range d.members {
			select {
			case r.commands <- func() { r.current.addAgain(r.config) }:
			default: // the replica is down
			}
		}
		d.pause(period)
		crashed = crashed || d.crashRunOf(pick(d.rand, d.current...).name)
	}
}

// crashRunOf crashes the replica that runs a job. It returns false if there is none, or if the
// faults are over.
func (cl *cluster) crashRunOf(job string) bool {
	p := cl.checker.runnerOf(job)
	if p == nil || cl.isOver() {
		return false
	}
	cl.counts.crashes.Add(1)
	p.crashAndRestart("crashed during a run")
	return true
}

// removeJob removes a job from the running replicas, and adds it again minutes later.
func (d *deployer) removeJob() {
	d.event("jobs removed and added again at run time")
	j, away := pick(d.rand, d.current...), between(d.rand, 10*time.Second, 5*time.Minute)
	d.runOnAll(10*time.Second, func(r *replica, jitter time.Duration) {
		r.current.remove(j.name)
		d.pause(away + jitter)
		r.current.add(j)
	})
}

// stopAll shuts down or crashes all replicas. Sometimes they come back with another version.
func (d *deployer) stopAll() {
	d.event("times when all replicas were down")
	down, crash := between(d.rand, 10*time.Second, 8*time.Minute), d.rand.IntN(2) == 0
	if d.rand.IntN(4) == 0 {
		d.previous, d.current = d.current, d.previous
	}
	d.runOnAll(20*time.Second, func(r *replica, jitter time.Duration) {
		if crash {
			r.current.crash("crashed")
		} else {
			r.current.redeploy()
		}
		d.pause(down + jitter)
		r.config = d.current
		r.start()
	})
}
