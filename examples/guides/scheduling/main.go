// Command scheduling is the first program of docs/scheduling.md.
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
	client, err := redlock.New(redlock.Config{Addrs: []string{"127.0.0.1:6379"}})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	scheduler, err := schedule.New(client)
	if err != nil {
		log.Fatal(err)
	}
	_, err = scheduler.Add("report", gocron.CronJob("* * * * *", false), report,
		schedule.WithTimeout(10*time.Second), // cancel a call that hangs
		schedule.WithRetry(3, time.Second),   // after an error, call again in 1, 2 and 4 s
		schedule.WithAttempts(3),             // after a crash, start again on another replica
		schedule.WithCatchUp(1, time.Hour),   // after downtime, run the newest missed tick,
		schedule.WithCatchUpAfterRestart())   // even if Redis has restarted
	if err != nil {
		log.Fatal(err)
	}
	scheduler.Start()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	<-ctx.Done()
	stop()
	ctx, cancel := context.WithTimeout(context.Background(), 25*time.Second)
	defer cancel()
	if err := scheduler.Shutdown(ctx); err != nil {
		log.Print(err)
	}
}

func report(ctx context.Context, tick schedule.Tick) error {
	log.Print("building the report of ", tick.Local())
	return ctx.Err()
}
