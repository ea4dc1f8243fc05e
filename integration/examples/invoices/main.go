// Command invoices commits each tick exactly once; see docs/exactly-once.md. Start three nodes, and
// any number of replicas on one PostgreSQL database:
//
//	for port in 7001 7002 7003; do redis-server --bind 127.0.0.1 --port $port --save "" & done
//	DATABASE_URL=postgres://user:password@127.0.0.1/shop go run .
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
	go migrate(db)

	addrs := []string{"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"}
	client := must(redlock.New(redlock.Config{Addrs: addrs, Prefix: "shop:"}))
	defer client.Close()
	store := must(sqlcheckpoint.New(db, sqlcheckpoint.Config{Dialect: sqlcheckpoint.PostgreSQL}))
	if err := store.CreateTable(context.Background()); err != nil {
		log.Print(err) // do not exit: ticks wait until the database answers
	}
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

// migrate creates the table of invoices as soon as the database answers.
func migrate(db *sql.DB) {
	for ; ; time.Sleep(5 * time.Second) {
		_, err := db.Exec(`SELECT pg_advisory_xact_lock(1); -- replicas may start at the same time
			CREATE TABLE IF NOT EXISTS invoices (job text, since timestamptz, until timestamptz)`)
		if err == nil {
			return
		}
		log.Print(err)
	}
}

// bill writes through the tick's transaction. It returns nil to commit, or an error to roll back.
func bill(ctx context.Context, tick schedule.Tick) error {
	log.Print("billing until ", tick.At)
	_, err := sqlcheckpoint.Tx(ctx).ExecContext(ctx,
		`INSERT INTO invoices VALUES ($1, $2, $3)`, tick.Job, tick.Previous, tick.At)
	return err
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
