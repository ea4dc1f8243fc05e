package ticksim

import (
	"errors"
	"math/bits"
	"slices"
	"strconv"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/schedule"
)

// A closing is a commit that says that nobody runs some ticks, known by the last of them.
type closing struct {
	process, state string
	last           tickID
	ticks          int
}

// told is Observer.Missed. An event only counts the earlier ticks; the commit before it has named them.
func (p *process) told(e schedule.TickEvent) {
	if p.dead.Load() {
		return
	}
	a, state := p.account, "miss"
	if errors.Is(e.Err, schedule.ErrTickLost) {
		state = "lost"
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	ids := a.closings[closing{p.name, state, idOf(e.Tick), 1 + e.Earlier}]
	if ids == nil {
		a.Errorf("%s told what it has not put on record: %v", p.name, e.Err)
	}
	for _, id := range ids {
		h := a.of(id)
		h.told, h.toldAt, h.toldBy = append(h.told, state), time.Now(), p
	}
}

// claimed checks that nobody makes a late claim if nothing fails.
func (a *account) claimed(e fakenode.Executed) {
	const tick = 12 // the tenth argument, after the keys
	at, _ := strconv.ParseInt(e.Args[tick], 10, 64)
	if late := time.Since(time.UnixMilli(at)); a.calm && late > grace-time.Second {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.Errorf("a claim came %v after its tick: %v", late, e.Args)
	}
}

// isClosed reports whether a tick has run to its end, has failed on record, was skipped, or was told.
func (a *account) isClosed(h *history) bool {
	return h.ranWhole() || h.ends != 0 || h.wasSkipped(len(a.nodes)) || len(h.told) > 0
}

// allClosed reports whether all ticks up to a time are closed.
func (a *account) allClosed(to time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, j := range a.jobs() {
		for _, at := range j.due(a.from, to) {
			if !a.isClosed(a.of(tickID{j.name, at.UnixMilli()})) {
				return false
			}
		}
	}
	return true
}

// checkTold checks that a tick is closed, and that it was told only once, and only if it has no run with
// an end. Called with a.mu held.
func (a *account) checkTold(j jobPlan, id tickID) {
	h := a.of(id)
	if !a.isClosed(h) {
		a.silence(id, h)
	}
	if len(h.told) == 0 {
		return
	}
	a.counts.told.Add(1)
	restarted := a.restarted(time.UnixMilli(id.at), h.toldAt)
	forgotten := bits.OnesCount64(restarted) >= a.nodesNeeded()
	switch {
	case slices.Contains(h.told, "miss") && len(h.runs) > 0:
		a.Errorf("%v was told as missed, and ran: %v", id, h)
	case h.told[0] == "miss" && j.attempts > 1 && !a.isBeyondCatchUp(j, id, h):
		a.Errorf("%v was told as missed, and not caught up: %v", id, h)
	case forgotten && (len(h.told) > 1 || h.ranWhole()):
		a.counts.reason("excused: told again, or although it ran, after most nodes restarted")
	case len(h.told) > 1:
		a.Errorf("%v was told twice: %v", id, h)
	case slices.ContainsFunc(h.runs, func(r *attempt) bool { return r.whole && !r.troubled() }):
		a.Errorf("%v was told as lost, and ran to its end: %v", id, h)
	case h.told[0] == "lost" && j.attempts > 1 && !forgotten && !h.hasState(strconv.Itoa(j.attempts)):
		a.Errorf("%v was told as lost, and had attempts left: %v", id, h)
	}
}

// isBeyondCatchUp reports whether a tick was too old to be caught up when it was told, or too many after
// it had not run on time.
func (a *account) isBeyondCatchUp(j jobPlan, id tickID, h *history) bool {
	at, later := time.UnixMilli(id.at), 0
	for _, next := range j.due(at, h.toldAt) {
		if runs := a.of(tickID{j.name, next.UnixMilli()}).runs; len(runs) == 0 || runs[0].Missed || runs[0].Attempt > 1 {
			later++
		}
	}
	return later >= catchUpLast || h.toldAt.Sub(at) > catchUpWithin-time.Second
}

// tellsWithin is how long it may take to tell a tick after its Grace, or after its last run.
const tellsWithin = 2 * time.Minute

// silence is called for a tick that is not closed. docs/guarantees.md allows that in two cases.
func (a *account) silence(id tickID, h *history) {
	at := time.UnixMilli(id.at)
	restarted := a.restarted(at, a.deadline(at, h))
	switch {
	case a.diedOver(h, restarted):
		a.counts.reason("excused: silent, who put it on record was gone before it could tell")
	case bits.OnesCount64(restarted) >= a.nodesNeeded():
		a.counts.reason("excused: silent, most nodes restarted before it could be told")
	default:
		a.counts.silent.Add(1)
		a.Errorf("%v was lost in silence: %v; nodes restarted: %b", id, h, restarted)
		return
	}
	a.counts.excused.Add(1)
}

// deadline is when a tick should have been told: after the last that happened to it, all nodes have
// been well for as long as that takes.
func (a *account) deadline(at time.Time, h *history) time.Time {
	times := []time.Time{at.Add(grace)}
	for _, when := range h.when {
		times = append(times, when)
	}
	for _, r := range h.runs {
		times = append(times, r.ended)
	}
	last := slices.MaxFunc(times, time.Time.Compare)
	bad := slices.Concat(a.nodesBad, a.outages)
	slices.SortFunc(bad, func(a, b span) int { return a.from.Compare(b.from) })
	for _, s := range bad {
		if s.from.Before(last.Add(tellsWithin)) && s.to.After(last) {
			last = s.to
		}
	}
	return last.Add(tellsWithin)
}

// restarted returns the nodes that began a new memory between two times, a bit for each.
func (a *account) restarted(from, to time.Time) (nodes uint64) {
	for _, s := range a.nodesBad {
		if during([]span{s}, from, to) {
			nodes |= s.restarts
		}
	}
	return nodes
}

// diedOver reports whether a process was cut off as it put on record that nobody runs the tick, and was
// gone before it could try again. The others are silent if that record can have been on a majority.
func (a *account) diedOver(h *history, restarted uint64) bool {
	for m, at := range h.when {
		p := a.processes[quorum.Identity(m.owner)]
		if !m.runs() && bits.OnesCount64(h.marks[m]|restarted) >= a.nodesNeeded() &&
			p.goneBy(a.deadline(at, h)) {
			return true
		}
	}
	return false
}

// wasSkipped reports whether it is on record that the run before was under way.
func (h *history) wasSkipped(nodes int) bool {
	for m := range h.marks {
		if m.state == "skip" && h.decided(m, nodes) {
			return true
		}
	}
	return false
}

// hasState reports whether any node has taken a commit with this state.
func (h *history) hasState(state string) bool {
	for m := range h.marks {
		if m.state == state {
			return true
		}
	}
	return false
}
