//go:build unix

package proctest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/release"
	"github.com/quorumlock/quorumlock/internal/testing/replicaproc"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/redlock"
)

// programJobs are the jobs of testdata/gocron.
var programJobs = []string{"crontab", "interval", "main.unnamed"}

// A program is three replicas of testdata/gocron on one Redis.
type program struct {
	*cluster
	period  time.Duration
	flags   []string
	running []*replica // oldest first
}

// A programBuild is a binary of testdata/gocron. The names of its replicas start with its own.
type programBuild struct{ name, binary string }

func buildProgram(t *testing.T) programBuild {
	long.Test(t)
	return programBuild{"new", replicaproc.Build(t, "./testdata/gocron")}
}

// buildReleasedProgram builds the program with the last release.
func buildReleasedProgram(t *testing.T) programBuild {
	return programBuild{"old", release.Build(t, "testdata/gocron/main.go")}
}

func startProgram(t *testing.T, b programBuild, period time.Duration, flags ...string) *program {
	p := &program{cluster: newClusterOf(t, 1, redlock.DefaultTTL), period: period,
		flags: append(flags, "-period", period.String())}
	for range 3 {
		p.add(b)
	}
	return p
}

func (p *program) add(b programBuild) {
	name := fmt.Sprintf("%s-%02d", b.name, len(p.group.Replicas()))
	p.running = append(p.running, p.start(b.binary, name, p.flags...))
}

// replace ends a replica, and starts another.
func (p *program) replace(old *replica, end func(*replica) error, b programBuild) {
	p.interrupt(old, end)
	p.running = slices.DeleteFunc(p.running, func(r *replica) bool { return r == old })
	p.add(b)
}

func gracefully(r *replica) error { return r.Stop(time.Minute) }

// nextPeriod returns the next scheduled time that is at least two seconds away.
func (p *program) nextPeriod() time.Time {
	return time.Now().Add(2 * time.Second).Truncate(p.period).Add(p.period)
}

// eventsAt returns the events of one kind for a tick.
func (p *program) eventsAt(kind, job string, at time.Time) []event {
	return slices.DeleteFunc(p.eventsOf(kind, ""),
		func(e event) bool { return e.Tick.Job != job || !e.Tick.At.Equal(at) })
}

// awaitPeriod waits until each job has an event of one kind for a scheduled time.
func (p *program) awaitPeriod(kind string, at time.Time) {
	p.Helper()
	for _, job := range programJobs {
		p.await(fmt.Sprintf("%q of %s at %v", kind, job, at),
			func() bool { return len(p.eventsAt(kind, job, at)) > 0 })
	}
}

// awaitRunner waits until all jobs run, and returns the replica that runs the first.
func (p *program) awaitRunner(at time.Time) *replica {
	p.awaitPeriod("began", at)
	name := p.eventsAt("began", programJobs[0], at)[0].Replica
	return p.running[slices.IndexFunc(p.running, func(r *replica) bool { return r.Name == name })]
}

// suffer causes a fault in each of three periods, and waits for the runs of a fourth. It returns
// the periods with a fault, and all periods.
func (p *program) suffer(b programBuild) (faulty, all []time.Time) {
	deployAt, old := p.nextPeriod(), slices.Clone(p.running)
	runner := p.awaitRunner(deployAt)
	p.replace(runner, gracefully, b)
	for _, r := range old {
		if r != runner {
			p.replace(r, gracefully, b)
		}
	}

	killAt := p.nextPeriod()
	p.replace(p.awaitRunner(killAt), (*replica).Kill, b)

	restartAt := p.nextPeriod()
	time.Sleep(time.Until(restartAt.Add(-6 * time.Second))) // timers are late on a busy machine
	p.check(p.nodes[0].Kill())
	time.Sleep(time.Until(restartAt.Add(time.Second)))
	p.check(p.nodes[0].Restart(true))

	last := p.nextPeriod()
	p.awaitPeriod("ended", last)
	return []time.Time{deployAt, killAt, restartAt}, ticktest.Every(p.period, deployAt.Add(-1), last)
}

