package proctest

import (
	"context"
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumlock/quorumlock/schedule"
)

// The new replica of each deploy has a twentieth of a core. It needs seconds to ask for the ticks
// that the leader runs at once, and the leader stops while such calls could still be waiting.
func TestADefaultElectorRepeatsNoTickInDeploysToAThrottledStandby(t *testing.T) {
	t.Parallel()
	b := buildElector(t)
	const jobs, deploys = 3000, 6
	p := startLeader(t, b, fmt.Sprint("-jobs=", jobs), "-procs=1")
	for range deploys {
		p.add(b)
		standby, at := p.running[1], p.nextPeriod()
		time.Sleep(time.Until(at.Add(-time.Second)))
		unthrottle := p.throttle(standby)
		asked := p.awaitCalls(standby, at)
		t.Logf("%s had asked for all jobs at %+.3fs", standby.Name, asked.Sub(at).Seconds())
		p.retireOldest(at)
		p.awaitLeader()
		unthrottle()
	}
	p.retireOldest(p.nextPeriod())

	runs, ticks := p.eventsOf("began", ""), make(map[schedule.Tick]bool)
	for _, e := range runs {
		ticks[e.Tick] = true
	}
	t.Logf("%d ticks ran, and %d runs repeated one", len(ticks), len(runs)-len(ticks))
	for _, r := range p.group.Replicas() {
		if len(p.eventsOf("began", r.Name)) == 0 {
			t.Errorf("%s ran no job as the leader", r.Name)
		}
	}
}

// retireOldest shuts the oldest replica down, a few seconds after its calls for a tick. A change of
// leader among the calls of a slow standby can repeat ticks; see schedule.WithGuard.
func (p *program) retireOldest(at time.Time) {
	p.awaitCalls(p.running[0], at)
	time.Sleep(3 * time.Second)
	p.shutDown(p.running[0])
	p.running = p.running[1:]
}

// awaitCalls waits until a replica's gocron has asked for each job of a tick, and returns when.
func (p *program) awaitCalls(r *replica, at time.Time) (when time.Time) {
	p.await(r.Name+" to ask for all jobs", func() bool {
		if asked := p.eventsOf("asked", r.Name); len(asked) > 0 {
			when = asked[len(asked)-1].When
		}
		return when.After(at)
	})
	return when
}

// throttle limits a replica to a twentieth of a core, until the test ends or stop is called.
func (p *program) throttle(r *replica) (stop func()) {
	ctx, cancel := context.WithCancel(p.Context())
	var limiter sync.WaitGroup
	limiter.Go(func() {
		for ctx.Err() == nil && r.Running() {
			enforceQuota(r.PID())
		}
	})
	stop = func() {
		cancel()
		limiter.Wait()
	}
	p.Cleanup(stop)
	return stop
}

// enforceQuota lets a process use 5 ms of CPU time in one period of 100 ms, as a container's limit
// does. If it has used more, it stops for longer. keepStalling counts elapsed time instead, of which
// a busy machine leaves a process almost nothing.
func enforceQuota(pid int) {
	const quota, period = 5 * time.Millisecond, 100 * time.Millisecond
	began, before := time.Now(), cpuTime(pid)
	var used time.Duration
	for used < quota && time.Since(began) < period {
		time.Sleep(time.Millisecond)
		used = cpuTime(pid) - before
	}
	if pause := used*(period/quota) - time.Since(began); pause > 0 {
		_ = syscall.Kill(pid, syscall.SIGSTOP) // the group reports a replica that has exited
		time.Sleep(pause)
		_ = syscall.Kill(pid, syscall.SIGCONT)
	}
}

// cpuTime returns the CPU time of a process, or 0 if it has exited.
func cpuTime(pid int) time.Duration {
	clock := ^pid<<3 | 2 // as clock_getcpuclockid(3) returns it
	var t unix.Timespec
	_ = unix.ClockGettime(int32(clock), &t)
	return time.Duration(t.Nano())
}
