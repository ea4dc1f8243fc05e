//go:build unix

package proctest

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/internal/testing/release"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// A version is a released commit whose replicas may run beside new ones.
type version struct {
	commit     string
	hasOptions bool // it supports catch-up and attempts, which testdata/replica/options.go uses
	hasRows    bool // it supports a Source, which testdata/replica/rows.go uses
}

var releases = []version{
	{"101c196", false, false}, {"3c012aa", true, false}, {"d8a50c4", true, false},
	{"402d2d71", true, true}, {"e8ea8293", true, true}, {"e35bf60c", true, true},
	{"e44faf24", true, true}, {"33932abb", true, true}, {"07c15d84", true, true},
	{"bb831fa5", true, true}, {"b3f5cf5a", true, true}, {"9052893b", true, true},
	{"bb1e3b73", true, true}, {"6af36d14", true, true}, {"39a94999", true, true},
	{"704119df", true, true},
}

// build builds the replica with the library and the go.mod of the release.
func (v version) build(t *testing.T) (binary string) {
	files := []string{"testdata/replica/main.go"}
	if v.hasOptions {
		files = append(files, "testdata/replica/options.go")
	}
	if v.hasRows {
		files = append(files, "testdata/replica/rows.go")
	}
	return release.Build(t, v.commit, files...)
}

func TestReleasedReplicasBesideNewOnesRunNoTickTwice(t *testing.T) {
	t.Parallel()
	newer := build(t)
	oldestAndNewest := []version{releases[0], releases[len(releases)-1]}
	// These subtests mostly wait. With t.Parallel they would also wait for each other.
	var all sync.WaitGroup
	for _, old := range long.Size(releases, oldestAndNewest) {
		all.Go(func() {
			t.Run(old.commit, func(t *testing.T) {
				older := old.build(t)
				var both sync.WaitGroup
				if slices.Contains(releases[2:], old) {
					both.Go(func() { t.Run("rolling", func(t *testing.T) { roll(t, old, older, newer) }) })
				}
				if old.commit == lastWithoutSinceLine {
					both.Go(func() { t.Run("pruned", func(t *testing.T) { sharePruned(t, older, newer) }) })
				}
				defer both.Wait()
				upgradeAndRollBack(t, old, older, newer)
			})
		})
	}
	all.Wait()
}

// upgradeAndRollBack deploys a service with four jobs that tick every second. If the version
// supports the options, one job has none, one catches up, one has attempts, and one has both.
// Replicas of both versions are killed during their runs.
func upgradeAndRollBack(t *testing.T, old version, older, newer string) {
	c := newCluster(t, 4*time.Second)
	c.hasAttempts = func(e event) bool {
		return e.Tick.Job >= "job-2" && (old.hasOptions || strings.HasPrefix(e.Replica, "new"))
	}
	startOld := func(name, takes string) *replica {
		if old.hasOptions {
			return c.start(older, name, "-jobs=4", "-mixed", "-takes", takes)
		}
		return c.start(older, name, "-jobs=4", "-takes", takes)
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
	// Repeat beside an old replica. It may drop old ticks, so no catch-up is expected.
	c.killInRuns(startNew("new-dies-2", "1h"))
	fourth, fifth := startNew("new-3", "0"), startOld("old-2", "0")
	c.awaitRuns(60)
	c.shutDown(fourth)
	c.awaitAllJobs(fifth)
	c.shutDown(fifth)
}

// roll replaces four old replicas by new ones, one at a time, and then rolls them back. Replicas
// of d8a50c4 are not on the roster, and others stay on it for a while. Every tick must run once.
func roll(t *testing.T, old version, older, newer string) {
	c := newCluster(t, 4*time.Second)
	// With ticks every two seconds, a busy machine does not make the replicas miss one.
	flags := []string{"-jobs=4", "-crontab=*/2 * * * * *"}
	if old.hasRows {
		flags = append(flags, "-rows=5")
	}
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
		if old.hasRows && !slices.ContainsFunc(c.eventsOf("began", side), isRow) {
			t.Errorf("no row ran on the %s replicas", side)
		}
	}
}

// lastWithoutSinceLine is the last release that does not know the line since; see pruned.lua.
const lastWithoutSinceLine = "39a94999"

// sharePruned lets both versions count failed ticks in a full list of spans. The old replica must
// keep the spans and drop the line since, which it cannot update.
func sharePruned(t *testing.T, older, newer string) {
	const hash = "ql:h:ql:job:job-0"
	c := newCluster(t, 4*time.Second)
	spans := "miss 1 5 5 " // eight real incidents would take over an hour
	for i := range 7 {
		spans += fmt.Sprintf("\nlost 1 %d %[1]d ", (i+1)*1_000_000)
	}
	for _, n := range c.nodes {
		realclient.Do(t, n, "HSET", hash, "pruned", spans)
	}
	// A busy machine adds spans of missed ticks, so only the newest of those above must stay.
	const eightSpans, newest = `^(\w+ \d+ \d+ \d+ .*\n){8}`, "lost 1 7000000 7000000 \n"
	runUntil := func(binary, name, lastLine string) {
		r := c.start(binary, name, "-fail", "-mixed") // without options, the history is short
		want := regexp.MustCompile(eightSpans + lastLine + "$")
		differs := func(n *redisproc.Node) bool {
			list := realclient.Do(t, n, "HGET", hash, "pruned") + "\n"
			return !want.MatchString(list) || !strings.Contains(list, newest)
		}
		c.await(name+" to write "+want.String(),
			func() bool { return !slices.ContainsFunc(c.nodes, differs) })
		c.shutDown(r)
	}
	runUntil(newer, "new-1", `since:6,\d+,5\n`) // the failures have displaced the missed tick
	runUntil(older, "old", "")
	runUntil(newer, "new-2", `since:\d000000,\d+,\d000000\n`) // the end of the oldest span
}

// rowPeriod is the interval and the spread of the rows in testdata/replica/rows.go.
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
