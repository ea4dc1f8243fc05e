package main

import (
	"slices"
	"time"
)

// tellsWithin is how long after a tick a fault can still get in the way of telling it.
const tellsWithin = 45 * time.Second

// keptFor is longer than the nodes keep a tick. If most forget it within that time, it may be told as lost
// whatever became of it.
const keptFor = 150 * time.Second

// A debt is a tick that may be told.
type debt struct {
	at     time.Time
	must   bool   // and has to be
	excuse string // why nobody may tell it all the same; "": there is none
	onlyAs string // "": as missed or as lost
}

// A mention is room for one tick in a call of Observer.Missed. A call names its newest tick and only
// counts the earlier ones, so the judge has to find out which these can be.
type mention struct {
	record
	named bool
	debt  *debt // nil: none was found yet
}

func (m *mention) fits(d *debt) bool {
	before := time.UnixMilli(m.At).Sub(d.at)
	return (d.onlyAs == "" || d.onlyAs == m.Why) && m.named == (before == 0) &&
		before >= 0 && before < keptFor
}

// match finds a mention for a debt. It moves other debts to other mentions if that makes room, but leaves
// none without.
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

// judgeTold: each tick that nobody ran, or whose runner was killed, is told once, and no other. The
// exceptions are those of docs/guarantees.md, and they are counted.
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

// debts returns the ticks that may be told, also around those that are counted. First come those that
// have to be, then those with an excuse.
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

// debtOf returns nil if a tick must not be told. One that was passed over has had its event. One that ran
// may be told as lost if its end may not be on the nodes.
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

// excuse returns why it is lawful that nobody tells a tick, or "".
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

// follows reports whether a span meets the time in which a tick is told.
func follows(at, from, to time.Time) bool { return to.After(at) && from.Before(at.Add(tellsWithin)) }

// isForgotten reports whether most nodes began a new memory within some time after a tick. That
// begins only when a replica has reached them.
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
