// Command service is a small shop to start your own service from. It takes orders over HTTP and has
// five jobs, the status page, metrics, a health check and a graceful end. README.md says how to run
// it.
//
// Files in reading order: main.go, jobs.go, http.go. shop.go and store.go are the part to replace.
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

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// How long runs, and then requests, may take to finish. Together they stay below the 30 s after
// which compose.yml, like Kubernetes, kills the process.
const (
	runsTimeout     = 20 * time.Second
	requestsTimeout = 7 * time.Second
)

func main() {
	health := flag.String("probe", "", "only ask this `URL`, and exit with 0 if it answers 200")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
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

// run puts the service together, as the environment says, and serves until ctx ends.
func run(ctx context.Context) error {
	addrs, password := os.Getenv("QUORUMLOCK_ADDRS"), os.Getenv("ADMIN_PASSWORD")
	if addrs == "" {
		return errors.New("QUORUMLOCK_ADDRS is empty: set it to the nodes, as a:6379,b:6379,c:6379")
	}
	if password == "" {
		return errors.New("ADMIN_PASSWORD is empty: choose one for the status page")
	}
	store, err := openStore(cmp.Or(os.Getenv("DATA_DIR"), "data"))
	if err != nil {
		return fmt.Errorf("DATA_DIR must be a directory to write in: %w", err)
	}
	defer store.root.Close()
	client, err := redlock.New(redlock.Config{Addrs: strings.Split(addrs, ",")})
	if err != nil {
		return fmt.Errorf("QUORUMLOCK_ADDRS: %w", err)
	}
	defer client.Close()
	scheduler, err := schedule.New(client)
	if err != nil {
		return err
	}
	if err := addJobs(scheduler, shop{store}); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", cmp.Or(os.Getenv("LISTEN"), "127.0.0.1:8080"))
	if err != nil {
		return fmt.Errorf("LISTEN: %w", err)
	}
	return serve(ctx, scheduler, listener, routes(scheduler, store, password))
}

// serve runs jobs and answers requests until ctx ends. The scheduler ends first: the other replicas
// take the next ticks, and /healthz answers 503 while runs finish.
func serve(ctx context.Context, s *schedule.Scheduler, l net.Listener, handler http.Handler) error {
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
	return errors.Join(err, within(runsTimeout, s.Shutdown), within(requestsTimeout, server.Shutdown))
}

func within(d time.Duration, shutdown func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	return shutdown(ctx)
}
