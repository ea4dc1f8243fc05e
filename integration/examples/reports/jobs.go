package main

import (
	"context"
	"database/sql"
	"log/slog"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

// A service is one replica.
type service struct {
	db        *sql.DB
	client    *redlock.Client
	scheduler *schedule.Scheduler
	zones     sync.Map // of *time.Location, by name
}

// jobs is the scheduler's source. It returns the jobs with these names, or all if there are none.
func (s *service) jobs(ctx context.Context, names ...string) ([]schedule.Job, error) {
	reports, err := s.reports(ctx, names...)
	if err != nil {
		return nil, err
	}
	reminders, err := s.reminders(ctx, names...)
	return append(reports, reminders...), err
}

// A report is sent at the times of its crontab.
type report struct {
	job, customer, title, crontab, zone string
	since                               time.Time
}

func (s *service) reports(ctx context.Context, names ...string) (jobs []schedule.Job, err error) {
	rows, err := s.db.QueryContext(ctx, `SELECT job, customer, title, crontab, zone, since
		FROM reports WHERE NOT paused AND ($1 OR job = ANY($2))`, len(names) == 0, names)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var r report
		if err := rows.Scan(&r.job, &r.customer, &r.title, &r.crontab, &r.zone, &r.since); err != nil {
			return nil, err
		}
		jobs = append(jobs, s.reportJob(r))
	}
	return jobs, rows.Err()
}

// zone returns a time zone, or nil if it is unknown. It caches zones, because loading one takes
// several times as long as the scheduler needs for an unchanged row.
func (s *service) zone(name string) *time.Location {
	if zone, ok := s.zones.Load(name); ok {
		return zone.(*time.Location)
	}
	zone, err := time.LoadLocation(name)
	if err == nil {
		s.zones.Store(name, zone)
	}
	return zone
}

func (s *service) reportJob(r report) schedule.Job {
	zone := s.zone(r.zone) // a nil zone makes only this job invalid
	return schedule.Job{
		Name: r.job, When: gocron.CronJob(r.crontab, false), Since: r.since,
		Run: func(ctx context.Context, t schedule.Tick) error {
			return send(ctx, s.db, t, r.customer, r.title, t.Key())
		},
		Options: []schedule.JobOption{schedule.WithZone(zone), schedule.WithSpread(time.Minute),
			schedule.WithCatchUp(1, 12*time.Hour), schedule.WithCatchUpAfterRestart(),
			schedule.WithAttempts(3), schedule.WithTimeout(time.Minute)},
	}
}

// A reminder is sent exactly once, however late.
type reminder struct {
	job, customer, title string
	due                  time.Time
}

func (s *service) reminders(ctx context.Context, names ...string) (jobs []schedule.Job, err error) {
	rows, err := s.db.QueryContext(ctx, `SELECT job, customer, title, due
		FROM reminders WHERE $1 OR job = ANY($2)`, len(names) == 0, names)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var r reminder
		if err := rows.Scan(&r.job, &r.customer, &r.title, &r.due); err != nil {
			return nil, err
		}
		jobs = append(jobs, reminderJob(r))
	}
	return jobs, rows.Err()
}

func reminderJob(r reminder) schedule.Job {
	return schedule.Job{
		Name: r.job, When: gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(r.due)),
		Run: r.remind, Options: []schedule.JobOption{schedule.WithExactlyOnce()},
	}
}

// remind sends a reminder, and deletes it unless the customer has moved it meanwhile.
func (r reminder) remind(ctx context.Context, t schedule.Tick) error {
	tx := sqlcheckpoint.Tx(ctx)
	if err := send(ctx, tx, t, r.customer, r.title, ""); err != nil {
		return err
	}
	_, err := tx.ExecContext(ctx, `DELETE FROM reminders WHERE job = $1 AND due = $2`, r.job, r.due)
	return err
}

// An executor is a *sql.DB or a *sql.Tx.
type executor interface {
	ExecContext(ctx context.Context, statement string, args ...any) (sql.Result, error)
}

// send puts a message into a customer's inbox, unless one with its key is there. "" is no key.
func send(ctx context.Context, db executor, t schedule.Tick, customer, title, key string) error {
	slog.Info("reports: sending", "job", t.Job, "tick", t.At, "attempt", t.Attempt)
	_, err := db.ExecContext(ctx, `INSERT INTO inbox (customer, job, tick, title, key)
		VALUES ($1, $2, $3, $4, nullif($5, '')) ON CONFLICT DO NOTHING`,
		customer, t.Job, t.At, title, key)
	return err
}

// recordUsage records the period that ends with the tick, for billing.
func recordUsage(ctx context.Context, t schedule.Tick) error {
	slog.Info("reports: recording usage", "tick", t.At, "attempt", t.Attempt)
	_, err := sqlcheckpoint.Tx(ctx).ExecContext(ctx, `INSERT INTO usage (since, until, reports)
		SELECT $1, $2, count(*) FROM reports`, t.Previous, t.At)
	return err
}

// missed is called on one replica for a report that did not run, or whose result is unknown.
func missed(e schedule.TickEvent) {
	slog.Error("reports: may not have been sent", "job", e.Tick.Job, "tick", e.Tick.At, "error", e.Err)
}
