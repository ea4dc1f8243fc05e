// Command replica writes an invoice for each tick, until its input is closed. It also compiles with
// v0.5.0.
package main

import (
	"context"
	"database/sql"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/go-co-op/gocron/v2"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

var (
	name    = flag.String("name", "", "written to each invoice")
	jobs    = flag.Int("jobs", 1, "the number of jobs")
	at      = flag.Int64("at", 0, "the Unix time of their only tick; by default one each second")
	runTime = flag.Duration("run", 0, "how long a run keeps its transaction open")
)

func main() {
	flag.Parse()
	db := must(sql.Open("pgx", flag.Arg(0)))
	db.SetMaxIdleConns(10)
	store := must(sqlcheckpoint.New(db, sqlcheckpoint.Config{Dialect: sqlcheckpoint.PostgreSQL}))
	client := must(redlock.New(redlock.Config{Addrs: flag.Args()[1:], TTL: 4 * time.Second,
		MaxTTL: 4 * time.Second}))
	defer client.Close()
	scheduler := must(schedule.New(client, schedule.WithCheckpoints(store)))
	when := gocron.DurationJob(time.Second)
	if *at != 0 {
		when = gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(time.Unix(*at, 0)))
	}
	for i := range *jobs {
		must(scheduler.Add(fmt.Sprint("job:", i), when, bill, schedule.WithExactlyOnce()))
	}
	scheduler.Start()
	must(io.Copy(io.Discard, os.Stdin))
	must(0, scheduler.Shutdown(context.Background()))
}

func bill(ctx context.Context, tick schedule.Tick) error {
	_, err := sqlcheckpoint.Tx(ctx).ExecContext(ctx, "INSERT INTO invoices VALUES ($1, $2, $3, $4)",
		tick.Job, tick.Previous, tick.At, *name)
	time.Sleep(*runTime)
	return err
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
