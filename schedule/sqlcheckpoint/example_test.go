package sqlcheckpoint_test

import (
	"context"
	"database/sql"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

// Every replica runs this program, and each day gets exactly one invoice. It needs Redis servers,
// and PostgreSQL with the table invoices (since timestamptz, until timestamptz).
func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	// Also import the driver: _ "github.com/jackc/pgx/v5/stdlib"
	db := must(sql.Open("pgx", os.Getenv("DATABASE_URL")))
	defer db.Close()
	db.SetMaxIdleConns(10)                  // the default of 2 makes bursts of ticks reconnect
	db.SetConnMaxLifetime(30 * time.Second) // leave a read-only server after a failover
	store := must(sqlcheckpoint.New(db, sqlcheckpoint.Config{Dialect: sqlcheckpoint.PostgreSQL}))
	if err := store.CreateTable(ctx); err != nil {
		log.Print(err) // do not exit: ticks wait until the database answers
	}

	client := must(redlock.New(redlock.Config{
		Addrs:  []string{"redis-1:6379", "redis-2:6379", "redis-3:6379"},
		Prefix: "shop:",
	}))
	defer client.Close()
	scheduler := must(schedule.New(client, schedule.WithCheckpoints(store)))
	must(scheduler.Add("bill", gocron.CronJob("0 3 * * *", false), bill,
		schedule.WithExactlyOnce(), schedule.WithTimeout(time.Minute)))
	scheduler.Start()

	<-ctx.Done()
	shutdown, cancel := context.WithTimeout(context.Background(), 25*time.Second)
	defer cancel()
	if err := scheduler.Shutdown(shutdown); err != nil {
		log.Print(err)
	}
}

// bill writes through the tick's transaction. It returns nil to commit, or an error to roll back.
func bill(ctx context.Context, tick schedule.Tick) error {
	_, err := sqlcheckpoint.Tx(ctx).ExecContext(ctx,
		`INSERT INTO invoices (since, until) VALUES ($1, $2)`, tick.Previous, tick.At)
	return err
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
