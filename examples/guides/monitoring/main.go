// Command monitoring is the program of docs/monitoring.md.
package main

import (
	"context"
	"log"
	"net/http"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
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
	_, err = scheduler.Add("heartbeat", gocron.DurationJob(10*time.Second),
		func(context.Context, schedule.Tick) error { return nil })
	if err != nil {
		log.Fatal(err)
	}
	scheduler.Start()
	defer scheduler.Shutdown(context.Background())

	mux := http.NewServeMux()
	mux.Handle("/jobs/", http.StripPrefix("/jobs", status.Page(scheduler)))
	mux.Handle("/metrics", status.Metrics(scheduler))
	mux.Handle("/healthz", status.Health(scheduler))
	log.Print(http.ListenAndServe("127.0.0.1:8080", mux))
}
