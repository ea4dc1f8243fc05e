package oracle

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

// The times that the product promises.
const (
	grace       = 30 * time.Second
	lockTTL     = 10 * time.Second
	stopTimeout = 10 * time.Second
	reportDelay = 2 * time.Minute // after Grace, or after an outage
)

const maxStarts = 5 // of a tick, with RepeatUnfinished

const (
	claimTime    = 20 * time.Millisecond // covers the round trips of a claim or a release
	drainDelay   = 15 * time.Second      // for which a replica lets the others go first, at most
	scanInterval = 10 * time.Second
	promptly     = 2 * time.Second // the longest delay of a run that waits for nothing
)

// An audit gathers all that is known about one job, tick by tick.
type audit struct {
	*trial
	job      job
	versions []*version
	runs     []run // in the order of their starts
	commands []command
	ticks    []*tick // oldest first

	violations []string
}

// A tick is a time that was due, or that a run, a report or the history names.
type tick struct {
	at      time.Duration // Tick.At
	manual  bool
	timers  []timer // none if it was never due
	runs    []run
	reports []report
	stored  schedule.TickRecord // FateUnknown if the history lacks it
}

// A timer says when one version of the job was due for a tick.
type timer struct {
	*version
	due time.Duration
}

func newAudit(t *trial, j job) *audit {
	a := &audit{trial: t, job: j, runs: t.got.runsOf(j)}
	for _, r := range t.fleet {
		a.versions = append(a.versions, filter(r.versions, func(v *version) bool {
			return v.Name == j.Name
		})...)
	}
	a.commands = filter(t.operator.given, func(c command) bool { return c.Job == j.Name })
	a.addTimers()
	slices.SortStableFunc(a.runs, func(x, y run) int { return cmp.Compare(x.start, y.start) })
	for _, r := range a.runs {
		k := a.tickOf(r.started.Tick)
		k.runs = append(k.runs, r)
	}
	if len(a.versions) > 0 {
		for _, stored := range t.operator.readHistory(a.versions[0].storedName) {
			a.tickOf(stored.Tick).stored = stored
		}
	}
	for _, r := range t.got.reports {
		if t.job(r.Tick.Job).Name == j.Name {
			a.addReport(r)
		}
	}
	return a
}

func (a *audit) addTimers() {
	for _, v := range a.versions {
		for _, due := range filter(v.times, v.wanted.has) {
			k := a.tickAt(v.tickAt(due))
			k.timers = append(k.timers, timer{v, due})
		}
	}
}

// addReport gives a report to its tick, and to as many earlier ones as it counts.
func (a *audit) addReport(r report) {
	named, left := a.tickOf(r.Tick), r.Earlier
	named.reports = append(named.reports, r)
	for _, k := range slices.Backward(a.ticks) {
		if left > 0 && k.at < named.at && len(k.reports) == 0 && k.fits(r) {
			k.reports = append(k.reports, r)
			left--
		}
	}
	if left > 0 {
		a.flag(named, countsTooMany)
	}
}

// fits reports whether the tick can be among the earlier ones of a report.
func (k *tick) fits(r report) bool {
	fate := k.stored.Fate
	if r.isOfLoss() {
		return fate == schedule.FateLost || k.stored.Tick.Rerun
	}
	return len(k.ownRuns()) == 0 &&
		(fate == schedule.FateMissed || fate == schedule.FateUnknown || k.stored.Tick.Rerun)
}

func (r report) isOfLoss() bool { return errors.Is(r.Err, schedule.ErrTickLost) }

func (a *audit) tickOf(named schedule.Tick) *tick {
	k := a.tickAt(named.At.Sub(a.Origin))
	k.manual = k.manual || named.Manual
	return k
}

func (a *audit) tickAt(at time.Duration) *tick {
	i, found := slices.BinarySearchFunc(a.ticks, at, func(k *tick, at time.Duration) int {
		return cmp.Compare(k.at, at)
	})
	if !found {
		a.ticks = slices.Insert(a.ticks, i, &tick{at: at})
	}
	return a.ticks[i]
}

// flag records a fault, unless an allowance applies. Nothing excuses a fault of safety.
func (a *audit) flag(k *tick, f fault) {
	if slices.Contains(safetyFaults, f) {
		a.violations = append(a.violations, fmt.Sprintf("%s: UNSAFE: %s: %v", a.job.Name, f, k))
		return
	}
	for _, allowed := range a.granted {
		if allowed.fault == f && allowed.applies(a, k) {
			a.used[allowed] = true
			return
		}
	}
	a.failf("%s: %v", f, k)
}

// failf records the violation of a rule that is not one of safety.
func (a *audit) failf(format string, args ...any) {
	if !a.safetyOnly {
		a.violations = append(a.violations, a.job.Name+": "+fmt.Sprintf(format, args...))
	}
}

func (k *tick) String() string {
	text := fmt.Sprintf("tick %v, stored as %v", k.at, k.stored.Fate)
	for _, r := range k.runs {
		text += fmt.Sprintf("; ran on %s from %v, and %s at %v", r.version.process.name, r.start,
			r.ending, r.end)
	}
	for _, r := range k.reports {
		text += fmt.Sprintf("; reported at %v", r.at)
	}
	return text
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !keep(v) })
}
