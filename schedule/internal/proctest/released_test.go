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

const released = "101c196"

// buildReleased builds the replica with the released version of the library, and that one's go.mod.
func buildReleased(t *testing.T) (binary string) {
	if err := exec.Command("git", "cat-file", "-e", released+"^{commit}").Run(); err != nil {
		t.Skipf("needs git and a clone that has commit %s: %v", released, err)
	}
	dir := t.TempDir()
	command(t, "../../..", "git", "archive", "--output", filepath.Join(dir, "all.tar"), released)
	command(t, dir, "tar", "-xf", "all.tar")
	if err := os.CopyFS(filepath.Join(dir, "program"), os.DirFS("testdata/replica")); err != nil {
		t.Fatal(err)
	}
	// With -trimpath the build cache knows the packages again in another folder.
	command(t, dir, "env", "GOFLAGS=-trimpath", "GOWORK=off", "go", "build", "-o", "replica", "program/main.go")
	return filepath.Join(dir, "replica")
}

// A service is upgraded and rolled back, with four jobs every second. In the new version one has no
// options, one catches up, one has attempts, and one both. Replicas of both versions die in their runs.
func TestReleasedReplicasBesideNewOnesRunNoTickTwice(t *testing.T) {
	t.Parallel()
	newer, older := build(t), buildReleased(t)
	f := newFleet(t, 4*time.Second)
	startOld := func(name, takes string) *replica { return f.start(older, name, "-jobs=4", "-takes", takes) }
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
	// The same beside an old replica. That drops old ticks, so nothing has to be made up for.
	f.killInRuns(startNew("new-dies-2", "1h"))
	fourth, fifth := startNew("new-3", "0"), startOld("old-2", "0")
	f.awaitRuns(60)
	fourth.shutDown()
	f.awaitAllJobs(fifth)
	fifth.shutDown()
	f.wantNoTickTwice()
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

// wantNoTickTwice allows a second run only as a later attempt, after a new replica that was killed.
func (f *fleet) wantNoTickTwice() {
	last, again := make(map[string]line), 0
	for _, l := range f.written("began", "") {
		id := fmt.Sprint(l.Tick.Job, l.Tick.At.Unix())
		if before, ran := last[id]; ran {
			again++
			hasAttempts := strings.HasPrefix(l.Replica, "new") && l.Tick.Job >= "job-2"
			if !strings.HasPrefix(before.Replica, "new-dies") || !hasAttempts ||
				l.Tick.Attempt <= before.Tick.Attempt {
				f.Errorf("a tick ran twice: %+v, and %+v", before, l)
			}
		}
		last[id] = l
	}
	f.Logf("%d runs on old replicas, %d on new ones, %d of these after a killed attempt",
		len(f.written("began", "old")), len(f.written("began", "new")), again)
}
