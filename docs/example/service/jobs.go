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
	add := func(name string, when gocron.JobDefinition,
		run func(context.Context, schedule.Tick) error, opts ...schedule.JobOption,
	) {
		_, err := scheduler.Add(name, when, run, opts...)
		errs = append(errs, err)
	}

	// If one of these jobs misses a tick, its next tick does the work.
	add("accept-orders", gocron.DurationJob(5*time.Second), shop.acceptOrders)
	add("report", gocron.DurationJob(time.Minute), shop.report, schedule.WithHistory(60))
	add("prune-backups", gocron.CronJob("30 4 * * 0", false), shop.pruneBackups)

	// After an outage, make one backup immediately, not one for each missed hour.
	add("backup", gocron.CronJob("0 * * * *", false), shop.backup, schedule.WithCatchUp(1, time.Hour))

	// Invoices must not wait a day, so the job runs late if it was missed, and restarts if its
	// replica crashes. That is safe because the job is idempotent.
	add("invoices", gocron.CronJob("0 3 * * *", false), shop.writeInvoices,
		schedule.WithCatchUp(1, 12*time.Hour), schedule.WithAttempts(3))

	return errors.Join(errs...)
}
