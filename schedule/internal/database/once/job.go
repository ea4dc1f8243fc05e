package once

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/roster"
)

// A Host connects a Job to its Scheduler.
type Host interface {
	// Start claims a tick by calling its argument claim, and then begins the run. It does neither
	// if the job's row has changed, or if the Scheduler is shutting down. The run calls Job.Call,
	// and releases the grant's slot. The returned channel receives the run's error.
	Start(
		ctx context.Context, claim func(context.Context) (*claim.Grant, error),
	) (done <-chan error, err error)
	// Retire is called an hour after the last tick of a schedule, or after a row's WithStopAt.
	Retire()
	// HasJob reports whether match accepts any job of the Scheduler.
	HasJob(match func(bounds spec.Bounds, since time.Time) bool) bool
}

// JobConfig describes a job.
type JobConfig struct {
	Host    Host
	Claimer *claim.Claimer
	Ticks   claim.Template
	Spec    spec.Spec     // without an offset
	Delay   time.Duration // the offset of WithSpread
	Since   time.Time     // of the row, or zero
	Added   clock.Reading // when this replica got the job
	Timeout time.Duration // of a run
}

// An Origin is what a replica saw of a row before the row got its present Since. The Origin is zero
// if the job is not a row, or if the replica has seen nothing that explains the Since.
type Origin struct {
	Edited  *Job      // the row's job before an edit, which gives up no period
	Invalid bool      // the row was present, but invalid
	Absent  time.Time // when the last load without the row ended
}

// A Job is one job with a checkpoint, on one replica. It keeps the replica's copy of the
// checkpoint, and moves the checkpoint in the Store. Its methods may be called concurrently.
type Job struct {
	driver *Driver
	config JobConfig
	name   string
	alarm  alarm // runs the loop
	group  int   // see idleGroups
	stop   sync.Once

	former  *plan                     // see plan
	enabled atomic.Pointer[time.Time] // see plan; nil once the checkpoint has reached it
	absent  time.Time                 // see Origin
	present bool                      // the row was present before its Since

	surprises   surprises
	unexplained atomic.Pointer[time.Time] // a commit that a load has found; see loop.explainMove
	neverCalled atomic.Int64              // the claimed tick, in ms, if no attempt has called the job
	held        atomic.Pointer[places]    // those of the loop's last run; see Pause
	refused     atomic.Bool               // the last transaction could not begin

	copyAsOf  atomic.Int64 // see jobscript.OwedReport
	runFailed atomic.Bool  // since the last report; the history then shows the tick as owed
	reported  lastReport

	mu      sync.Mutex // guards the fields below
	copy    Checkpoint // may be out of date; until loaded, see assumeReported
	loaded  bool
	problem problem
	counted count
	tried   attempts // a copy of the loop's
}

// NewJob returns a Job whose loop has not started.
func (d *Driver) NewJob(config JobConfig, origin Origin) *Job {
	j := &Job{driver: d, config: config, name: config.Claimer.Job, group: d.idle.join(),
		absent: origin.Absent, present: origin.Edited != nil || origin.Invalid}
	switch {
	case config.Since.IsZero():
	case !j.absent.IsZero() && j.absent.Sub(config.Since) < maxSinceLag:
		// The row returns from an absence, so its next period starts at its Since. For example, the
		// Source lacked the row at 11:00, and the row now has a Since of 11:30. The margin
		// maxSinceLag allows for a row that becomes visible a few seconds after its Since.
		//
		// A Since of 10:30 would prove nothing: the row may have been edited at 10:30, and removed
		// only afterwards. Job.checkAbsence decides about such a row.
		j.setEnabled(config.Since)
	case origin.Edited != nil:
		j.inherit(origin.Edited)
	}
	return j
}

