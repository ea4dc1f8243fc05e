// Command reports is a service in which customers schedule reports and reminders over HTTP. The
// schedules are rows in PostgreSQL, and you can run any number of replicas. README.md says how.
package main

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
	_ "time/tzdata" // for machines without time zones

	"github.com/go-co-op/gocron/v2"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

func main() {
	slog.SetDefault(slog.New(slog.NewJSONHandler(os.Stdout, nil)))
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal kills the process
	if err := run(ctx); err != nil {
		slog.Error("reports: failed", "error", err)
		os.Exit(1)
	}
}

// run serves until ctx is canceled. It starts even if PostgreSQL or Redis is down.
func run(ctx context.Context) error {
	url, addrs := os.Getenv("DATABASE_URL"), os.Getenv("QUORUMLOCK_ADDRS")
	if url == "" || addrs == "" {
		return errors.New("set DATABASE_URL and QUORUMLOCK_ADDRS; README.md has an example")
	}
	db, err := sql.Open("pgx", url) // the primary: a standby may return an old row
	if err != nil {
		return fmt.Errorf("DATABASE_URL: %w", err)
	}
	defer db.Close()
	db.SetMaxOpenConns(20) // more than the runs can use, so that they do not block the source
	db.SetMaxIdleConns(20)
	client, err := redlock.New(redlock.Config{
		Addrs: strings.Split(addrs, ","), Prefix: os.Getenv("QUORUMLOCK_PREFIX"),
	})
	if err != nil {
		return fmt.Errorf("QUORUMLOCK_ADDRS or QUORUMLOCK_PREFIX: %w", err)
	}
	defer client.Close()
	s, err := newService(db, client)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", cmp.Or(os.Getenv("LISTEN"), "127.0.0.1:8080"))
	if err != nil {
		return fmt.Errorf("LISTEN: %w", err)
	}
	return s.serve(ctx, listener)
}

// newService returns a service whose scheduler is not started yet.
func newService(db *sql.DB, client *redlock.Client) (*service, error) {
	store, err := sqlcheckpoint.New(db, sqlcheckpoint.Config{Dialect: sqlcheckpoint.PostgreSQL})
	if err != nil {
		return nil, err
	}
	s := &service{db: db, client: client}
	s.scheduler, err = schedule.New(client, schedule.WithCheckpoints(store),
		schedule.WithSource(s.jobs, 20*time.Second), schedule.WithConcurrency(10),
		schedule.WithObserver(&schedule.Observer{Missed: missed}))
	if err != nil {
		return nil, err
	}
	when := gocron.CronJob(cmp.Or(os.Getenv("USAGE_CRONTAB"), "@hourly"), true)
	if _, err := s.scheduler.Add("usage", when, recordUsage,
		schedule.WithExactlyOnce(), schedule.WithTimeout(15*time.Second)); err != nil {
		return nil, fmt.Errorf("USAGE_CRONTAB: %w", err)
	}
	return s, nil
}

// serve runs jobs and answers requests until ctx is canceled. Then running jobs get 20 s to finish,
// and requests 7 s. The sum is below the 30 s after which Kubernetes kills a process.
func (s *service) serve(ctx context.Context, listener net.Listener) (err error) {
	server := &http.Server{Handler: s.routes(), ReadTimeout: 10 * time.Second}
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(listener) }()
	s.scheduler.Start()
	slog.Info("reports: started", "address", listener.Addr().String())
	select {
	case <-ctx.Done():
	case err = <-failed:
	}
	return errors.Join(err,
		within(20*time.Second, s.scheduler.Shutdown), within(7*time.Second, server.Shutdown))
}

func within(d time.Duration, shutdown func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	return shutdown(ctx)
}
