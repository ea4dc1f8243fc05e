package ticksim

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// readEvery is shorter than the histories, so that each tick is read, and at any second of a minute.
const readEvery = 11*time.Minute + 7*time.Second

// read compares the histories with what has happened, again and again until the night is over.
func (w *world) read() {
	for !w.isOver() {
		select {
		case <-time.After(readEvery):
			w.readOnce()
		case <-w.over:
		}
	}
}

// readOnce reads with a client of its own, as the command does.
func (w *world) readOnce() {
	var nodes []quorum.Node
	for _, n := range w.nodes {
		nodes = append(nodes, n.Link())
	}
	made, err := bridge.NewClient(redlock.Config{Logger: slog.New(slog.DiscardHandler)}, nodes, clock.System{})
	if err != nil {
		panic(err)
	}
	client := made.(*redlock.Client)
	defer client.Close()
	for _, j := range w.firstConfig() {
		asked := time.Now()
		read, err := schedule.ReadHistory(context.Background(), client, j.name)
		w.account.compare(j, asked, read, err)
	}
}

// compare checks that a history says nothing that is not so, and has the recent ends and events, unless
// most nodes have failed since.
func (a *account) compare(j jobPlan, asked time.Time, read schedule.History, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err != nil {
		a.Errorf("%v", err)
	}
	fates := make(map[tickID]schedule.Fate)
	for _, r := range read.Ticks {
		fates[idOf(r.Tick)] = r.Fate
		a.counts.read.Add(1)
		if h := a.of(idOf(r.Tick)); !a.isSo(r, h, asked) {
			a.Errorf("at %v the history says %q (%v), but: %v", asked.UTC(), r, r.Fate, h)
		}
	}
	if a.changing { // a history can be too short to have all recent ticks
		return
	}
	ended := []schedule.Fate{schedule.FateDone, schedule.FateFailed, schedule.FateSkipped}
	for _, at := range j.due(asked.Add(-readEvery-tellsWithin), asked) {
		id := tickID{j.name, at.UnixMilli()}
		h, fate := a.of(id), fates[id]
		switch failed := a.failures(at, time.Now()); {
		case slices.Contains(ended, fate):
		case failed < a.nodesNeeded() && h.hasEnd(a.nodesNeeded(), asked),
			failed == 0 && len(h.told) > 0 && h.toldAt.Before(asked) &&
				fate != schedule.FateMissed && fate != schedule.FateLost:
			a.Errorf("at %v the history has %v as %v, but: %v", asked.UTC(), id, fate, h)
		}
	}
}

// failures counts the failures of nodes between two times.
func (a *account) failures(from, to time.Time) (n int) {
	for _, s := range a.nodesBad {
		if during([]span{s}, from, to) {
			n++
		}
	}
	return n
}

// isSo reports whether a record was true at some time since it was asked for.
func (a *account) isSo(r schedule.TickRecord, h *history, asked time.Time) bool {
	has := func(is func(*attempt) bool) bool { return slices.ContainsFunc(h.runs, is) }
	switch r.Fate {
	case schedule.FateDone:
		return has(func(run *attempt) bool {
			return run.whole && run.by.name == r.Replica && run.Token == r.Tick.Token &&
				run.Attempt == r.Tick.Attempt &&
				(run.troubled() || (r.Took-run.ended.Sub(run.began)).Abs() <= time.Millisecond)
		})
	case schedule.FateFailed:
		return h.ran(r.Replica, len(a.nodes)) &&
			!has(func(run *attempt) bool { return run.whole && !run.troubled() })
	case schedule.FateSkipped:
		return h.hasState("skip") && !has(func(run *attempt) bool { return run.began.Before(asked) })
	case schedule.FateMissed:
		return !has(func(run *attempt) bool { return run.began.Before(asked) })
	case schedule.FateLost, schedule.FateOpen: // no run is at work
		return len(h.told) > 0 || !has(func(run *attempt) bool {
			return run.began.Before(asked) && run.ended.IsZero() && run.by.ailed(run.began, time.Now()) == ""
		})
	case schedule.FateTaken:
		return h.hasState(script.StateRun)
	case schedule.FateRuns:
		p := a.processes[r.Replica]
		return p != nil && !h.committed(p).IsZero()
	}
	return r.Fate == schedule.FateUnknown
}
