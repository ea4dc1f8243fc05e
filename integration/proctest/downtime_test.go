//go:build unix

package proctest

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
)

// This file tests deploys that stop all replicas before they start new ones.

const (
	downtime = 5 * time.Second
	// deployPeriod leaves a busy machine the time for one deploy at each tick.
	deployPeriod = 15 * time.Second
)

func TestNewSchedulerRunsEachTickOnceInDeploysThatStopAllReplicas(t *testing.T) {
	t.Parallel()
	b := buildProgram(t)
	for _, flag := range []string{"limit=0", "limit=1", "repeat"} {
		t.Run(flag, func(t *testing.T) {
			t.Parallel()
			p := startProgram(t, b, deployPeriod, "-"+flag)
			p.wantEachTickOnce(slices.Repeat([][]programBuild{{b, b, b}}, 20))
		})
	}
}

func TestNewSchedulerRunsEachTickOnceInSuchDeploysBesideOldReplicas(t *testing.T) {
	t.Parallel()
	newer := buildProgram(t)
	older := buildReleasedProgram(t)
	for _, flag := range []string{"limit=0", "repeat"} {
		t.Run(flag, func(t *testing.T) {
			t.Parallel()
			p := startProgram(t, older, deployPeriod, "-"+flag)
			p.wantEachTickOnce(slices.Repeat([][]programBuild{
				{older, older, newer}, {newer, older, newer}}, 5))
		})
	}
}

// wantEachTickOnce makes each deploy across a tick. All ticks must run, and none may be reported.
func (p *program) wantEachTickOnce(deploys [][]programBuild) {
	first := p.nextPeriod()
	p.awaitPeriod("ended", first)
	for _, builds := range deploys {
		at := time.Now().Add(downtime).Truncate(p.period).Add(p.period)
		time.Sleep(time.Until(at.Add(-downtime / 2)))
		p.stopAll()
		time.Sleep(downtime)
		for _, b := range builds {
			p.add(b)
		}
		p.awaitPeriod("ended", at)
	}
	last := p.nextPeriod().Add(2 * p.period) // after the Grace of the last deploy's tick
	p.awaitPeriod("ended", last)

	due := ticktest.Every(p.period, first.Add(-1), last)
	var runs, late int
	for _, job := range programJobs {
		if missed := p.record().Missed(job, due); len(missed) > 0 {
			p.Errorf("%s did not run at %v", job, missed)
		}
	}
	for _, e := range p.eventsOf("began", "") {
		if !e.Tick.At.Before(first) {
			runs++
		}
		if p.eventsOf("ready", e.Replica)[0].When.After(e.Tick.At) {
			late++
		}
	}
	if reports := p.eventsOf("reported", ""); len(reports) > 0 {
		p.Errorf("got the reports %+v, want none", reports)
	}
	p.Logf("%d deploys, %d ticks, %d runs, %d of them due before their replica's start",
		len(deploys), len(due)*len(programJobs), runs, late)
}

// stopAll stops all replicas at once, and waits for their exit.
func (p *program) stopAll() {
	errs := make([]error, len(p.running))
	var stops sync.WaitGroup
	for i, r := range p.running {
		stops.Go(func() { errs[i] = gracefully(r) })
	}
	stops.Wait()
	p.running = nil
	p.check(errors.Join(errs...))
}
