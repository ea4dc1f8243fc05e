//go:build unix

package proctest

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/replicaproc"
	"github.com/quorumlock/quorumlock/schedule"
)

// This file tests the first deploy of a program that leaves gocron-redis-lock. The new replicas
// start within the Grace of a tick that the old library has run, and of which the nodes have no
// record. As always, the test fails if a tick runs twice.

func TestNewSchedulerRepeatsNoTickInACutoverThatStopsAllReplicas(t *testing.T) {
	t.Parallel()
	b := buildProgram(t)
	cutOver(t, func(p *program) {
		for range 2 { // the second set of replicas finds the schedule on the nodes
			p.stopAll()
			for range 3 {
				p.add(b)
			}
			p.awaitListing()
		}
	})
}

func TestNewSchedulerRepeatsNoTickInACutoverWithTakeOver(t *testing.T) {
	t.Parallel()
	b := buildWithTakeOver(t)
	cutOver(t, func(p *program) {
		for _, old := range slices.Clone(p.running[1:]) { // one old replica stays to the end
			p.add(b)
			p.awaitListing()
			p.shutDown(old)
		}
	})
}

// cutOver calls deploy just after a run of the old library, without and with RepeatUnfinished.
func cutOver(t *testing.T, deploy func(*program)) {
	old := programBuild{"old", replicaproc.Build(t, "./testdata/redislock")}
	for _, flag := range []string{"repeat=false", "repeat=true"} {
		t.Run(flag, func(t *testing.T) {
			t.Parallel()
			// The old library itself repeats a tick if a replica asks for it after the end of its run.
			p := startProgram(t, old, 30*time.Second, "-takes=4s")
			at := p.nextPeriod()
			p.await("an old run", func() bool { return len(p.eventsAt("ended", "crontab", at)) > 0 })
			p.flags = append(p.flags, "-"+flag)
			deploy(p)
			took := time.Since(at)
			p.awaitRunsAfter(p.nextPeriod())
			for _, e := range p.eventsOf("reported", "") {
				if !e.Tick.At.After(at) {
					t.Errorf("got %+v, want no report for the old library's ticks", e)
				}
			}
			t.Logf("the deploy ended %v after the tick; %d old and %d new runs", took.Round(time.Second),
				len(p.eventsOf("began", "old")), len(p.eventsOf("began", "new")))
		})
	}
}

// awaitListing waits until the nodes have the schedules of all jobs.
func (p *program) awaitListing() {
	p.await("the list of jobs", func() bool {
		jobs, err := schedule.ReadJobs(p.Context(), p.client)
		return err == nil && len(jobs) == len(programJobs)
	})
}

// buildWithTakeOver copies the recipe into the program, as docs/migrating.md says.
func buildWithTakeOver(t *testing.T) programBuild {
	long.Test(t)
	dir := t.TempDir()
	var copies []string
	for _, file := range []string{"../move/takeover.go", "testdata/gocron/main.go",
		"testdata/gocron/cutover.go"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		text = bytes.Replace(text, []byte("package move"), []byte("package main"), 1)
		copied := filepath.Join(dir, filepath.Base(file))
		if err := os.WriteFile(copied, text, 0o600); err != nil {
			t.Fatal(err)
		}
		copies = append(copies, copied)
	}
	return programBuild{"new", replicaproc.Build(t, copies...)}
}
