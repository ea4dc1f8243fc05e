package ticksim

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

const (
	staleFor     = 10 * time.Second  // how long an answer of the source may be used
	actWithin    = 3 * time.Second   // for a healthy replica to load rows, or to claim a tick
	sourceSettle = 15 * time.Second  // for calls that began during a fault of the table
	pacedFor     = 150 * time.Second // after slow loads, Refresh waits for ten times as long as one took
)

// modelOf returns the row's job as the checks need it: with the default Grace of WithConcurrency.
func (tb *table) modelOf(r *row) jobConfig {
	j := r.jobConfig
	if tb.slots > 0 && j.grace == 0 {
		if j.grace = cmp.Or(j.every, time.Hour); j.catchUp > 0 {
			j.grace = min(j.grace, catchUpWithin/2)
		}
	}
	return j
}

// liveProcess returns any process that has neither crashed nor been shut down, or nil.
func (c *checker) liveProcess() *process {
	c.mu.Lock()
	all := slices.Collect(maps.Values(c.processes))
	c.mu.Unlock()
	if i := slices.IndexFunc(all, func(p *process) bool { return !p.goneBy(time.Now()) }); i >= 0 {
		return all[i]
	}
	return nil
}

// onAnswer records the versions that a process receives as registrations. If the answer is older
// than an earlier one, it checks that the process keeps the newer versions.
func (tb *table) onAnswer(p *process, rows []*row) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	if tb.read[p] == nil {
		tb.read[p] = make(map[string]*row)
	}
	for _, r := range rows {
		switch newest := tb.read[p][r.name]; {
		case newest == nil || r.from.After(newest.from):
			tb.read[p][r.name] = r
			tb.checker.added(&registration{job: tb.modelOf(r), row: r, by: p, from: time.Now()})
		case newest != r:
			tb.counts.reason("event: answers that a later call had overtaken")
			time.AfterFunc(time.Millisecond, func() { tb.checkKept(p, newest) })
		}
	}
}

// checkKept checks that a process has the job of the newest version that it has received.
func (tb *table) checkKept(p *process, r *row) {
	var got, want string
	for _, info := range p.sched.Jobs() {
		if info.Name == r.name {
			got = info.Schedule
		}
	}
	tb.mu.Lock()
	newest := tb.read[p][r.name] == r
	tb.mu.Unlock()
	if r.state == "" {
		want = r.description()
	}
	if newest && got != want && !p.goneBy(time.Now()) {
		tb.checker.mu.Lock()
		defer tb.checker.mu.Unlock()
		tb.checker.Errorf("%s has %q at %v, but had received %v", p.name, got, time.Now().UTC(), r)
	}
}

// obstacles returns the periods in which a process cannot act on a row, apart from the faults of
// the process and the nodes. With slots, those include the periods in which it has no free slot.
func (tb *table) obstacles(p *process, slots bool) (all []fault) {
	for _, s := range tb.faults {
		all = append(all, fault{from: s.from, to: s.to.Add(sourceSettle), what: "the table " + s.what})
	}
	if !slots || tb.slots == 0 {
		return all
	}
	runs := slices.DeleteFunc(slices.Concat(slices.Collect(maps.Values(tb.checker.runs))...),
		func(r *attempt) bool { return r.by != p })
	for _, r := range runs {
		busy := 0
		for _, other := range runs {
			if (!other.began.After(r.began) && other.ended.After(r.began)) || other == r {
				busy++
			}
		}
		if busy > tb.slots {
			tb.checker.Errorf("%v started beyond WithConcurrency(%d)", r, tb.slots)
		} else if busy == tb.slots {
			all = append(all, fault{from: r.began.Add(-time.Second), to: r.ended, what: "no slot"})
		}
	}
	return all
}

// checkedJobs returns the jobs whose bounds and histories are checked. A row has only its name.
func (sc *scenario) checkedJobs() config {
	all := sc.firstConfig()
	for i := 0; sc.sourced && i < len(rowNames); i++ {
		all = append(all, jobConfig{name: rowNames[i]})
	}
	return all
}

// check checks every tick of the table, and returns all violations. onRunStart has already checked
// that no tick runs twice.
func (tb *table) check() []string {
	c, end := tb.checker, tb.start.Add(tb.length-coolDown)
	for _, t := range c.registrations {
		if t.to = t.row.to; t.row.state != "" {
			t.to = t.from // the process has no job
		}
		t.obstacles = tb.obstacles(t.by, t.job.catchUp > 0 || t.job.attempts > 1 ||
			tb.waiting || t.job.overlap == schedule.OverlapWait)
	}
	c.checkBounds()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range rowNames {
		l, due := c.timelineOf(name), make(map[tickID]*row)
		for _, r := range tb.rows[name] {
			l.checkLoaded(r)
			for _, at := range tb.owed(r, end) {
				id := tickID{name, at.UnixMilli()}
				due[id], _ = r, c.logOf(id)
			}
		}
		for _, w := range c.warnings[name] {
			l.checkWarning(w)
		}
		for id, h := range c.ticks {
			if tick := (tickCheck{l, id, id.time(), h}); id.job == name {
				tick.checkRowHadTime()
				tick.checkReports()
				if due[id] != nil {
					tick.checkPeriod(due[id])
				}
			}
		}
	}
	c.counts.ran.Add(int64(len(c.record.Runs(""))))
	return c.errs
}

