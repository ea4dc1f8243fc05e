//go:build unix

package proctest

import (
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/release"
	"github.com/quorumlock/quorumlock/internal/testing/replicaproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// This file tests an Elector with its defaults, whose leader ends around each tick. As always, a
// test fails if a tick runs twice.

// leaderEndings are the ways in which a leader ends.
var leaderEndings = map[string]func(*replica) error{
	"SIGKILL": (*replica).Kill,
	"SIGTERM": func(r *replica) error { return r.Signal(syscall.SIGTERM) },
}

func buildElector(t *testing.T) programBuild {
	long.Test(t)
	return programBuild{"new", replicaproc.Build(t, "./testdata/elector")}
}

func buildReleasedElector(t *testing.T) programBuild {
	return programBuild{"old", release.Build(t, "testdata/elector/main.go")}
}

func TestADefaultElectorRunsEachTickOnceIfItsLeaderEndsJustBefore(t *testing.T) {
	t.Parallel()
	b := buildElector(t)
	const ms = time.Millisecond
	forEachEnding(t, func(t *testing.T, _ int, end func(*replica) error) {
		p := startProgram(t, b, time.Minute)
		for _, lead := range []time.Duration{9000 * ms, 7000 * ms, 4000 * ms, 1000 * ms, 300 * ms} {
			at, old := p.endLeader(-lead, end)
			runs := p.awaitLateRuns(at)
			if len(runs) == 0 {
				t.Errorf("the tick at %v did not run after the end of %s", at, old.Name)
			}
			p.add(b)
		}
	})
}

// The only standby always has the other version. So the lease passes in both directions, at each
// offset from a tick.
func TestADefaultElectorRepeatsNoTickInADeployFromTheReleasedVersionAndItsRollback(t *testing.T) {
	t.Parallel()
	builds := []programBuild{buildElector(t), buildReleasedElector(t)}
	const ms = time.Millisecond
	forEachEnding(t, func(t *testing.T, round int, end func(*replica) error) {
		p := startLeader(t, builds[round%2])
		for i, offset := range []time.Duration{-3000 * ms, -20 * ms, 0, 5 * ms, 300 * ms} {
			p.add(builds[(round+i+1)%2])
			at, _ := p.endLeader(offset, end)
			p.awaitLeader()
			p.awaitLateRuns(at)
		}
		if at := p.nextPeriod(); len(p.awaitLateRuns(at)) == 0 {
			t.Errorf("the tick at %v did not run after the last deploy", at)
		}
	})
}

// startLeader starts three nodes and one replica of testdata/elector, and waits for its election.
func startLeader(t *testing.T, b programBuild, flags ...string) *program {
	p := &program{cluster: newCluster(t, redlock.DefaultTTL), period: time.Minute, flags: flags}
	p.add(b)
	p.awaitLeader()
	return p
}

// forEachEnding plays a scene twice for each of leaderEndings. The scenes mostly wait, and with
// t.Parallel they would also wait for each other.
func forEachEnding(t *testing.T, scene func(t *testing.T, round int, end func(*replica) error)) {
	var all sync.WaitGroup
	for name, end := range leaderEndings {
		for i := range 2 {
			all.Go(func() { t.Run(fmt.Sprint(name, "-", i), func(t *testing.T) { scene(t, i, end) }) })
		}
	}
	all.Wait()
}

// awaitLeader waits until the replica that was elected last is a running one, and returns it.
func (p *program) awaitLeader() *replica {
	var i int
	p.await("a leader", func() bool {
		elected := p.eventsOf("elected", "")
		i = slices.IndexFunc(p.running, func(r *replica) bool {
			return len(elected) > 0 && r.Name == elected[len(elected)-1].Replica
		})
		return i >= 0
	})
	return p.running[i]
}

// endLeader ends the leader at an offset from the next tick that is over a lease away.
func (p *program) endLeader(
	offset time.Duration, end func(*replica) error,
) (tick time.Time, leader *replica) {
	leader = p.awaitLeader()
	p.running = slices.DeleteFunc(p.running, func(r *replica) bool { return r == leader })
	tick = time.Now().Add(redlock.DefaultTTL).Truncate(p.period).Add(p.period)
	time.Sleep(time.Until(tick.Add(offset)))
	p.check(end(leader))
	p.Logf("%s ended at %+.3fs", leader.Name, time.Since(tick).Seconds())
	return tick, leader
}

// awaitLateRuns waits until a tick has run, or can no longer start. It logs and returns its runs.
func (p *program) awaitLateRuns(at time.Time) (runs []event) {
	const takeover = 30 * time.Second
	p.await("the end of the takeover", func() bool {
		runs = p.eventsAt("began", "job-0", at)
		return len(runs) > 0 || time.Since(at) > takeover
	})
	for _, e := range runs {
		p.Logf("%s ran the tick at %+.3fs", e.Replica, e.When.Sub(at).Seconds())
	}
	return runs
}
