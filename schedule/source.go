package schedule

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/source"
)

// A Job is one row of a [Source]. Its first four fields are the arguments of [Scheduler.Add]. Each
// run calls the Run that the Source has returned last, so Run may capture the row's other columns.
type Job struct {
	Name    string
	When    gocron.JobDefinition
	Run     func(context.Context, Tick) error
	Options []JobOption

	// Since is when the job got these times: when it was created, rescheduled or enabled. Ticks from
	// then on are run, caught up or reported, even if no replica knew the row when they were due.
	// Earlier ticks are not. If Since is zero, ticks count as they do for Add: a row that comes back
	// with the same times has missed the ticks in between. A one-time job ignores Since.
	//
	// Ticks count at most six days back, and not from before the first use of WithSource on these
	// nodes. If the times change and Since does not, as when a deploy adds WithSpread, they count as
	// for Add. A column that changes with every edit works too, but a replica that starts after the
	// edit then drops the ticks that were still waiting. If a job gets earlier times back, the ticks
	// in between may count when Since is zero, or on a replica that has not noticed the change.
	Since time.Time
}

// A Source reads jobs from the application's database. It returns the jobs with the given names, or
// all jobs if there are no names. It may return more. A job that it leaves out is deleted, so after
// a failure it must return an error, not a part of the rows. It must read the primary database, not
// a cache or a standby.
//
// A Source is called concurrently. Its context ends after 9 s, or after a minute without names. A
// call has at most 500 names. A panic fails only that call. If a call with several names fails
// within a second, the Scheduler repeats it with fewer names to find the rows that it can read.
//
// A Source must return when its context ends. The Scheduler does not wait for it and makes further
// calls, so each call that hangs leaks a goroutine.
type Source func(ctx context.Context, names ...string) ([]Job, error)

// WithSource adds the jobs of a Source to those of Add. The Scheduler loads all jobs after Start,
// after [Refresh], and at the given interval, which must be from a second to an hour; 20 s suits
// most services. Use the same Source on all replicas.
//
// A replica reads a job's row again before it runs, retries or reports a tick. So a job that was
// deleted or rescheduled does not start at its old time more than 10 s later, on any replica. If a
// job is rescheduled, its old ticks that have not started are dropped without a report. A deleted
// job leaves Jobs and the status page. Its call in progress continues, and its pause stays.
//
// While the Source fails, its jobs stay, but their ticks do not start. A tick retries within its
// Grace, and then goes to Observer.Skipped with ErrTickUndecided and the Source's error. It is
// caught up or reported once the Source answers. Jobs from Add keep running.
//
// A row that Add would reject does not run, even at its previous times. Neither does a row whose
// crontab exceeds 4,096 bytes, or whose name another row or a job of Add has. Each replica logs
// such a row once, up to 20 for each load, and the status page lists the first 100. A row whose
// schedule has ended is valid.
func WithSource(s Source, every time.Duration) Option {
	return func(o *options) {
		switch {
		case s == nil:
			o.errs = append(o.errs, invalid("WithSource: the Source is nil"))
		case o.source != nil:
			o.errs = append(o.errs, invalid("WithSource is given twice: combine the Sources into one"))
		}
		if every < time.Second || every > time.Hour {
			o.errs = append(o.errs, invalid("WithSource: every %v: must be from 1s to 1h", every))
		}
		o.source, o.every = s, every
	}
}

// Refresh makes all replicas load their [Source] now. Call it after you have committed a new or
// changed row. Without it, new times take effect at the next load. It needs only a client, not a
// Scheduler. Loads are at least a second apart, so many calls cost no more than a few.
//
// Refresh does not wait for the loads. They start within about a second, or within ten if the
// nodes' ACL forbids Pub/Sub. It blocks for two round trips to the nodes, or until ctx ends. The
// error matches redlock.ErrInvalid, redlock.ErrNoQuorum, redlock.ErrClosed, or the error of ctx.
// Logging it is enough, because the next load finds the change.
func Refresh(ctx context.Context, c *redlock.Client) error {
	if err := refresh(ctx, c); err != nil {
		return fmt.Errorf("schedule: Refresh: %w", err)
	}
	return nil
}

func refresh(ctx context.Context, c *redlock.Client) error {
	access, err := openForRead(ctx, c)
	if err != nil {
		return err
	}
	nodes, errs, err := access.Engine.PollControls(ctx)
	if err := access.ReadError("refresh", "", errs, err); err != nil {
		return err
	}
	record := source.NewRefresh(nodes.Now(), slices.Max(nodes.Stamps()))
	record.By = access.Identity
	errs, err = access.Engine.WriteControls(ctx, record)
	return access.ReadError("refresh", "", errs, err)
}

// maxPreview is how many ticks Preview lists at most.
const maxPreview = 1000

// Preview checks a job as if it were a row of a [Source], for example before a form stores it. It
// returns the description of the schedule and the next n ticks, in UTC. There are fewer if the
// schedule ends, and none if it has ended. n must be from 0 to 1000, and j.Run may be nil. Pass the
// final name, because WithSpread depends on it.
//
// A crontab's own CRON_TZ takes priority over [WithZone]. The description names the zone that
// applies, unless that is UTC, and the ticks follow it.
//
// Preview does not contact the nodes and changes nothing. Its error matches redlock.ErrInvalid. The
// text is meant for developers: it starts with the job's name, and may name Go functions.
func (s *Scheduler) Preview(j Job, n int) (description string, next []time.Time, err error) {
	j.Run = func(context.Context, Tick) error { return nil }
	p, err := s.parseRow(j)
	if err == nil && (n < 0 || n > maxPreview) {
		err = invalid("n is %d: must be from 0 to %d", n, maxPreview)
	}
	if err != nil {
		return "", nil, fmt.Errorf("schedule: Preview %s: %w", quotedName(j.Name), err)
	}
	next = nextTicks(p.spec, sinceOf(j, p.spec), s.clock.Now(), n, time.UTC)
	return p.spec.Description(), next, nil
}
