// Command locker is a gocron program whose replicas share its jobs; see docs/gocron.md. Start three
// nodes as the README shows, and run it in two terminals. Each logs the address of its status page.
package main

import (
	"context"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

func main() {
	addrs := []string{"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"}
	client := must(redlock.New(redlock.Config{Addrs: addrs, Prefix: "shop:"}))
	defer client.Close()
	locker := must(schedule.NewLocker(client, schedule.WithMissed(func(e schedule.TickEvent) {
		log.Printf("%s at %s: %v", e.Tick.Job, e.Tick.At, e.Err) // raise your alert here
	})))
	scheduler := must(locker.NewScheduler(gocron.WithLocation(time.UTC))) // was gocron.NewScheduler
	must(scheduler.NewJob(gocron.DurationJob(time.Minute),
		gocron.NewTask(func() { log.Print("importing the orders") }),
		gocron.WithName("import"), gocron.WithStartAt(gocron.WithStartImmediately())))
	must(scheduler.NewJob(gocron.CronJob("0 3 * * *", false),
		gocron.NewTask(func() { log.Print("building the report") }),
		gocron.WithName("report")))
	scheduler.Start()

	handlers := status.ForLocker(locker)
	mux := http.NewServeMux()
	mux.Handle("/jobs", handlers.Page())
	mux.Handle("/metrics", handlers.Metrics())
	mux.Handle("/healthz", handlers.Health())
	listener := must(net.Listen("tcp", "127.0.0.1:0")) // a free port for each replica
	log.Printf("the status page is at http://%s/jobs", listener.Addr())
	go func() { log.Print(http.Serve(listener, mux)) }()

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
