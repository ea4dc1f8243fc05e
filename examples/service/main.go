// Command service is a small shop that you can use as a template for your own service. It takes
// orders over HTTP and has five jobs, the status page, metrics, a health check and graceful
// shutdown. README.md explains how to run it.
//
// To adapt it, replace shop.go and store.go.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/promquorumlock"
)

// At shutdown, canceled tasks and then requests get this long to return. The sum stays below the
// 30 s after which compose.yml, like Kubernetes, kills the process.
const (
	runsTimeout     = 15 * time.Second
	requestsTimeout = 7 * time.Second
)

func main() {
	health := flag.String("probe", "", "only request this `URL`, and exit with 0 if it returns 200")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal kills the process
	var err error
	if *health != "" {
		err = probe(*health)
	} else {
		err = run(ctx)
	}
	if err != nil {
		slog.Error("service: failed", "error", err)
		os.Exit(1)
	}
}

// run configures the service from environment variables, and serves until ctx is canceled.
func run(ctx context.Context) error {
	addrs, password := os.Getenv("QUORUMLOCK_ADDRS"), os.Getenv("ADMIN_PASSWORD")
	if addrs == "" {
		return errors.New("QUORUMLOCK_ADDRS is empty: list the Redis nodes, such as a:6379,b:6379,c:6379")
	}
	if password == "" {
		return errors.New("ADMIN_PASSWORD is empty: choose one for the status page")
	}
	store, err := openStore(cmp.Or(os.Getenv("DATA_DIR"), "data"))
	if err != nil {
		return fmt.Errorf("DATA_DIR must be a writable directory: %w", err)
	}
	defer store.root.Close()
	metrics := promquorumlock.New()
	prometheus.MustRegister(metrics) // beside the metrics of the Go runtime, and your own
	client, err := redlock.New(redlock.Config{
		Addrs:   splitList(addrs),
		Joining: splitList(os.Getenv("QUORUMLOCK_JOINING")), // set only while the nodes change
		Prefix:  os.Getenv("QUORUMLOCK_PREFIX"),

		TrustAOF: os.Getenv("TRUST_AOF") == "true", // see compose.yml
		Observer: metrics.Locks(),
	})
	if err != nil {
		return fmt.Errorf("QUORUMLOCK_ADDRS, QUORUMLOCK_JOINING or QUORUMLOCK_PREFIX: %w", err)
	}
	defer client.Close()
	locker, err := schedule.NewLocker(client)
	if err != nil {
		return err
	}
	if err := metrics.WatchLocker(locker); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", cmp.Or(os.Getenv("LISTEN"), "127.0.0.1:8080"))
	if err != nil {
		return fmt.Errorf("LISTEN: %w", err)
	}
	defer listener.Close()
	scheduler, err := newScheduler(locker, shop{store})
	if err != nil {
		return err
	}
	return serve(ctx, scheduler, listener, routes(locker, prometheus.DefaultGatherer, store, password))
}

// splitList returns the entries of a list that is separated by commas.
func splitList(text string) []string {
	if text == "" {
		return nil
	}
	return strings.Split(text, ",")
}

// serve runs jobs and answers requests until ctx is canceled. It stops the scheduler first, so that
// the other replicas take the next ticks, and repeat the runs that Shutdown has interrupted.
func serve(ctx context.Context, s gocron.Scheduler, l net.Listener, handler http.Handler) error {
	server := &http.Server{Handler: handler, ReadTimeout: 10 * time.Second}
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(l) }()
	s.Start()
	slog.Info("service: started", "address", l.Addr())

	var err error
	select {
	case <-ctx.Done():
	case err = <-failed:
	}
	slog.Info("service: shutting down")
	err = errors.Join(err, s.Shutdown())
	ending, cancel := context.WithTimeout(context.Background(), requestsTimeout)
	defer cancel()
	return errors.Join(err, server.Shutdown(ending))
}
