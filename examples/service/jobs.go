package main

import (
	"context"
	"errors"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
)

// addJobs adds the jobs, which are the same on all replicas. Times of day are UTC.
func addJobs(scheduler *schedule.Scheduler, shop shop) error {
	var errs []error
	// Every job has a timeout, because a run that hangs makes all replicas skip the job's ticks.
	add := func(name string, when gocron.JobDefinition, timeout time.Duration,
		run func(context.Context, schedule.Tick) error, opts ...schedule.JobOption,
	) {
		_, err := scheduler.Add(name, when, run, append(opts, schedule.WithTimeout(timeout))...)
		errs = append(errs, err)
	}

	// If one of these jobs fails or misses a tick, its next tick does the work.
	add("accept-orders", gocron.DurationJob(5*time.Second), time.Minute, shop.acceptOrders)
	add("report", gocron.DurationJob(time.Minute), time.Minute, shop.report, schedule.WithHistory(60))
	add("prune-backups", gocron.CronJob("30 4 * * 0", false), 10*time.Minute, shop.pruneBackups)

	// After an error, try again in 10, 20 and 40 s. After an outage, make one backup immediately,
	// not one for each missed hour.
	add("backup", gocron.CronJob("0 * * * *", false), 10*time.Minute, shop.backup,
		schedule.WithRetry(3, 10*time.Second), schedule.WithCatchUp(1, time.Hour))

	// Invoices must not wait a day, so the job runs late if it was missed, and restarts if its
	// replica crashes. That is safe because the job is idempotent. A job that writes to a SQL
	// database should use schedule.WithExactlyOnce instead.
	add("invoices", gocron.CronJob("0 3 * * *", false), time.Hour, shop.writeInvoices,
		schedule.WithCatchUp(1, 12*time.Hour), schedule.WithAttempts(3))

	return errors.Join(errs...)
}
