// Command elector is an ordinary gocron program whose job runs on only one replica: the leader that
// a majority of three Redis servers has elected. Start it several times.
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
	client, err := redlock.New(redlock.Config{
		Addrs: []string{"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	elector, err := schedule.NewElector(client, "cron", schedule.WithTakeover(30*time.Second))
	if err != nil {
		log.Fatal(err)
	}
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedElector(elector))
	if err != nil {
		log.Fatal(err)
	}
	_, err = scheduler.NewJob(gocron.CronJob("*/20 * * * * *", true),
		gocron.NewTask(func() { log.Print("sending the newsletter") }))
	if err != nil {
		log.Fatal(err)
	}
	scheduler.Start()
	log.Print("started")

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	<-ctx.Done()
	_ = elector.Close() // first, so that another replica leads while the last runs finish
	if err := scheduler.Shutdown(); err != nil {
		log.Print(err)
	}
}
