// Command invoices is the program of docs/exactly-once.md. It needs DATABASE_URL, REDIS_ADDR and
// this table:
//
//	CREATE TABLE invoices (since timestamptz, until timestamptz)
package main

import (
	"context"
	"database/sql"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/go-co-op/gocron/v2"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

func main() {
	db := must(sql.Open("pgx", os.Getenv("DATABASE_URL")))
	db.SetMaxIdleConns(10)                  // the default of 2 makes bursts of ticks reconnect
	db.SetConnMaxLifetime(30 * time.Second) // leave a read-only server after a failover
	client := must(redlock.New(redlock.Config{Addrs: []string{os.Getenv("REDIS_ADDR")}}))
	defer client.Close()

	// 1. Create the store, and its table. For a migration, copy store.Schema() instead.
	store := must(sqlcheckpoint.New(db, sqlcheckpoint.Config{Dialect: sqlcheckpoint.PostgreSQL}))
	if err := store.CreateTable(context.Background()); err != nil {
		log.Fatal(err)
	}
	// 2. Give the scheduler the store, and the job its option.
	scheduler := must(schedule.New(client, schedule.WithCheckpoints(store)))
	must(scheduler.Add("bill", gocron.DurationJob(10*time.Second), bill, schedule.WithExactlyOnce()))
	scheduler.Start()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	<-ctx.Done()
	stop()
	if err := scheduler.Shutdown(context.Background()); err != nil {
		log.Print(err)
	}
}

func bill(ctx context.Context, tick schedule.Tick) error {
	log.Print("billing until ", tick.At)
	// 3. Write through the tick's transaction. Return nil to commit, or an error to roll back.
	_, err := sqlcheckpoint.Tx(ctx).ExecContext(ctx,
		`INSERT INTO invoices VALUES ($1, $2)`, tick.Previous, tick.At)
	return err
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
