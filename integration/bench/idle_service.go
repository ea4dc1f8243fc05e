package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"

	redislock "github.com/go-co-op/gocron-redis-lock/v2"
	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

const (
	serviceReplicas = 3
	servicePeriod   = 15 * time.Minute // every such span has the same ticks
	serviceTaskTime = 200 * time.Millisecond
	scrapeInterval  = 30 * time.Second

	// The nodes prune several ticks at once, so a full history has a few more than 20, or than 100
	// with RepeatUnfinished.
	fullHistory, fullRepeatHistory = 22, 102
)

const serviceMethod = "The service has three replicas and ten gocron jobs: two run each minute," +
	" three every 5 minutes, two every 15, and three are daily and not due. A task takes 200 ms." +
	" Manual runs fill the histories first. With scrapes, the metrics of each replica are read" +
	" every 30 s."

func serviceCrontabs() []string {
	const minutely, every5, every15 = "* * * * *", "*/5 * * * *", "*/15 * * * *"
	daily := dailyInTwelveHours()
	return []string{minutely, minutely, every5, every5, every5, every15, every15, daily, daily, daily}
}

func serviceJobName(i int) string { return fmt.Sprint("report-", i) }

// serviceCases returns an ordinary service on gocron-redis-lock, and on Locker.NewScheduler.
func serviceCases() []costCase {
	return []costCase{
		{"service, gocron-redis-lock", startPeerService},
		{"service, NewScheduler", service{history: fullHistory}.start},
		{"service, with scrapes", service{history: fullHistory, scrapes: true}.start},
		{"service, with scrapes and WithLockerHistory(100)",
			service{history: fullRepeatHistory, scrapes: true,
				options: []schedule.LockerOption{schedule.WithLockerHistory(100)}}.start},
		{"service, with scrapes and RepeatUnfinished",
			service{history: fullRepeatHistory, scrapes: true, repeats: true}.start},
	}
}

// startServiceJobs adds the service's jobs to a scheduler, and starts it.
func startServiceJobs(s gocron.Scheduler, atEnd func(func())) error {
	atEnd(func() { _ = s.Shutdown() })
	task := gocron.NewTask(func(ctx context.Context) error {
		if tick, _ := schedule.TickFromContext(ctx); !tick.Manual {
			sleep.For(ctx, serviceTaskTime)
		}
		return ctx.Err()
	})
	for i, crontab := range serviceCrontabs() {
		_, err := s.NewJob(gocron.CronJob(crontab, false), task, gocron.WithName(serviceJobName(i)))
		if err != nil {
			return err
		}
	}
	s.Start()
	return nil
}

func startPeerService(_ context.Context, addr string, atEnd func(func())) error {
	for range serviceReplicas {
		client := redis.NewClient(&redis.Options{Addr: addr})
		atEnd(func() { _ = client.Close() })
		locker, err := redislock.NewRedisLocker(client, redislock.WithTries(1))
		if err != nil {
			return err
		}
		s, err := gocron.NewScheduler(gocron.WithDistributedLocker(locker),
			gocron.WithLocation(time.UTC))
		if err != nil {
			return err
		}
		if err := startServiceJobs(s, atEnd); err != nil {
			return err
		}
	}
	return nil
}

// A service is a variant of the ordinary service on Locker.NewScheduler.
type service struct {
	history          int // the runs of each job before the measurement
	scrapes, repeats bool
	options          []schedule.LockerOption
}

// start starts the replicas. Each adds its share of the histories.
func (v service) start(ctx context.Context, addr string, atEnd func(func())) error {
	for i := range serviceReplicas {
		// Each tick stores the identity, so it is as long as that of a Kubernetes pod.
		client, err := redlock.New(redlock.Config{Addrs: []string{addr},
			Identity: fmt.Sprintf("web-7d9f8b6c5d-x2x4%d:1", i), Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			return err
		}
		atEnd(func() { _ = client.Close() })
		locker, err := schedule.NewLocker(client, v.options...)
		if err != nil {
			return err
		}
		s, err := locker.NewScheduler(gocron.WithLocation(time.UTC),
			gocron.WithGlobalJobOptions(schedule.RepeatUnfinished(v.repeats)))
		if err != nil {
			return err
		}
		if err := startServiceJobs(s, atEnd); err != nil {
			return err
		}
		if err := addRuns(ctx, client, s.Jobs(), (v.history+i)/serviceReplicas); err != nil {
			return err
		}
		if v.scrapes {
			atEnd(startScrapes(ctx, status.ForLocker(locker).Metrics()))
		}
	}
	return markAsScheduled(ctx, addr)
}

// markAsScheduled sets two fields of each job as scheduled ticks would have left them. Otherwise
// each refresh would check the last manual run, and the first tick would search all for offsets.
func markAsScheduled(ctx context.Context, addr string) error {
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	for i := range serviceCrontabs() {
		hash := "ql:h:ql:job:" + serviceJobName(i)
		err := errors.Join(client.HDel(ctx, hash, "request").Err(),
			client.HSet(ctx, hash, "offsets", " 0 ").Err())
		if err != nil {
			return err
		}
	}
	return nil
}

// addRuns adds manual runs to the history of each job.
func addRuns(ctx context.Context, client *redlock.Client, jobs []gocron.Job, runs int) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	errs := make([]error, len(jobs))
	var all sync.WaitGroup
	for i, job := range jobs {
		all.Go(func() {
			for added := 0; added < runs && errs[i] == nil; {
				if tryRun(ctx, client, job) {
					added++
				}
				errs[i] = ctx.Err()
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// tryRun asks for a manual run, and reports whether the history soon shows a new success. RunNow
// starts nothing while the previous run has its lock.
func tryRun(ctx context.Context, client *redlock.Client, job gocron.Job) bool {
	const polls, pause = 50, 20 * time.Millisecond
	asked := time.Now().Truncate(time.Millisecond)
	_ = job.RunNow() // the history shows the outcome
	for range polls {
		sleep.For(ctx, pause)
		h, _ := schedule.ReadHistory(ctx, client, job.Name())
		if len(h.Ticks) > 0 && h.Ticks[0].Fate == schedule.FateSucceeded &&
			!h.Ticks[0].Began.Before(asked) {
			return true
		}
	}
	return false
}

// startScrapes reads the metrics at each scrapeInterval, until stop is called.
func startScrapes(ctx context.Context, metrics http.Handler) (stop func()) {
	ctx, stop = context.WithCancel(ctx)
	go func() {
		for next := time.Now(); ctx.Err() == nil; sleep.Until(ctx, next) {
			metrics.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
			next = next.Add(scrapeInterval)
		}
	}()
	return stop
}
