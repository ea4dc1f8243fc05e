package once

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/notify"
)

const (
	// reportDelay is the time between two rounds of reports. Most ticks commit sooner.
	reportDelay = time.Second
	// reportRetry is when a report is repeated that no majority has stored.
	reportRetry = 10 * time.Second
	// Reports are sent in batches with a pause in between, so that claims do not wait behind them.
	reportBatch, reportPause = 128, 10 * time.Millisecond
)

// A reporter stores on the nodes what the jobs of a replica owe; see ledger.Owed. It has its own
// goroutine, because the jobs' loops block on runs, slots and the database. A healthy tick causes
// no report.
type reporter struct {
	driver *Driver
	wake   chan struct{} // capacity 1

	mu      sync.Mutex         // guards the fields below
	looks   map[*Job]time.Time // when to look at each job that may need a report
	running bool               // the goroutine of run exists
}

// A lastReport describes the last report of a job. Only the reporter's goroutine uses it.
type lastReport struct {
	content reportContent
	written int64 // in ms; 0 if a report is needed in any case
}

// reportContent is what must change to cause a report.
type reportContent struct {
	oldest, done int64 // in ms
	ticks        int
	cause        string
}

func newReporter(d *Driver) *reporter {
	return &reporter{driver: d, wake: make(chan struct{}, 1), looks: make(map[*Job]time.Time)}
}

// look schedules a check of whether j needs a report. If an earlier check of j is already
// scheduled, only that check takes place. look does not block.
func (r *reporter) look(j *Job, at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if planned, ok := r.looks[j]; ok && !planned.After(at) {
		return // an earlier look is planned already
	}
	r.looks[j] = at
	if !r.running {
		r.running = true
		go r.run(r.driver.config.Claims)
	}
	notify.Wake(r.wake)
}

// run reports until no job is left to look at, or until ctx ends.
func (r *reporter) run(ctx context.Context) {
	for clock.Sleep(ctx, reportDelay) {
		jobs, wait, more := r.take(r.driver.config.Clock.Now())
		switch {
		case !more:
			return
		case len(jobs) == 0:
			select {
			case <-r.wake:
			case <-time.After(clock.TimerDelay(wait)):
			case <-ctx.Done():
			}
		}
		for batch := range slices.Chunk(jobs, reportBatch) {
			r.send(ctx, batch)
		}
	}
}

// take removes from r.looks the jobs that are due to be checked, and returns them. It also returns
// the time to wait until the next job is due. If r.looks was already empty, the last result is
// false. take has then cleared r.running, so reporter.run must return.
func (r *reporter) take(now time.Time) (jobs []*Job, wait time.Duration, more bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running = len(r.looks) > 0
	wait = ledger.ReportInterval
	for j, at := range r.looks {
		if at.After(now) {
			wait = min(wait, at.Sub(now))
			continue
		}
		jobs = append(jobs, j)
		delete(r.looks, j)
	}
	return jobs, wait, r.running
}

// send writes the reports that the jobs need, and waits for the nodes.
func (r *reporter) send(ctx context.Context, jobs []*Job) {
	sent := make(map[*Job]func(context.Context) bool)
	for _, j := range jobs {
		if ctx.Err() != nil || j.alarm.isStopped() {
			continue
		}
		if report, needed := r.next(j); needed {
			sent[j] = r.driver.config.Access.Store.WriteOwed(j.name, report)
		}
	}
	for j, stored := range sent {
		if !stored(ctx) {
			j.reported.written = 0
			r.look(j, j.now().Add(reportRetry))
		}
	}
	if len(sent) > 0 {
		clock.Sleep(ctx, reportPause)
	}
}

