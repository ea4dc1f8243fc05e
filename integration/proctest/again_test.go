//go:build unix

package proctest

import (
	"encoding/json"
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/release"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// againJob is the job of testdata/gocron whose ticks run again.
const againJob = "crontab"

func TestReleasedAndNewReplicasRunATickAgainOnceAndRollBack(t *testing.T) {
	t.Parallel()
	newer, older := buildProgram(t), buildReleasedProgram(t)
	olderReader := release.Build(t, "testdata/history/main.go")
	// The history has 20 ticks, so it covers over three minutes.
	p := &program{cluster: newCluster(t, redlock.DefaultTTL), period: 10 * time.Second,
		flags: []string{"-period=10s", "-takes=100ms"}}
	for _, b := range []programBuild{older, newer, older, newer} {
		p.add(b)
	}
	var seen []schedule.Tick
	for _, b := range []programBuild{older, newer} {
		tick := p.awaitNewSuccess()
		p.runAgainOn(b, tick)
		seen = append(seen, tick)
	}
	p.awaitRunsAfter(time.Now()) // the replicas that were frozen have time to find the request
	for _, r := range slices.Clone(p.running) {
		if !older.hasBuilt(r) {
			p.replace(r, gracefully, older)
		}
	}
	seen = append(seen, p.awaitNewSuccess())
	p.runAgainOn(older, seen[2])
	for _, tick := range seen {
		_, err := schedule.RunAgain(t.Context(), p.client, tick)
		if !errors.Is(err, schedule.ErrTickTaken) || errors.Is(err, schedule.ErrTickOverlap) {
			t.Errorf("the repeated call for %v returned %v, want ErrTickTaken", tick.At, err)
		}
	}
	p.awaitRunsAfter(time.Now())
	for _, r := range p.running {
		p.shutDown(r)
	}
	for _, tick := range seen {
		if runs := p.eventsAt("began", againJob, tick.At); len(runs) != 2 {
			t.Errorf("got the runs %+v, want two of the tick at %v", runs, tick.At)
		}
	}
	history, err := schedule.ReadHistory(t.Context(), p.client, againJob)
	p.check(err)
	p.wantWholeHistory("this version", history)
	p.wantWholeHistory(release.Version, p.readHistoryWith(olderReader))
}

func (b programBuild) hasBuilt(r *replica) bool { return strings.HasPrefix(r.Name, b.name) }

// awaitNewSuccess returns a tick of againJob that is due after the call, and has succeeded.
func (p *program) awaitNewSuccess() (tick schedule.Tick) {
	after := time.Now()
	p.await("a success", func() bool {
		h, _ := schedule.ReadHistory(p.Context(), p.client, againJob)
		if len(h.Ticks) == 0 {
			return false
		}
		tick = h.Ticks[0].Tick
		return h.Ticks[0].Fate == schedule.FateSucceeded && tick.At.After(after)
	})
	return tick
}

// runAgainOn calls RunAgain while the replicas of other builds are frozen, and checks the run.
func (p *program) runAgainOn(b programBuild, seen schedule.Tick) {
	others := slices.DeleteFunc(slices.Clone(p.running), b.hasBuilt)
	for _, r := range others {
		p.interrupt(r, (*replica).Freeze)
		p.await(r.Name+" to be frozen", func() bool {
			frozen, err := r.Frozen()
			p.check(err)
			return frozen
		})
	}
	tick := p.request(func() (schedule.Tick, error) {
		return schedule.RunAgain(p.Context(), p.client, seen)
	})
	p.ranAgain = append(p.ranAgain, tick)
	for _, r := range others {
		p.check(r.Thaw())
	}
	p.await("the second run", func() bool { return len(p.eventsAt("ended", againJob, seen.At)) > 1 })
	run := p.eventsAt("ended", againJob, seen.At)[1]
	p.Logf("%s ran the tick at %v again", run.Replica, run.Tick.At)
	isNextRun := run.Tick.Rerun && run.Tick.Attempt == seen.Attempt+1 && run.Tick.Token == tick.Token
	if !isNextRun || !tick.At.Equal(seen.At) || !strings.HasPrefix(run.Replica, b.name) {
		p.Errorf("got %+v, want the run %+v after %+v, on a replica that is %s", run, tick, seen, b.name)
	}
}

// readHistoryWith reads the history of againJob with a binary of testdata/history.
func (p *program) readHistoryWith(binary string) (h schedule.History) {
	var stderr strings.Builder
	cmd := exec.Command(binary, append([]string{againJob}, p.nodes.Addrs()...)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		p.Fatalf("%v: %v\n%s", cmd, err, &stderr)
	}
	p.check(json.Unmarshal(out, &h))
	return h
}

// wantWholeHistory checks that a history has the last run of each finished tick of againJob.
func (p *program) wantWholeHistory(reader string, h schedule.History) {
	last := map[int64]event{}
	for _, e := range p.eventsOf("ended", "") {
		if e.Tick.Job == againJob {
			last[e.Tick.At.UnixMilli()] = e
		}
	}
	for _, e := range last {
		showsRun := func(r schedule.TickRecord) bool {
			isRun := r.Tick.Token == e.Tick.Token && r.Tick.Rerun == e.Tick.Rerun && r.Replica == e.Replica
			return isRun && r.Tick.At.Equal(e.Tick.At) && r.Fate == schedule.FateSucceeded
		}
		if !slices.ContainsFunc(h.Ticks, showsRun) {
			p.Errorf("%s reads the history %+v, want the success of %+v", reader, h.Ticks, e)
		}
	}
	p.Logf("%s reads %d ticks, of which %d have finished", reader, len(h.Ticks), len(last))
}