// checkReports checks that a job's reports stand for exactly its unfinished ticks.
func (p *program) checkReports(job string, due []time.Time) {
	var reports ticktest.Reports
	for _, e := range p.eventsOf("reported", "") {
		if e.Tick.Job == job && !e.Tick.At.Before(due[0]) {
			reports.Add(ticktest.Report{At: e.Tick.At, Earlier: e.Earlier, Lost: e.Lost,
				Replica: e.Replica})
		}
	}
	for _, at := range due {
		started, finished := len(p.eventsAt("began", job, at)) > 0, len(p.eventsAt("ended", job, at)) > 0
		if !finished && !reports.Cover(at, started) {
			p.Errorf("%s at %v did not finish, and was not reported", job, at)
		}
	}
	reports.NoSurplus(p, job)
}

// wantTrueReports calls checkReports for each job, and logs the counts of each period.
func (p *program) wantTrueReports(due []time.Time) {
	for _, job := range programJobs {
		p.checkReports(job, due)
	}
	for _, at := range due {
		count := func(kind string) (n int) {
			for _, job := range programJobs {
				n += len(p.eventsAt(kind, job, at))
			}
			return n
		}
		p.Logf("%s: %d starts, %d finished, %d reports", at.Format(time.TimeOnly), count("began"),
			count("ended"), count("reported"))
	}
}

func TestNewSchedulerReportsEachLossOfADeployAKillAndAnEmptyRestart(t *testing.T) {
	t.Parallel()
	b := buildProgram(t)
	p := startProgram(t, b, time.Minute, "-takes=10s")
	faulty, all := p.suffer(b)
	for _, at := range faulty {
		p.await(fmt.Sprint("the report of ", at),
			func() bool { return len(p.eventsAt("reported", programJobs[0], at)) > 0 })
	}
	p.awaitPeriod("reported", faulty[2]) // the restart costs every job its tick
	p.wantTrueReports(all)
}

func TestRepeatUnfinishedFinishesEachPeriodOfADeployAKillAndAnEmptyRestart(t *testing.T) {
	t.Parallel()
	b := buildProgram(t)
	p := startProgram(t, b, time.Minute, "-takes=10s", "-repeat")
	p.hasAttempts = func(event) bool { return true }
	faulty, all := p.suffer(b)
	for _, at := range all {
		p.awaitPeriod("ended", at)
	}
	for _, at := range faulty {
		if tick := p.eventsAt("ended", programJobs[0], at)[0].Tick; tick.Attempt == 1 && !tick.Missed {
			t.Errorf("got %+v, want a repeated or a caught-up tick", tick)
		}
	}
	p.wantTrueReports(all)
}

// Each mix of versions lasts for a whole period, so the timers of both fire in it.
func TestNewSchedulerRepeatsNoTickInARollingDeployAndItsRollback(t *testing.T) {
	t.Parallel()
	newer := buildProgram(t)
	older := buildReleasedProgram(t)
	for _, limit := range []string{"limit=0", "limit=1"} {
		t.Run(limit, func(t *testing.T) {
			t.Parallel()
			p := startProgram(t, older, 6*time.Second, "-takes=100ms", "-"+limit)
			p.awaitRunsAfter(p.nextPeriod())
			for _, b := range []programBuild{newer, newer, newer, older, older, older} {
				p.replace(p.running[0], gracefully, b)
				p.awaitRunsAfter(p.nextPeriod())
			}
			t.Logf("%d runs on old replicas, %d on new ones, %d reports", len(p.eventsOf("began", "old")),
				len(p.eventsOf("began", "new")), len(p.eventsOf("reported", "")))
		})
	}
}

// awaitRunsAfter waits until each job has finished a tick that was due after a time.
func (p *program) awaitRunsAfter(at time.Time) {
	p.await(fmt.Sprint("a run of each job after ", at), func() bool {
		later := slices.DeleteFunc(p.eventsOf("ended", ""),
			func(e event) bool { return !e.Tick.At.After(at) })
		return len(byJob(later)) == len(programJobs)
	})
}
