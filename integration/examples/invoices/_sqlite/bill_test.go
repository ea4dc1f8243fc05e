// Copy this file beside main.go, and run "go mod tidy" and "go test". It needs no Redis and no
// PostgreSQL. The driver needs a C compiler, and the first run is slow because it builds SQLite.

package main

import (
	"context"
	"database/sql"
	"errors"
	"log"
	"path/filepath"
	"testing"
	"time"

	_ "github.com/mattn/go-sqlite3"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

func TestBill(t *testing.T) {
	ctx := t.Context()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	db, err := sql.Open("sqlite3", filepath.Join(t.TempDir(), "shop.db"))
	check(err)
	defer db.Close()
	_, err = db.Exec(`CREATE TABLE invoices (job text, since timestamp, until timestamp)`)
	check(err)
	store, err := sqlcheckpoint.New(db, sqlcheckpoint.Config{Dialect: sqlcheckpoint.SQLite})
	check(err)
	check(store.CreateTable(ctx))

	noon := time.Date(2026, 3, 6, 12, 0, 0, 0, time.UTC)
	tick := schedule.Tick{Job: "bill", Previous: noon.Add(-time.Hour), At: noon}
	from := schedule.Checkpoint{Done: tick.Previous, Next: tick.At}
	to := schedule.Checkpoint{Done: tick.At, Next: tick.At.Add(time.Hour)}
	_, err = store.Load(ctx, map[string]schedule.Checkpoint{tick.Job: from}) // stores from
	check(err)

	// An attempt that fails after its write leaves no invoice.
	failure := errors.New("the attempt fails")
	err = store.Advance(ctx, tick.Job, from, to, func(ctx context.Context) error {
		if err := bill(ctx, tick); err != nil {
			return err
		}
		return failure
	})
	var count int
	check(db.QueryRow(`SELECT count(*) FROM invoices`).Scan(&count))
	if !errors.Is(err, failure) || count != 0 {
		t.Fatalf("got %d invoices and error %v, want 0 and %v", count, err, failure)
	}
	log.Print("rolled back on purpose; trying again")

	// The next attempt commits one invoice for the tick's period.
	err = store.Advance(ctx, tick.Job, from, to, func(ctx context.Context) error {
		return bill(ctx, tick) // here sqlcheckpoint.Tx(ctx) is a real transaction
	})
	check(err)
	var since, until time.Time
	check(db.QueryRow(`SELECT count(*), since, until FROM invoices`).Scan(&count, &since, &until))
	if count != 1 || !since.Equal(tick.Previous) || !until.Equal(tick.At) {
		t.Errorf("got %d invoices from %v to %v, want 1 from %v to %v",
			count, since, until, tick.Previous, tick.At)
	}
}
