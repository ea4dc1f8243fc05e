//go:build unix

package proctest

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/release"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// buildReleased is like build, with the last release.
func buildReleased(t *testing.T) (binary string) {
	return release.Build(t, "testdata/replica/main.go")
}

func TestReleasedReplicasBesideNewOnesRunNoTickTwice(t *testing.T) {
	t.Parallel()
	older, newer := buildReleased(t), build(t)
	// These subtests mostly wait. With t.Parallel they would also wait for each other.
	var both sync.WaitGroup
	both.Go(func() { t.Run("rolling", func(t *testing.T) { roll(t, older, newer) }) })
	both.Go(func() { t.Run("killed", func(t *testing.T) { upgradeAndRollBack(t, older, newer) }) })
	both.Wait()
}

// upgradeAndRollBack deploys a service with four jobs that tick every second. One job has no
// option, one catches up, one has attempts, and one has both. Replicas of both versions are killed
// during their runs.
func upgradeAndRollBack(t *testing.T, older, newer string) {
	c := newCluster(t, 4*time.Second)
	c.hasAttempts = func(e event) bool { return e.Tick.Job >= "job-2" }
	startOld := func(name, takes string) *replica {
		return c.start(older, name, "-jobs=4", "-mixed", "-takes", takes)
	}
	startNew := func(name, takes string) *replica {
		return c.start(newer, name, "-jobs=4", "-mixed", "-takes", takes)
	}
	first := startOld("old-1", "0")
	c.awaitAllJobs(first)
	second := startNew("new-1", "0")
	c.awaitRuns(20)
	c.shutDown(first)
	c.awaitAllJobs(second)
	c.shutDown(second)
	c.killInRuns(startOld("old-dies", "1h"))
	c.killInRuns(startNew("new-dies-1", "1h"))
	third := startNew("new-2", "0")
	c.awaitTick("a tick that is caught up", func(t schedule.Tick) bool { return t.Missed })
	c.awaitTick("another attempt", func(t schedule.Tick) bool { return t.Attempt > 1 })
	c.shutDown(third)
	// Repeat beside an old replica.
	c.killInRuns(startNew("new-dies-2", "1h"))
	fourth, fifth := startNew("new-3", "0"), startOld("old-2", "0")
	c.awaitRuns(60)
	c.shutDown(fourth)
	c.awaitAllJobs(fifth)
	c.shutDown(fifth)
}

// roll replaces four old replicas by new ones, one at a time, and then rolls them back. Every tick
// must run once.
func roll(t *testing.T, older, newer string) {
	c := newCluster(t, 4*time.Second)
	// With ticks every two seconds, a busy machine does not make the replicas miss one.
	flags := []string{"-jobs=4", "-crontab=*/2 * * * * *", "-rows=5"}
	var running []*replica
	for i := range 12 {
		binary, name := older, fmt.Sprint("old-", i)
		if i/4 == 1 {
			binary, name = newer, fmt.Sprint("new-", i)
		}
		running = append(running, c.start(binary, name, flags...))
		if i >= 4 {
			c.awaitRuns(4)
			c.shutDown(running[i-4])
		}
		if i == 7 {
			c.awaitRuns(12)
		}
	}
	c.awaitRuns(8)
	runs := slices.DeleteFunc(c.eventsOf("began", ""), isRow)
	due := ticktest.Every(2*time.Second, runs[0].Tick.At, runs[len(runs)-1].Tick.At.Add(-1))
	for job := range 4 {
		if missed := c.record().Missed(fmt.Sprint("job-", job), due); len(missed) > 0 {
			t.Errorf("job-%d did not run at %v", job, missed)
		}
	}
	for _, side := range []string{"old", "new"} {
		if !slices.ContainsFunc(c.eventsOf("began", side), isRow) {
			t.Errorf("no row ran on the %s replicas", side)
		}
	}
}

// rowPeriod is the interval and the spread of the rows in testdata/replica.
const rowPeriod = 5 * time.Second

func isRow(e event) bool { return strings.HasPrefix(e.Tick.Job, "row-") }

func (c *cluster) awaitAllJobs(r *replica) {
	c.await(r.Name+" to run each job",
		func() bool { return len(byJob(c.eventsOf("began", r.Name))) == 4 })
}

// killInRuns kills the only replica once it is running every job, and waits so that some ticks are
// missed.
func (c *cluster) killInRuns(r *replica) {
	c.awaitAllJobs(r)
	c.interrupt(r, (*replica).Kill)
	time.Sleep(c.ttl)
}

// awaitRuns waits for more runs of the jobs that are not rows.
func (c *cluster) awaitRuns(more int) {
	ended := func() int { return len(slices.DeleteFunc(c.eventsOf("ended", ""), isRow)) }
	want := ended() + more
	c.await("more runs", func() bool { return ended() >= want })
}

func (c *cluster) awaitTick(what string, match func(schedule.Tick) bool) {
	c.await(what, func() bool {
		return slices.ContainsFunc(c.eventsOf("began", ""), func(e event) bool { return match(e.Tick) })
	})
}
