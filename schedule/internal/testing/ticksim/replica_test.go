package ticksim

import (
	"math/rand/v2"
	"time"
)

// A replica runs one process after another.
type replica struct {
	*cluster
	index      int
	generation int
	current    *process
	rand       *rand.Rand
	crashed    chan *process // capacity 1; see crashAndRestart

	config   config      // the jobs of the next process
	commands chan func() // from the deployer; they run between faults
}

func newReplica(cl *cluster, index int, c config) *replica {
	r := &replica{cluster: cl, index: index, crashed: make(chan *process, 1),
		rand: cl.scenario.rand(uint64(replicaStream + index)), config: c, commands: make(chan func())}
	r.start()
	return r
}

func (r *replica) start() {
	r.generation++
	r.current = newProcess(r, r.generation)
}

// run injects one fault into the replica in every hour of the simulation, or in every half hour.
func (r *replica) run() {
	period := r.faultInterval(time.Hour)
	for from := r.from; ; from = from.Add(period) {
		if !r.wait(time.Until(from.Add(between(r.rand, time.Minute, period-5*time.Minute)))) {
			return
		}
		r.injectFault()
		if !r.wait(time.Until(from.Add(period))) {
			return
		}
	}
}

// wait waits for d, and starts a new process whenever the current one crashes. It returns false if
// the faults are over. Otherwise the replica is running when wait returns.
func (r *replica) wait(d time.Duration) bool {
	until := time.Now().Add(d)
	for {
		timer := time.NewTimer(time.Until(until))
		select {
		case <-timer.C:
			return true
		case <-r.over:
			timer.Stop()
			if r.current.dead.Load() {
				r.start()
			}
			return false
		case command := <-r.commands:
			timer.Stop()
			command()
		case p := <-r.crashed:
			timer.Stop()
			if p == r.current {
				r.pause(between(r.rand, 100*time.Millisecond, time.Minute))
				r.start()
			}
		}
	}
}

// pause waits for d, or until the faults are over.
func (cl *cluster) pause(d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-cl.over:
	}
}

// injectFault injects a random fault into the replica, and steps its clock.
func (r *replica) injectFault() {
	switch r.rand.IntN(3) {
	case 0:
		r.counts.crashes.Add(1)
		r.current.crash("crashed")
		r.pause(between(r.rand, time.Second, 3*time.Minute))
		r.start()
	case 1:
		r.counts.freezes.Add(1)
		r.current.freeze(between(r.rand, 100*time.Millisecond, 40*time.Second))
	case 2:
		r.counts.redeploys.Add(1)
		r.current.redeploy()
		r.pause(between(r.rand, 0, 20*time.Second))
		r.start()
	}
	r.current.stepClock(between(r.rand, -maxSkew, maxSkew))
}
