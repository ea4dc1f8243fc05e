// Command locker is the program with a bound Locker in docs/gocron.md.
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

func main() {
	client := must(redlock.New(redlock.Config{Addrs: []string{"127.0.0.1:6379"}, Prefix: "shop:"}))
	defer client.Close()
	locker := must(schedule.NewLocker(client, schedule.WithMissed(func(e schedule.TickEvent) {
		log.Printf("%s at %s: %v", e.Tick.Job, e.Tick.At, e.Err) // raise your alert here
	})))
	scheduler := must(gocron.NewScheduler(gocron.WithDistributedLocker(locker),
		gocron.WithLocation(time.UTC))) // the same on all replicas
	must(scheduler.NewJob(gocron.CronJob("* * * * *", false),
		gocron.NewTask(func() { log.Print("building the report") }),
		gocron.WithName("report"))) // each job needs a unique name
	if err := locker.Bind(scheduler); err != nil {
		log.Fatal(err)
	}
	scheduler.Start()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	<-ctx.Done()
	stop()
	if err := scheduler.Shutdown(); err != nil {
		log.Print(err)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
