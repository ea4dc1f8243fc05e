package checkpoints

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

func testSmallPool(f *fixture) {
	f.db.SetMaxOpenConns(2)
	var wg sync.WaitGroup
	for job := range f.load(jobs(16, point(1))) {
		wg.Go(func() {
			if err := f.advance(job, func(ctx context.Context) error {
				return errors.Join(f.write(ctx), f.db.PingContext(ctx))
			}); err != nil {
				f.Error(err)
			}
		})
	}
	wg.Wait()
	f.want(point(1), 16)
}

func testIsolation(f *fixture) {
	for _, level := range []sql.IsolationLevel{
		sql.LevelReadUncommitted, sql.LevelReadCommitted, sql.LevelRepeatableRead,
		sql.LevelSerializable,
	} {
		f.Run(level.String(), func(t *testing.T) {
			f := newFixture(t, f.server)
			f.configure(sqlcheckpoint.Config{Dialect: f.dialect, Table: f.table, Isolation: level})
			testRace(f)
		})
	}
}

// statements returns a function that runs the statements in a transaction.
func statements(all ...string) func(*sql.Tx) error {
	return func(tx *sql.Tx) error {
		for _, statement := range all {
			if _, err := tx.Exec(statement); err != nil {
				return err
			}
		}
		return nil
	}
}

// writeAnd runs a tick of "job" that writes, and then calls next.
func (f *fixture) writeAnd(next func(*sql.Tx) error) error {
	return f.advance("job", func(ctx context.Context) error {
		must(f.T, f.write(ctx))
		return next(sqlcheckpoint.Tx(ctx))
	})
}

const ended = "must not commit or roll back"

func testEndedTransaction(f *fixture) {
	for name, tc := range map[string]struct {
		end     func(*sql.Tx) error
		commits int
	}{
		"Commit":          {(*sql.Tx).Commit, 1},
		"Commit and fail": {func(tx *sql.Tx) error { return errors.Join(tx.Commit(), tx.Commit()) }, 1},
		"Rollback":        {(*sql.Tx).Rollback, 0},
		"COMMIT":          {statements("COMMIT"), 1},
		"COMMIT, BEGIN":   {statements("COMMIT", "BEGIN"), 1},
		"ROLLBACK":        {statements("ROLLBACK"), 0},
		"ROLLBACK, BEGIN": {statements("ROLLBACK", "BEGIN"), 0},
	} {
		f.Run(name, func(t *testing.T) {
			f := newFixture(t, f.server)
			f.db.SetMaxOpenConns(1)
			f.wantError(f.writeAnd(tc.end), ended)
			f.want(point(1+tc.commits), tc.commits)
			must(t, f.store.Advance(f.ctx, "job", point(1+tc.commits), point(3), f.write))
			f.want(point(3), tc.commits+1)
		})
	}
}

func testImplicitCommit(f *fixture) {
	f.wantError(f.writeAnd(statements("CREATE TABLE "+f.table+"_more (n INT)")), ended)
	f.want(point(2), 1)
}

func testSavepoints(f *fixture) {
	must(f.T, f.writeAnd(statements("SAVEPOINT a", "DELETE FROM "+f.table+"_writes",
		"ROLLBACK TO SAVEPOINT a")))
	f.want(point(2), 1)
}

func testIgnoredError(f *fixture) {
	f.wantError(f.writeAnd(func(tx *sql.Tx) error {
		_, _ = tx.Exec("SELECT 1/0")
		return nil
	}), "returns every SQL error")
	f.want(point(1), 0)
}

func testMissingTable(f *fixture) {
	f.db.SetMaxOpenConns(1)
	store := f.configure(sqlcheckpoint.Config{Dialect: f.dialect})
	_, err := store.Load(f.ctx, jobs(1, point(1)))
	f.wantError(err, "quorumlock_checkpoints")
	f.wantError(err, "Store.Schema")
	f.wantError(f.advance("job", f.unwantedWork), "Store.Schema")
	must(f.T, store.CreateTable(f.ctx))
	f.exec(store.Schema())
	f.want(point(0), 0)
}

func testConcurrentCreation(f *fixture) {
	const replicas = 4
	f.db.SetMaxIdleConns(replicas)
	for _, suffix := range "abcdefgh" {
		store := f.configure(sqlcheckpoint.Config{Dialect: f.dialect, Table: f.table + string(suffix)})
		var wg sync.WaitGroup
		for range replicas {
			wg.Go(func() {
				if err := store.CreateTable(f.ctx); err != nil {
					f.Error(err)
				}
			})
		}
		wg.Wait()
		f.want(point(0), 0)
	}
}

func testWrongDialect(f *fixture) {
	names := map[sqlcheckpoint.Dialect]string{sqlcheckpoint.PostgreSQL: "PostgreSQL",
		sqlcheckpoint.MySQL: "MySQL", sqlcheckpoint.SQLite: "SQLite"}
	for dialect, name := range names {
		if dialect == f.dialect {
			continue
		}
		want := "Dialect is " + name + ", but the database needs " + names[f.dialect]
		wrong := f.peer()
		store := wrong.configure(sqlcheckpoint.Config{Dialect: dialect, Table: f.table})
		// SQLite understands the queries of the others, but not their locks.
		if _, err := wrong.store.Load(f.ctx, jobs(1, point(1))); f.dialect != sqlcheckpoint.SQLite {
			f.wantError(err, want)
		}
		if dialect == sqlcheckpoint.MySQL { // the others have the same table
			f.wantError(store.CreateTable(f.ctx), want)
		}
		f.wantError(wrong.advance("job", f.unwantedWork), want)
	}
	f.want(point(1), 0)
}

func testTableNames(f *fixture) {
	for i, table := range []string{"order", f.schema + ".Group"} {
		f.exec(f.configure(sqlcheckpoint.Config{Dialect: f.dialect, Table: table}).Schema())
		f.load(checkpoints{"job": point(1)})
		must(f.T, f.advance("job", f.write))
		f.want(point(2), i+1)
	}
}

func testCollation(f *fixture) {
	f.exec("ALTER TABLE " + f.table + " MODIFY job VARCHAR(100)")
	_, err := f.store.Load(f.ctx, checkpoints{"JOB": point(1)})
	f.wantError(err, `does not keep the name "JOB" exactly`)
}

// A frozenContext has a deadline that never ends it, as in a process that was stopped.
type frozenContext struct{ context.Context }

func (frozenContext) Deadline() (time.Time, bool) { return time.Now().Add(3 * time.Second), true }

func testIdleTimeout(f *fixture) {
	f.db.SetMaxOpenConns(1)
	resume := f.peer().stall(frozenContext{f.Context()}, "job")
	eventually(f.T, func() error { return f.advance("job", f.write) })
	f.wantError(resume(), "transaction has failed")
	f.want(point(2), 1)
	var timeout string
	must(f.T, f.db.QueryRow("SHOW idle_in_transaction_session_timeout").Scan(&timeout))
	if timeout != "0" {
		f.Errorf("the connection has kept the timeout %s", timeout)
	}
}
