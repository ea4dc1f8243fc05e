// Package containers shows how to test a service on three Redis servers from testcontainers. This
// file stands for the service, and knows nothing of tests. Copy containers_test.go for your own.
package containers

import (
	"context"
	"errors"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// Serve is one replica of the service. It calls send for each tick that it wins, until ctx ends.
func Serve(ctx context.Context, addrs []string, send func(at time.Time)) error {
	client, err := redlock.New(redlock.Config{Addrs: addrs})
	if err != nil {
		return err
	}
	defer client.Close()
	scheduler, err := schedule.New(client)
	if err != nil {
		return err
	}
	_, err = scheduler.Add("invoices", gocron.DurationJob(time.Second),
		func(_ context.Context, tick schedule.Tick) error {
			send(tick.At)
			return nil
		})
	if err == nil {
		scheduler.Start()
		<-ctx.Done()
	}
	return errors.Join(err, scheduler.Shutdown(context.Background()))
}

// ServeWithElector is the same service on plain gocron. Only the leader calls send.
func ServeWithElector(ctx context.Context, addrs []string, send func(at time.Time)) error {
	client, err := redlock.New(redlock.Config{Addrs: addrs})
	if err != nil {
		return err
	}
	defer client.Close()
	elector, err := schedule.NewElector(client, "cron")
	if err != nil {
		return err
	}
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedElector(elector))
	if err != nil {
		return errors.Join(err, elector.Close())
	}
	// gocron does not tell a task its tick, so the task takes the current period.
	task := gocron.NewTask(func() { send(time.Now().Truncate(3 * time.Second)) })
	_, err = scheduler.NewJob(gocron.CronJob("*/3 * * * * *", true), task)
	if err == nil {
		scheduler.Start()
		<-ctx.Done()
	}
	err = errors.Join(err, scheduler.Shutdown())
	_ = elector.Close() // only now, so that the next leader overlaps no run
	return err
}
