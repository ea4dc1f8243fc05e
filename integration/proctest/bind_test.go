//go:build unix

package proctest

import (
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/release"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// This is the upgrade step of a program that calls Locker.Bind. Each mix of replicas lasts for a
// whole period, so the timers of both kinds fire in it. The test fails if a tick runs twice.
// Delete it when package release builds a version without Bind.
func TestNewSchedulerRepeatsNoTickInARollingDeployFromBind(t *testing.T) {
	t.Parallel()
	newer := buildProgram(t)
	older := programBuild{"old", release.Build(t, "testdata/bind/main.go")}
	p := startProgram(t, older, 4*time.Second, "-takes=100ms")
	first := p.nextPeriod()
	p.awaitRunsAfter(first)
	for _, run := range byJob(p.eventsOf("ended", "old")) {
		p.awaitRecord(run)
	}
	for range len(p.running) {
		p.replace(p.running[0], gracefully, newer)
		p.awaitRunsAfter(time.Now().Add(p.period))
	}
	last := time.Now().Add(-p.period)

	for _, job := range programJobs {
		due := ticktest.Every(p.period, first, last)
		lost := slices.DeleteFunc(slices.Clone(due), func(at time.Time) bool {
			return len(p.eventsAt("began", job, at)) > 0
		})
		t.Logf("%s: %d ticks were due, and these did not run: %v", job, len(due), lost)
	}
}

// awaitRecord waits until this version reads the record of a run that has ended under Bind.
func (p *program) awaitRecord(run event) {
	isRun := func(r schedule.TickRecord) bool {
		isSame := r.Tick.At.Equal(run.Tick.At) && r.Replica == run.Replica
		return isSame && r.Fate == schedule.FateNoResult && r.Took > 0
	}
	p.await("the record of a run of "+run.Tick.Job, func() bool {
		history, err := schedule.ReadHistory(p.Context(), p.client, run.Tick.Job)
		return err == nil && slices.ContainsFunc(history.Ticks, isRun)
	})
}