// checkLoaded checks that each healthy process received a version with its next load, or at once
// after Refresh.
func (l timeline) checkLoaded(r *row) {
	paced := slices.ContainsFunc(l.table.faults, func(s fault) bool {
		return (s.what == "is slow" || s.what == "hangs") &&
			during([]fault{s}, r.refreshed.Add(-pacedFor), r.refreshed)
	})
	for _, p := range l.processes {
		life := &registration{from: p.started, to: cmp.Or(r.to, l.start.Add(l.length)),
			faults: sortedFaults(l.nodeFaults, l.outages, p.faults, l.table.obstacles(p, false))}
		by, ok := l.healthyFor(life, r.from, l.table.reload+actWithin)
		if soon, okSoon := l.healthyFor(life, r.refreshed, actWithin); okSoon && !paced &&
			soon.Equal(r.refreshed.Add(actWithin)) {
			by, ok = soon, true
		}
		if ok && !p.goneBy(by) && !slices.ContainsFunc(l.checker.registrations,
			func(t *registration) bool { return t.by == p && t.row == r && t.from.Before(by) }) {
			l.Errorf("%s had not read %v by %v", p.name, r, by.UTC())
		}
	}
}

// checkClaimedOnTime checks that a tick did not wait if a healthy process had its row.
func (c tickCheck) checkClaimedOnTime() {
	by := c.at.Add(actWithin)
	if (!c.h.firstCommit.IsZero() && c.h.firstCommit.Before(by)) ||
		during(c.droppedCommits[c.id.job], c.at.Add(-actWithin), by) {
		return
	}
	for _, t := range c.registrations {
		waits := c.table.obstacles(t.by, true)
		if t.job.overlap == schedule.OverlapWait {
			waits = append(waits, c.obstaclesToLateRuns()...)
		}
		end, ok := c.healthyFor(t, c.at.Add(-time.Second), actWithin+time.Second, waits...)
		if ok && end.Equal(by) && t.job.isDue(c.at) {
			if t.job.overlap == schedule.OverlapWait && c.metLockOfFaultyReplica(c.id.job, c.at, by) {
				c.counts.excuse(waitedForStrayLock)
			} else {
				c.fail("was not claimed on time, although " + t.by.name + " had its row")
			}
			return
		}
	}
}

// checkRowHadTime checks each run and the report of a tick against the row as it was just before.
// Further attempts and reports of lost runs follow a commit, and need only a row of that name. So
// does the report of a tick that was due under a former version.
func (c tickCheck) checkRowHadTime() {
	for _, r := range c.h.runs {
		c.checkAgainstRow("ran", r.by, r.began, r.Attempt > 1)
		if r.Missed && r.Attempt == 1 && c.exceedsCatchUp(r) {
			c.fail("was caught up beyond WithCatchUp")
		}
	}
	if len(c.h.reports) == 0 {
		return
	}
	isTrue := len(c.h.runs) > 0 || c.wasEverDue()
	if !isTrue {
		c.counts.reason("false reports: the tick was never due")
	}
	anyTime := isTrue || c.h.reports[len(c.h.reports)-1] == "lost"
	c.checkAgainstRow("was reported", c.h.reportedBy, c.h.reportedAt, anyTime)
}

// checkAgainstRow checks that the row had the tick, or with anyTime that it existed, when a process
// ran or reported the tick.
func (c tickCheck) checkAgainstRow(what string, p *process, when time.Time, anyTime bool) {
	awake := when // a frozen process may act on what it knew before the freeze
	for _, s := range p.faults {
		if s.what == "frozen" && during([]fault{s}, when, when) {
			awake = s.from
		}
	}
	var hadTime, gotItBack bool
	for _, r := range c.table.rows[c.id.job] {
		if r.state != "" || r.from.After(when) {
			continue
		}
		if r.to.IsZero() || awake.Sub(r.to) <= staleFor {
			hadTime = hadTime || anyTime || r.isDue(c.at) || c.isInheritedBy(r)
			gotItBack = gotItBack || (r.interval > 0 && c.hadEarlier(r) &&
				(r.noSince || !c.sawTimeLost(p, c.at.Add(-r.offset), awake) || c.lossWentUnseen(r) ||
					c.wasListedUnaware(r)))
		}
	}
	switch {
	case hadTime:
	case gotItBack:
		c.counts.excuse(rowGotTimeBack)
	default:
		c.fail(what + " at " + when.UTC().Format(clockTime) + ", but its row did not have that time")
	}
}

// hadEarlier reports whether the tick is among the times of a version, and of one before the tick.
func (c tickCheck) hadEarlier(r *row) bool {
	return c.at.Add(-r.shift).UnixNano()%int64(r.interval) == 0 &&
		slices.ContainsFunc(c.table.rows[r.name], func(old *row) bool {
			return old.isDue(c.at.Add(old.offset - r.offset))
		})
}

// wasListedUnaware reports whether the tick was listed as waiting while a live process had not seen
// its row lose the time. The other processes follow that list.
func (c tickCheck) wasListedUnaware(r *row) bool {
	listed := c.h.listedAt
	return !listed.IsZero() && slices.ContainsFunc(c.registrations, func(t *registration) bool {
		return !t.by.goneBy(listed) && !c.sawTimeLost(t.by, c.at.Add(-r.offset), listed)
	})
}

// sawTimeLost reports whether a process had received, before a time, that the row lost a period.
func (c tickCheck) sawTimeLost(p *process, period, before time.Time) bool {
	had := false
	for _, t := range c.checker.registrations {
		if t.by == p && t.job.name == c.id.job && !t.from.After(before) {
			had = t.job.isDue(period.Add(t.row.offset)) || (had && t.row.hasPeriod(period))
		}
	}
	return !had
}
