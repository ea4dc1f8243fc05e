//go:build unix

package proctest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

// A release is a commit whose replicas may run beside new ones. .ci/test has the same list.
type release struct {
	commit     string
	hasOptions bool // it knows catch-up and attempts, which testdata/replica/options.go uses
}

var releases = []release{{"101c196", false}, {"3c012aa", true}}

// build builds the replica with the released version of the library, and that one's go.mod.
func (r release) build(t *testing.T) (binary string) {
	if err := exec.Command("git", "cat-file", "-e", r.commit+"^{commit}").Run(); err != nil {
		t.Skipf("needs git and a clone that has commit %s: %v", r.commit, err)
	}
	dir := t.TempDir()
	command(t, "../../..", "git", "archive", "--output", filepath.Join(dir, "all.tar"), r.commit)
	command(t, dir, "tar", "-xf", "all.tar")
	if err := os.CopyFS(filepath.Join(dir, "program"), os.DirFS("testdata/replica")); err != nil {
		t.Fatal(err)
	}
	source := "program/main.go"
	if r.hasOptions {
		source = "./program"
	}
	// With -trimpath the build cache knows the packages again in another folder.
	command(t, dir, "env", "GOFLAGS=-trimpath", "GOWORK=off", "go", "build", "-o", "replica", source)
	return filepath.Join(dir, "replica")
}

func TestReleasedReplicasBesideNewOnesRunNoTickTwice(t *testing.T) {
	t.Parallel()
	newer := build(t)
	for _, old := range releases {
		t.Run(old.commit, func(t *testing.T) {
			t.Parallel()
			upgradeAndRollBack(t, old, newer)
		})
	}
}

// upgradeAndRollBack deploys a service with four jobs every second. Where the version allows it,
// one has no options, one catches up, one has attempts, and one both. Replicas of both versions die
// in their runs.
func upgradeAndRollBack(t *testing.T, old release, newer string) {
	older := old.build(t)
	f := newFleet(t, 4*time.Second)
	startOld := func(name, takes string) *replica {
		if old.hasOptions {
			return f.start(older, name, "-jobs=4", "-mixed", "-takes", takes)
		}
		return f.start(older, name, "-jobs=4", "-takes", takes)
	}
	startNew := func(name, takes string) *replica {
		return f.start(newer, name, "-jobs=4", "-mixed", "-takes", takes)
	}
	first := startOld("old-1", "0")
	f.awaitAllJobs(first)
	second := startNew("new-1", "0")
	f.awaitRuns(20)
	first.shutDown()
	f.awaitAllJobs(second)
	second.shutDown()
	f.killInRuns(startOld("old-dies", "1h"))
	f.killInRuns(startNew("new-dies-1", "1h"))
	third := startNew("new-2", "0")
	f.awaitTick("a tick that is caught up", func(t schedule.Tick) bool { return t.Missed })
	f.awaitTick("another attempt", func(t schedule.Tick) bool { return t.Attempt > 1 })
	third.shutDown()
	// The same beside an old replica. That may drop old ticks, so no catch-up is expected.
	f.killInRuns(startNew("new-dies-2", "1h"))
	fourth, fifth := startNew("new-3", "0"), startOld("old-2", "0")
	f.awaitRuns(60)
	fourth.shutDown()
	f.awaitAllJobs(fifth)
	fifth.shutDown()
	f.wantNoTickTwice(old)
}

func (f *fleet) awaitAllJobs(r *replica) {
	f.await(r.name+" to run each job", func() bool { return len(byJob(f.written("began", r.name))) == 4 })
}

// killInRuns kills the only replica when it runs each job, and lets some ticks be missed.
func (f *fleet) killInRuns(r *replica) {
	f.awaitAllJobs(r)
	r.kill()
	time.Sleep(f.ttl)
}

func (f *fleet) awaitRuns(more int) {
	want := len(f.written("ended", "")) + more
	f.await("more runs", func() bool { return len(f.written("ended", "")) >= want })
}

func (f *fleet) awaitTick(what string, is func(schedule.Tick) bool) {
	f.await(what, func() bool {
		return slices.ContainsFunc(f.written("began", ""), func(l line) bool { return is(l.Tick) })
	})
}

// wantNoTickTwice allows a second run only as a later attempt, after a replica that was killed.
// Both replicas must have been given attempts for the job.
func (f *fleet) wantNoTickTwice(old release) {
	hasAttempts := func(l line) bool {
		return l.Tick.Job >= "job-2" && (old.hasOptions || strings.HasPrefix(l.Replica, "new"))
	}
	last, again := make(map[string]line), 0
	for _, l := range f.written("began", "") {
		id := fmt.Sprint(l.Tick.Job, l.Tick.At.Unix())
		if before, ran := last[id]; ran {
			again++
			if !strings.Contains(before.Replica, "dies") || !hasAttempts(before) || !hasAttempts(l) ||
				l.Tick.Attempt <= before.Tick.Attempt {
				f.Errorf("a tick ran twice: %+v, and %+v", before, l)
			}
		}
		last[id] = l
	}
	f.Logf("%d runs on old replicas, %d on new ones, %d of these after a killed attempt",
		len(f.written("began", "old")), len(f.written("began", "new")), again)
}
