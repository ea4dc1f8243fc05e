package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

func main() {
	rdb := redis.NewClient(&redis.Options{Addr: "127.0.0.1:6379"})
	defer rdb.Close()
	client, err := redlock.New(redlock.Config{Redis: []redis.UniversalClient{rdb}})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	scheduler, err := schedule.New(client)
	if err != nil {
		log.Fatal(err)
	}
	_, err = scheduler.Add("newsletter", gocron.DurationJob(10*time.Second), sendNewsletter)
	if err != nil {
		log.Fatal(err)
	}
	scheduler.Start()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	<-ctx.Done()
	stop() // a second signal now kills the process
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := scheduler.Shutdown(ctx); err != nil { // waits up to 5 s for running jobs
		log.Print(err)
	}
}

// sendNewsletter is the job. ctx is canceled if the job loses its lock or Shutdown times out.
func sendNewsletter(ctx context.Context, tick schedule.Tick) error {
	log.Printf("sending the newsletter of %s, token %d", tick.At.Format(time.TimeOnly), tick.Token)
	return ctx.Err()
}
