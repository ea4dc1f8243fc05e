package ticksim

import (
	"slices"
	"time"
)

// A row keeps a tick through its edits while each version has the tick's period: its time without
// the offset of WithSpread.

// hasPeriod reports whether a version has a period, whatever its Since is.
func (r *row) hasPeriod(period time.Time) bool {
	if r.interval == 0 {
		return r.state == "" && r.once.Equal(period)
	}
	return r.state == "" && period.Add(r.offset-r.shift).UnixNano()%int64(r.interval) == 0
}

// keepers returns the versions from first on, up to one that lacks the period.
func (tb *table) keepers(first *row, period time.Time) []*row {
	all := tb.rows[first.name]
	all = all[slices.Index(all, first):]
	if i := slices.IndexFunc(all, func(r *row) bool { return !r.hasPeriod(period) }); i >= 0 {
		return all[:i]
	}
	return all
}

// owed returns the ticks that were due while a version was current. It adds a later tick that the
// next version has moved into the past with a smaller offset.
func (tb *table) owed(r *row, end time.Time) []time.Time {
	from := r.from
	if r.interval == 0 {
		from = time.Time{} // a reminder may be added after its time
	}
	if r.to.IsZero() {
		return r.due(from, end)
	}
	return slices.DeleteFunc(r.due(from, r.to.Add(r.offset)), func(at time.Time) bool {
		keepers := tb.keepers(r, at.Add(-r.offset))
		return at.After(r.to) && (len(keepers) < 2 || keepers[1].offset == r.offset)
	})
}

// wasNeverDue reports whether the tick is of a reminder that got its time only after that time.
func (c tickCheck) wasNeverDue() bool {
	return c.sourced && !slices.ContainsFunc(c.table.rows[c.id.job], func(r *row) bool {
		wasCurrent := !r.from.After(c.at) && (r.to.IsZero() || !r.to.Before(c.at))
		return r.interval > 0 || (wasCurrent && r.hasPeriod(c.at))
	})
}

// isInheritedBy reports whether a version has kept the tick from an earlier one.
func (c tickCheck) isInheritedBy(r *row) bool {
	period := c.at.Add(-r.offset)
	return slices.ContainsFunc(c.table.rows[r.name], func(old *row) bool {
		return old.isDue(period.Add(old.offset)) && slices.Contains(c.table.keepers(old, period), r)
	})
}

// wasMovedFromAfter reports whether the tick at a time was due after limit with a former offset.
// Its Grace then counts from that former time.
func (l timeline) wasMovedFromAfter(at, limit time.Time) bool {
	return l.sourced && slices.ContainsFunc(l.registrations, func(t *registration) bool {
		former := at.Add(t.row.offset)
		return former.After(limit) && t.from.Before(former) && t.job.isDue(former)
	})
}

// counterpart returns the tick with the row's other offset. A row has at most two.
func (c tickCheck) counterpart(r *row) (_ tickID, ok bool) {
	for _, other := range c.table.rows[r.name] {
		if other.offset != r.offset {
			return tickID{r.name, c.at.Add(other.offset - r.offset).UnixMilli()}, true
		}
	}
	return tickID{}, false
}

// hasOtherOffset reports whether the tick's period was committed with the row's other offset, by
// the time at which the tick had to be claimed.
func (c tickCheck) hasOtherOffset(r *row) bool {
	id, ok := c.counterpart(r)
	return ok && c.ticks[id] != nil && len(c.ticks[id].commits) > 0 &&
		c.ticks[id].firstCommit.Before(c.at.Add(actWithin))
}

// wasMovedPastRestart reports whether a version with a smaller offset had the tick's period before
// most nodes restarted. No replica can know whether the period ran then, so the tick is reported.
func (c tickCheck) wasMovedPastRestart(r *row) bool {
	period := c.at.Add(-r.offset)
	return slices.ContainsFunc(c.table.rows[r.name], func(old *row) bool {
		return old.from.Before(r.from) && old.offset < r.offset && old.hasPeriod(period) &&
			c.majorityRestarted(period.Add(old.offset), c.at)
	})
}

// checkPeriod checks that the period of a tick that was due under r has exactly one outcome.
func (c tickCheck) checkPeriod(r *row) {
	id, ok := c.counterpart(r)
	if other := c.ticks[id]; ok && other != nil {
		if len(c.h.runs) > 0 && len(other.runs) > 0 {
			c.fail("ran with both offsets")
		}
		if len(c.h.runs) == 0 && !c.isResolved(c.id) && len(other.commits) > 0 {
			moved := tickCheck{c.timeline, id, id.time(), other}
			moved.checkOutcome(func() *excuse { return moved.rowExcuse(r, c.at.Add(-r.offset)) })
			return
		}
	}
	if !c.hasOtherOffset(r) && !c.wasMovedPastRestart(r) {
		c.checkClaimedOnTime()
	}
	c.checkOutcome(func() *excuse { return c.rowExcuse(r, c.at.Add(-r.offset)) })
}