// inherit takes over what the row's job knew before an edit. In the examples, the edit gives an
// hourly row a Since of 11:30.
func (j *Job) inherit(old *Job) {
	p := old.plan()
	since := j.config.Since
	now := j.now()
	switch stop := p.stop(); {
	case !stop.IsZero() && stop.Before(since) && !j.config.Spec.HasEnded(since):
		// The row reached its WithStopAt at 10:30, and the edit renews it. So the row counts as
		// absent from 10:30 to 11:30.
		//
		// The test of stop.Before excludes a row that was to stop only at 11:45, and so was never
		// absent. The test of HasEnded excludes a row that is still stopped after the edit.
		j.setEnabled(since)
	case p.enabled.After(now):
		// The row was to return at a Since in the future, which the edit corrects.
		j.setEnabled(since)
	case !p.enabled.IsZero():
		// The row returned from an absence at 11:10, but its checkpoint has not moved to 11:10 yet,
		// for example because the database is down. In spite of the edit, the row's next period
		// must start at 11:10.
		j.setEnabled(clock.Earlier(p.enabled, since))
	}
	// The rest of this function keeps the old plan as j.former. The job then still runs the owed
	// ticks from before its Since, if both schedules have them. The old plan is not kept in two
	// cases:
	//
	//   - The edit lowers Since, as for a backfill. The old plan would keep the backfill from
	//     reaching back before the old Since.
	//   - The new Since is in the future, such as tomorrow. That suspends the row until tomorrow,
	//     so no earlier tick may run.
	if since.Before(p.since) || isAhead(since, now) {
		return
	}
	// Drop the plans from before the previous edit if the job owes none of their ticks. Only a
	// loaded checkpoint can show that. Before the first load, old.checkpoint returns just an
	// estimate.
	if c, loaded := old.checkpoint(); loaded && !c.owesBefore(p.earliest()) {
		p.former = nil
	}
	j.former = &p
}

func (j *Job) setEnabled(since time.Time) { j.enabled.Store(new(wholeMs(since))) }

// Start starts the job's loop. It does nothing after Start or Stop, and does not block.
func (j *Job) Start() {
	l, d := &loop{Job: j}, j.driver
	j.alarm.start(d.config.Claims, d.config.Clock, func(ctx context.Context) time.Time {
		d.reports.look(j, atOnce) // the step may block
		defer d.reports.look(j, atOnce)
		return l.step(ctx)
	})
}

// Stop ends the job's loop. It does not block, and a run in progress continues.
func (j *Job) Stop() {
	j.alarm.stop()
	j.stop.Do(func() { j.driver.idle.leave(j.group) })
}

func (j *Job) now() time.Time { return j.driver.config.Clock.Now() }

func (j *Job) plan() plan {
	d, c := j.driver, &j.config
	return plan{spec: c.Spec, delay: c.Delay, since: c.Since, firstUse: d.firstUseTime(),
		added: clock.Later(d.config.Clock.At(c.Added), d.startTime()), former: j.former,
		enabled: *cmp.Or(j.enabled.Load(), &time.Time{})}
}

func (j *Job) peek(ctx context.Context, at time.Time) roster.Sighting {
	seen, _ := j.driver.peeks.ask(ctx, jobstore.TickID{Job: j.name, At: at.UnixMilli()})
	return seen // it fails only when ctx or the loop ends
}

// move replaces the checkpoint without running a tick. If the move leaves a gap, move logs the gap
// and its reason. It logs before the commit, because the replica may die right after the commit.
func (j *Job) move(ctx context.Context, from, to Checkpoint, reason string) error {
	err := callStore(WithPurpose(ctx, ForMove), func(ctx context.Context) error {
		return j.driver.config.Store.Advance(ctx, j.name, from, to, func(context.Context) error {
			if p := j.plan(); to.Done.After(from.Done) {
				j.logGap(reason, p.ended(from), p.ended(to))
			}
			return nil
		})
	})
	if err == nil {
		j.remember(to)
	}
	return err
}

func (j *Job) warn(message string, attrs ...any) {
	j.driver.config.Logger.Warn(message, append([]any{"job", safetext.Text(j.name)}, attrs...)...)
}

func (j *Job) logGap(reason string, from, through time.Time) {
	j.driver.config.Logger.Info("schedule: moving the checkpoint past a period",
		"job", safetext.Text(j.name), "reason", reason, "from", from, "through", through)
}
