package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// A job is one scheduled job of the demo. Its runs do nothing but wait.
type job struct {
	name    string // 12 characters at most, for the terminal
	promise promise
	every   time.Duration // divides a minute
	takes   time.Duration // at most
}

// A promise says how a job is scheduled, and so what the verdict demands of it.
type promise string

const (
	atMostOnce  promise = "at most once"
	repeated    promise = "RepeatUnfinished"
	onLeader    promise = "on the leader"
	exactlyOnce promise = "exactly once"
)

// The gocron jobs of a billing service, sped up. Every replica has them, and also billingJob.
var (
	mail       = job{"mail-outbox", atMostOnce, time.Second, 200 * time.Millisecond}
	crm        = job{"sync-crm", atMostOnce, 10 * time.Second, 2 * time.Second}
	prices     = job{"prices", repeated, 3 * time.Second, 800 * time.Millisecond}
	newsletter = job{"newsletter", onLeader, 3 * time.Second, 100 * time.Millisecond}

	jobs = []job{mail, crm, prices, newsletter}
)

// takeoverTime is the time in which a new leader must start an overdue tick. It is longer than the
// lease, and shorter than the interval of newsletter.
const takeoverTime = ttl + 500*time.Millisecond

// nextTick returns the job's first tick after t.
func (j job) nextTick(t time.Time) time.Time { return t.Truncate(j.every).Add(j.every) }

// startShared starts the jobs whose ticks run on any replica.
func startShared(locker *schedule.Locker, d *recorder) (stop func() error, err error) {
	scheduler, err := locker.NewScheduler(gocron.WithLocation(time.UTC))
	if err != nil {
		return nil, err
	}
	for _, j := range []job{mail, crm, prices} {
		task := func(ctx context.Context) error {
			tick, _ := schedule.TickFromContext(ctx)
			return work(d, j.takes)(ctx, tick)
		}
		_, err := scheduler.NewJob(gocron.DurationJob(j.every), gocron.NewTask(task),
			gocron.WithName(j.name), schedule.RepeatUnfinished(j.promise == repeated))
		if err != nil {
			return nil, errors.Join(err, scheduler.Shutdown())
		}
	}
	scheduler.Start()
	return scheduler.Shutdown, nil
}

// startElected starts newsletter on plain gocron, where only the leader runs it. It adds the page
// of the election to pages.
func startElected(
	client *redlock.Client, d *recorder, pages *http.ServeMux,
) (stop func() error, err error) {
	elector, err := schedule.NewElector(client, "cron", schedule.WithOnChange(d.writeRole))
	if err != nil {
		return nil, err
	}
	pages.Handle("GET /leader", status.ForElector(elector).Page(status.WithTitle(title)))
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedElector(elector))
	if err != nil {
		return nil, errors.Join(err, elector.Close())
	}
	stop = func() error { return errors.Join(scheduler.Shutdown(), elector.Close()) }
	task := func(ctx context.Context) error {
		// Plain gocron gives a task no tick. A very late takeover stands for the newest one.
		tick := schedule.Tick{Job: newsletter.name, At: time.Now().Truncate(newsletter.every)}
		return work(d, newsletter.takes)(ctx, tick)
	}
	crontab := fmt.Sprintf("*/%v * * * * *", newsletter.every.Seconds())
	if _, err := scheduler.NewJob(gocron.CronJob(crontab, true), gocron.NewTask(task)); err != nil {
		return nil, errors.Join(err, stop())
	}
	scheduler.Start()
	return stop, nil
}

// startBilling starts billingJob on a Scheduler, because exactly once needs one.
func startBilling(
	client *redlock.Client, d *recorder, store remoteStore, replica string,
) (stop func() error, err error) {
	scheduler, err := schedule.New(client,
		schedule.WithCheckpoints(store), schedule.WithObserver(observe(d)))
	if err != nil {
		return nil, err
	}
	stop = func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		defer cancel()
		return scheduler.Shutdown(ctx)
	}
	_, err = scheduler.Add(billingJob, gocron.DurationJob(billingPeriod), bill(d, store, replica),
		schedule.WithExactlyOnce())
	if err != nil {
		return nil, errors.Join(err, stop())
	}
	scheduler.Start()
	return stop, nil
}

type jobFunc = func(context.Context, schedule.Tick) error

// work returns a job function that does nothing but wait.
func work(d *recorder, takes time.Duration) jobFunc {
	return recorded(d, func(ctx context.Context, _ schedule.Tick) error { return idle(ctx, takes) })
}

// idle waits between half and all of takes, or until ctx is done.
func idle(ctx context.Context, takes time.Duration) error {
	if sleepUntil(ctx, time.Now().Add(takes/2+rand.N(takes/2))) != nil {
		return context.Cause(ctx)
	}
	return nil
}