// rowExcuse is like excuse, for a period that was due under the version first.
func (c tickCheck) rowExcuse(first *row, period time.Time) *excuse {
	keepers, why := c.table.keepers(first, period), jobGone
	if !keepers[len(keepers)-1].to.IsZero() {
		why = c.whyLostWithEdit(keepers)
	}
	for _, t := range c.registrations {
		deadline, ok := c.healthyFor(t, c.reportableFrom(t.job), reportWithin)
		switch {
		case !ok || !slices.Contains(keepers, t.row):
		case c.reporterWasLost(c.h, c.restarted(c.at, deadline)):
			return reporterGone
		case c.allDataLost(c.at, deadline):
			return allDataGone
		case !c.canKnow(t, period):
			why = rowUnknown
		case first.offset == t.row.offset && lostOffsetUntil(t.row, keepers, period):
			why = spreadCameBack
		default:
			return nil
		}
	}
	return why
}

// whyLostWithEdit returns the excuse for a tick that only some former versions of its row had.
func (c tickCheck) whyLostWithEdit(keepers []*row) *excuse {
	all := c.table.rows[c.id.job]
	next := all[slices.Index(all, keepers[len(keepers)-1])+1]
	wasRead := slices.ContainsFunc(c.checker.registrations, func(t *registration) bool {
		return t.job.name == c.id.job && t.row.from.Before(next.from) &&
			(slices.Contains(keepers, t.row) || t.row.since.Equal(keepers[0].since))
	})
	switch {
	case !wasRead:
		return versionUnread
	case next.state != "" && next.state != "deleted":
		return rowBecameInvalid
	}
	return rowLostTime
}

// wasEverDue reports whether the tick's period was due under any version of its row.
func (c tickCheck) wasEverDue() bool {
	versions := c.table.rows[c.id.job]
	return slices.ContainsFunc(versions, func(r *row) bool {
		period := c.at.Add(-r.offset)
		return r.hasPeriod(period) && slices.ContainsFunc(versions, func(old *row) bool {
			at := period.Add(old.offset)
			return slices.ContainsFunc(c.table.owed(old, at), at.Equal)
		})
	})
}

// lostOffsetUntil reports whether an earlier version with a smaller offset was current at the time
// that r has for a period.
func lostOffsetUntil(r *row, versions []*row, period time.Time) bool {
	at := period.Add(r.offset)
	return r.from.After(at) && slices.ContainsFunc(versions, func(old *row) bool {
		return old.offset < r.offset && old.from.Before(at) && old.to.After(at)
	})
}

// canKnow reports whether a process can know that a period was due: from Since, from its own
// earlier version of the row, or from the schedule that a healthy process stored in time.
func (c tickCheck) canKnow(t *registration, period time.Time) bool {
	if t.job.isDue(period.Add(t.row.offset)) && (t.row.interval == 0 || !t.row.noSince) {
		return true
	}
	return slices.ContainsFunc(c.registrations, func(old *registration) bool {
		at := period.Add(old.row.offset)
		if !old.job.isDue(at) || !slices.Contains(c.table.keepers(old.row, period), t.row) ||
			c.looksEnabledAgain(old.row, t, at) {
			return false
		}
		if old.by == t.by {
			return old.from.Before(at.Add(-time.Second))
		}
		// Only a load refreshes a row's stored schedule.
		stored, ok := c.healthyFor(old, c.lastMajorityRestart(at), storedWithin+c.table.reload)
		return ok && stored.Before(at) && !c.allDataLost(at.Add(-storedWithin-c.table.reload), t.from)
	})
}

// looksEnabledAgain reports whether two versions, between old and that of t, differ only in a Since
// after the tick, and the edits between them reached neither t's process nor the nodes.
func (c tickCheck) looksEnabledAgain(old *row, t *registration, at time.Time) bool {
	known := []*row{old} // each may be the last version that was known
	for _, next := range c.registrations {
		if next.row.from.Before(known[len(known)-1].from) || next.row.from.After(t.row.from) {
			continue
		}
		if slices.ContainsFunc(known, func(r *row) bool {
			return next.row.times == r.times && next.row.since.After(latest(at, r.since))
		}) {
			return true
		}
		if next.by == t.by || c.couldAnnounce(next) {
			known = nil
		}
		known = append(known, next.row)
	}
	return false
}

// couldAnnounce reports whether a process reached the nodes when it received a version.
func (c *checker) couldAnnounce(t *registration) bool {
	return !during(slices.Concat(t.by.faults, c.outages, c.nodeFaults),
		t.from.Add(-reconnectTime), t.from.Add(time.Second))
}

// lossWentUnseen reports whether the row had the period before it got it back in r, and no healthy
// process received a version in between.
func (c tickCheck) lossWentUnseen(r *row) bool {
	period, had := c.at.Add(-r.offset), make(map[*process]bool)
	for _, t := range c.checker.registrations {
		switch {
		case t.row.name != r.name || !t.row.from.Before(r.from):
		case t.job.isDue(period.Add(t.row.offset)):
			had[t.by] = true
		case !t.row.hasPeriod(period) && (had[t.by] || t.row.state == "") && c.couldAnnounce(t):
			clear(had)
		}
	}
	return len(had) > 0
}

// allDataLost reports whether every node restarted empty between two times.
func (c *checker) allDataLost(from, to time.Time) bool {
	var emptied uint64
	for _, s := range c.nodeFaults {
		if s.empty && during([]fault{s}, from, to) {
			emptied |= s.restarts
		}
	}
	return emptied == 1<<len(c.nodes)-1
}
