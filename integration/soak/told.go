package main

import (
	"slices"
	"time"
)

// reportWindow is how long after a tick a fault can still prevent its report.
const tellsWithin = 45 * time.Second

// retention is longer than the time for which the nodes keep a tick's record. If a majority loses
// its data within that time, the tick may be reported as lost even if it ran.
const keptFor = 150 * time.Second

// A candidate is a tick that Observer.Missed may report.
type debt struct {
	at     time.Time
	must   bool   // it must be reported
	excuse string // why a required report may still be absent; empty if there is no excuse
	onlyAs string // asMissed or asLost; empty allows both
}

// A reportSlot stands for one tick in a call of Observer.Missed. A call names its newest tick and
// only counts the earlier ones, so the checker must work out which ticks those are.
type mention struct {
	record
	named bool
	debt  *debt // nil until one is matched
}

func (m *mention) fits(d *debt) bool {
	before := time.UnixMilli(m.At).Sub(d.at)
	return (d.onlyAs == "" || d.onlyAs == m.Why) && m.named == (before == 0) &&
		before >= 0 && before < keptFor
}

// match assigns a slot to a candidate, as one step of a bipartite matching. It may move other
// candidates to other slots, but never leaves one of them without a slot.
func match(d *debt, mentions []*mention, tried map[*mention]bool) bool {
	for _, m := range mentions {
		if tried[m] || !m.fits(d) {
			continue
		}
		if tried[m] = true; m.debt == nil || match(m.debt, mentions, tried) {
			m.debt = d
			return true
		}
	}
	return false
}

// checkReports checks that a tick is reported exactly once if it did not run or its replica was
// killed during the run, and not otherwise. It counts the exceptions that docs/guarantees.md
// allows.
func (v *verdict) judgeTold(from, until time.Time, faults []fault) {
	var mentions []*mention
	for _, r := range v.tellings {
		for i := range 1 + r.Earlier {
			mentions = append(mentions, &mention{record: r, named: i == 0})
		}
	}
	debts := v.debts(from, until, faults)
	for _, d := range debts {
		switch told := match(d, mentions, map[*mention]bool{}); {
		case told || !d.must:
		case d.excuse == "":
			v.fault("%s has no run that ended, and nobody was told", clockTime(d.at))
		default:
			v.silent = append(v.silent, clockTime(d.at)+": "+d.excuse)
		}
	}
	for _, d := range debts {
		again := &debt{at: d.at, onlyAs: asLost}
		if isForgotten(d.at, keptFor, faults) && match(again, mentions, map[*mention]bool{}) {
			v.toldAgain++
		}
	}
	for _, m := range mentions {
		switch {
		case m.debt == nil:
			v.fault("%s told %s and %d before it as %s: one of them ran, or was told already",
				m.Replica, clockTime(time.UnixMilli(m.At)), m.Earlier, m.Why)
		case m.Job == catchingJob && m.Why == asMissed:
			v.fault("%s was told as missed, and not caught up", clockTime(m.debt.at))
		case !m.debt.at.Before(from) && m.debt.at.Before(until):
			v.told[m.debt.at.UnixMilli()] = m.Why
		}
	}
}

// candidates returns the ticks that may be reported, including those around the counted period.
// Required ticks come first, then ticks with an excuse, then optional ones.
func (v *verdict) debts(from, until time.Time, faults []fault) []*debt {
	var strict, excused, free []*debt
	for at := from.Add(-tellsWithin); at.Before(until.Add(2 * tellsWithin)); at = at.Add(every) {
		switch d := v.debtOf(at, faults); {
		case d == nil:
		case !d.must || at.Before(from) || !at.Before(until):
			d.must = false
			free = append(free, d)
		case d.excuse != "":
			excused = append(excused, d)
		default:
			strict = append(strict, d)
		}
	}
	return slices.Concat(strict, excused, free)
}

// candidateAt returns nil if a tick must not be reported. A skipped tick needs no report, because
// Observer.Skipped was called for it. A tick that ran may be reported as lost if its result might
// not have reached the nodes.
func (v *verdict) debtOf(at time.Time, faults []fault) *debt {
	ms, d := at.UnixMilli(), &debt{at: at, excuse: v.excuse(at, faults)}
	if len(v.runs[ms]) == 0 {
		d.must = !slices.ContainsFunc(v.said[ms], func(r record) bool { return r.Why == passedOver })
		return d
	}
	run, struck := v.runs[ms][0], isForgotten(at, keptFor, faults)
	for _, f := range faults {
		if f.mayCost(run.came) && (f.process == run.Replica || len(f.nodes) >= quorum) {
			struck = true
			d.must = d.must || f.kills() && !v.done[ms]
		}
	}
	if d.onlyAs = asLost; struck {
		return d
	}
	return nil
}

// excuse returns why a tick may go unreported, or "".
func (v *verdict) excuse(at time.Time, faults []fault) string {
	kills := func(f fault) bool { return f.kills() && follows(at.Add(grace), f.from, f.from) }
	switch {
	case isForgotten(at, tellsWithin, faults):
		return "most nodes forgot it"
	case slices.ContainsFunc(faults, kills):
		return "a replica was killed that may have been about to tell it"
	case slices.ContainsFunc(v.stalls, func(s stall) bool { return follows(at, s.from, s.to) }):
		return "the machine was too slow, and the nodes may have dropped it"
	}
	return ""
}

// overlapsReportWindow reports whether the period from..to overlaps the reportWindow of the tick
// at.
func follows(at, from, to time.Time) bool { return to.After(at) && from.Before(at.Add(tellsWithin)) }

// majorityLostData reports whether a majority of the nodes started a new dataset within the given
// time after a tick. A new dataset starts only when a replica first reaches the node.
func isForgotten(at time.Time, within time.Duration, faults []fault) bool {
	forgot := map[int]bool{}
	for _, f := range faults {
		for _, n := range f.nodes {
			if f.empties() && f.to.Add(recovery).After(at) && f.from.Sub(at) < within {
				forgot[n] = true
			}
		}
	}
	return len(forgot) >= quorum
}
