// Command gocron is like ../replica, but a gocron program on Locker.NewScheduler. It has a named
// crontab, a named interval and an unnamed interval, all with the same period. SIGHUP reloads all
// jobs. SIGTERM or the end of its input stops it. It must also compile with the last release.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

var (
	name   = flag.String("name", "", "name of the replica")
	period = flag.Duration("period", time.Minute, "period of the jobs; must divide a minute")
	takes  = flag.Duration("takes", 0, "duration of each run")
	ttl    = flag.Duration("ttl", 0, "TTL of the client's locks")
	limit  = flag.Uint("limit", 0, "limit of concurrent jobs, with LimitModeWait; 0: none")
	repeat = flag.Bool("repeat", false, "all jobs have RepeatUnfinished")

	ownContext = flag.Bool("own-context", false, "the tasks obey the program's context")
)

// beforeStart is called before the scheduler starts. cutover.go replaces it.
var beforeStart = func(*redlock.Client) {}

// started has the tick of each job's newest run.
var started sync.Map

func main() {
	flag.Parse()
	client, err := redlock.New(redlock.Config{Addrs: flag.Args(), Identity: *name, TTL: *ttl,
		NodeTimeout: *ttl / 4}) // the maximum, because the machine may be busy
	check(err)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	reloads := make(chan os.Signal, 1)
	signal.Notify(reloads, syscall.SIGHUP)
	s := newScheduler(client)
	load(ctx, s)
	beforeStart(client)
	s.Start()
	write(event{Kind: "ready"})
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	for ctx.Err() == nil {
		select {
		case <-reloads:
			load(ctx, s)
			write(event{Kind: "reloaded"})
		case <-ctx.Done():
		}
	}
	check(s.Shutdown())
	check(client.Close())
}

func newScheduler(client *redlock.Client) gocron.Scheduler {
	report := schedule.WithMissed(func(e schedule.TickEvent) {
		log.Print(e.Err)
		write(event{Kind: "reported", Tick: e.Tick, Earlier: e.Earlier,
			Lost: errors.Is(e.Err, schedule.ErrTickLost)})
	})
	observer := schedule.WithLockerObserver(&schedule.Observer{
		Started: func(e schedule.TickEvent) { started.Store(e.Tick.Job, e.Tick) }})
	locker, err := schedule.NewLocker(client, observer, report)
	check(err)
	options := []gocron.SchedulerOption{gocron.WithLocation(time.UTC)}
	if *repeat {
		options = append(options, gocron.WithGlobalJobOptions(schedule.RepeatUnfinished(true)))
	}
	if *limit > 0 {
		options = append(options, gocron.WithLimitConcurrentJobs(*limit, gocron.LimitModeWait))
	}
	s, err := locker.NewScheduler(options...)
	check(err)
	return s
}

// load adds the jobs. A reload updates the interval, and removes and adds the other two.
func load(ctx context.Context, s gocron.Scheduler) {
	var args []any
	var options []gocron.JobOption
	if *ownContext { // as docs/gocron.md advises
		args = append(args, ctx)
		options = append(options, gocron.WithContext(ctx))
	}
	setInterval := s.NewJob
	for _, job := range s.Jobs() {
		if job.Name() != "interval" {
			check(s.RemoveJob(job.ID()))
			continue
		}
		setInterval = func(
			when gocron.JobDefinition, task gocron.Task, options ...gocron.JobOption,
		) (gocron.Job, error) {
			return s.Update(job.ID(), when, task, options...)
		}
	}
	_, err := s.NewJob(gocron.CronJob(fmt.Sprintf("*/%.0f * * * * *", period.Seconds()), true),
		gocron.NewTask(run, append(args, "crontab")...), append(options, gocron.WithName("crontab"))...)
	check(err)
	_, err = setInterval(gocron.DurationJob(*period), gocron.NewTask(run, append(args, "interval")...),
		append(options, gocron.WithName("interval"))...)
	check(err)
	_, err = s.NewJob(gocron.DurationJob(*period), gocron.NewTask(unnamed, args...), options...)
	check(err)
}

// tickOf returns the tick of a run.
func tickOf(ctx context.Context, job string) schedule.Tick {
	if *ownContext { // it has no tick
		tick, _ := started.Load(job)
		return tick.(schedule.Tick)
	}
	tick, _ := schedule.TickFromContext(ctx)
	if tick.Job != job {
		log.Fatalf("the task of %s got the tick %+v", job, tick)
	}
	return tick
}

func unnamed(ctx context.Context) error { return run(ctx, "main.unnamed") }

// run writes "ended" only if it has finished its work.
func run(ctx context.Context, job string) error {
	tick := tickOf(ctx, job)
	write(event{Kind: "began", Tick: tick})
	select {
	case <-time.After(*takes):
		write(event{Kind: "ended", Tick: tick})
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

type event struct {
	Kind, Replica string
	Tick          schedule.Tick
	When          time.Time
	Earlier       int
	Lost          bool
}

func write(e event) {
	e.Replica = *name
	e.When = time.Now()
	check(json.NewEncoder(os.Stdout).Encode(e))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
