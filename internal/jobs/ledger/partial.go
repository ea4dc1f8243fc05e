package ledger

import (
	"errors"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A read is partial if a node did not answer. That node may have a tick that the other nodes'
// replies lack. So an operator's action, such as Rerun, must not conclude from JobHistory.Ticks
// that a tick does not exist. The action calls the functions in this file, which can answer
// Undecided.

// A Finding answers a question about a job's history.
type Finding uint8

// The findings.
const (
	Undecided Finding = iota // the answer depends on nodes that did not answer
	Yes
	No
)

// ErrUndecided is the cause of refusing a tick for which FindTick returns Undecided.
var ErrUndecided = errors.New("the tick could not be read; try again when Redis is fully available")

// A partialRead holds what a read leaves open. It is nil if all nodes have answered.
type partialRead struct {
	needed int     // this many nodes are a majority together with the silent ones
	starts []int64 // when the dataset of each node that answered began, in ms

	// The ticks that the needed number of nodes lists, and that none shows as taken.
	waiting, waitingForRun []time.Time
	// untaken are those of waiting for which a majority has data, so no replica has run them.
	untaken []time.Time
}

func (m *merger) newPartialRead(r Snapshot) *partialRead {
	if !slices.Contains(r.nodes, nil) {
		return nil
	}
	p := &partialRead{needed: vote.Majority(len(r.nodes))}
	for _, j := range r.nodes {
		if j == nil {
			p.needed--
		} else {
			p.starts = append(p.starts, j.Since.Milliseconds())
		}
	}
	p.waiting = m.stillWaiting(r.listed(waitingOf, p.needed))
	p.waitingForRun = m.stillWaiting(r.listed(waitingForRunOf, p.needed))
	for _, at := range p.waiting {
		if m.status(at.UnixMilli()).Status != StatusUnknown {
			p.untaken = append(p.untaken, at)
		}
	}
	return p
}

// mayHide reports whether the tick with the given scheduled time may exist, although the read has
// no record of it. With one silent node, a majority can have stored the tick in two ways:
//
//   - The tick of 08:00 was committed on the silent node, and on one that restarted empty at 08:30.
//   - The silent node and one other list the tick as waiting or queued.
func (p *partialRead) mayHide(at time.Time) bool {
	restarted := 0
	for _, start := range p.starts {
		if start >= at.UnixMilli() {
			restarted++
		}
	}
	return restarted >= p.needed || hasTime(p.waiting, at) || hasTime(p.waitingForRun, at)
}

func hasTime(times []time.Time, at time.Time) bool { return slices.ContainsFunc(times, at.Equal) }

// FindTick returns the tick with the given scheduled time. The finding says whether the history has
// that tick, with a known status.
//
// After No, Rerun refuses the tick for good. After Undecided, it refuses the tick only until the
// nodes answer. An unrecorded tick that is older than the history gets No, whatever a silent node
// has.
func (h JobHistory) FindTick(at time.Time) (TickStatus, Finding) {
	t, _ := h.TickAt(at)
	// Any requested time without a record appears missed or open, even if it is not in the schedule.
	recorded := t.IsTick() || t.WaitsForRun || hasTime(h.Waiting, at)
	switch {
	case recorded && t.Status != StatusUnknown:
		return t, Yes
	case h.partial == nil:
		return t, No
	case recorded, at.After(h.PrunedUpTo) && h.partial.mayHide(at):
		return t, Undecided
	}
	return t, No
}

// MayBeWaiting is like Waiting, but assumes that the nodes that did not answer list each tick.
func (h JobHistory) MayBeWaiting() []time.Time {
	if h.partial == nil {
		return h.Waiting
	}
	return h.partial.waiting
}

// HasBacklog says whether any tick waits for a catch-up run.
func (h JobHistory) HasBacklog() Finding {
	switch {
	case len(h.Waiting) > 0:
		return Yes
	case h.partial == nil:
		return No
	case h.partial.needed <= 0, // the silent nodes are a majority, and may list any tick
		len(h.partial.waiting) > 0:
		return Undecided
	}
	return No
}

// WasDropped says whether a replica has dropped the catch-up run of the tick with the given
// scheduled time. The argument before is the history that DropCatchUp read before it requested the
// drop, and the tick must be in before.MayBeWaiting. The result is Undecided while the tick still
// waits.
//
// A dropped tick is recorded as missed, but a frequent job's records are soon pruned. So a tick
// without a record counts as dropped too, if the earlier history proves that the tick had not run.
//
// Suppose that in the earlier history, node A lists the tick as waiting, B has restarted empty, and
// C is silent. That is no proof. A replica may have caught up the tick on B and C while A was down,
// which left A's list outdated. So the result is not Yes, and DropCatchUp does not return the tick
// as dropped.
func (h JobHistory) WasDropped(at time.Time, before JobHistory) Finding {
	t, _ := h.TickAt(at)
	switch {
	case hasTime(h.MayBeWaiting(), at):
		return Undecided
	case !t.IsTick() && before.showsWaiting(at):
		return Yes // the nodes keep only the newest records
	case !t.IsTick() && h.partial != nil:
		return Undecided // only a silent node can show whether it has run
	case !t.IsTick():
		return No // a node that was down during the catch-up had kept its list
	case t.Status == StatusUnknown:
		return Undecided // its commit may drop the tick, or start it
	case t.Status == StatusMissed:
		return Yes
	}
	return No
}

// showsWaiting reports whether the history proves that the tick with the given scheduled time has
// not run. The time must be in h.MayBeWaiting. There is proof if a majority lists the tick as
// waiting, or if a majority has data for that time and no record of the tick.
func (h JobHistory) showsWaiting(at time.Time) bool {
	return h.partial == nil || hasTime(h.Waiting, at) || hasTime(h.partial.untaken, at)
}

// IsRunUndecided reports whether a replica has claimed the tick, and too few nodes show whether its
// run has ended. If an operator cancels such a run, the status page must not say that it has ended.
//
// The check of Replica excludes a tick that waits for catch-up. Such a tick can have StatusUnknown
// too, but it has no run.
func (t TickStatus) IsRunUndecided() bool { return t.Status == StatusUnknown && t.Replica != "" }