// next returns the report that a job needs now, if any. While the job owes ticks, next also
// schedules the job's next check.
//
// A watcher sends its first report as soon as the checkpoint is loaded, even if the job owes
// nothing. Suppose that the nodes list 10:00 as owed, and that an operator raises Done past 10:00
// while no replica is up. Without a new report, the nodes would still list that tick.
func (r *reporter) next(j *Job) (report jobscript.OwedReport, needed bool) {
	asOf := j.copyAsOf.Load() // before the copy is read
	c, loaded := j.checkpoint()
	p := j.plan()
	owed := j.Owed()
	now := j.now()
	last := j.reported
	content := reportContent{done: last.content.done}
	if !p.isTick(c.Done) { // no result of a tick shows this move, as after an operator's edit
		content.done = c.Done.UnixMilli()
	}
	if owed.Ticks > 0 { // further ticks become owed while the loop waits for a run of an hour
		r.look(j, clock.Earlier(p.nextDue(now), now.Add(ledger.MaxQuietDelay/4)))
	}
	if owed.Ticks > 0 && j.isWorthReporting(owed, now) {
		content.oldest = owed.Oldest.UnixMilli()
		content.ticks = owed.Ticks
		content.cause = owed.Cause
	} else if !loaded {
		// An estimate that owes nothing must not replace another replica's report.
		return report, false
	}
	// Usually only the job's watchers send reports. But a replica whose run has failed sends a
	// report in any case. After a failed run, the history shows the run's tick as owed until a
	// report says otherwise. The replica of that run may be the only one that knows whether the
	// tick is still owed.
	failed := j.runFailed.Swap(false)
	if !failed && last.stillHolds(content, now) {
		return report, false
	}
	j.reported = lastReport{content, now.UnixMilli()}
	if !failed && !j.config.Claimer.Rank.Watches() {
		return report, false
	}
	var through time.Time // a healthy tick is not listed, because no report follows its commit
	if content.ticks > 0 {
		through = now.Add(-p.delay)
	}
	return jobscript.OwedReport{TickList: p.list(p.oldest(c), through), Cause: owed.Cause,
		Done: c.Done.UnixMilli(), Written: now.UnixMilli(), AsOf: asOf}, true
}

// stillHolds reports whether the last report makes another one with this content needless.
func (r lastReport) stillHolds(content reportContent, now time.Time) bool {
	// A report of owed ticks is repeated every ReportInterval, even if nothing has changed, as
	// while a daily job is paused. Without the repeats, readers would conclude that no replica has
	// the job.
	expired := content.ticks > 0 && now.Sub(time.UnixMilli(r.written)) >= ledger.ReportInterval
	return !expired && r.written != 0 && content == r.content
}

// isWorthReporting reports whether the owed ticks of a job need a report. They do, unless the job
// owes a single tick that has had no error, and has been due for less than MaxQuietDelay. So a tick
// of 10:00 that runs until 10:00:20 causes no report. If the job is paused, even a single tick is
// reported at once.
func (j *Job) isWorthReporting(owed Owed, now time.Time) bool {
	if owed.Ticks > 1 || owed.Cause != "" || now.Sub(owed.Due) >= ledger.MaxQuietDelay {
		return true
	}
	return j.config.Claimer.Controls.Pause(j.name, jobscript.Pause{}).InForce()
}

// reportGivenUp stores on the nodes that the ticks from first through last were given up. It waits
// for the write, so that the caller's next read shows those ticks as given up. The wait takes at
// most NodeTimeout.
func (j *Job) reportGivenUp(first, last time.Time) {
	record := jobscript.GivenUp{TickList: j.plan().list(first, last), When: j.now().UnixMilli()}
	record.Before = last.UnixMilli() + 1
	select {
	case <-j.driver.config.Access.Store.WriteGivenUp(j.name, record):
	case <-j.driver.config.Access.Done:
	}
}

// list returns the ticks from first through a time.
func (p plan) list(first, through time.Time) (l jobscript.TickList) {
	at := first
	for ; l.Count < MaxOwed && !at.After(through); at = p.after(at) {
		l.Count++
		if l.Count <= jobscript.MaxListed {
			l.Times = append(l.Times, at.UnixMilli())
		}
	}
	l.Before = at.UnixMilli()
	return l
}
