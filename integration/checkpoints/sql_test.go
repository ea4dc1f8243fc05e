package checkpoints

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

func testSmallPool(f *fixture) {
	f.limit(4) // the default of pgxpool
	// With three, the jobs below would deadlock only if they happened to overlap.
	if got := f.store.(*sqlcheckpoint.Store).MaxTransactions(); got > 2 {
		f.Fatalf("the store runs %d ticks at once, want at most half of the pool", got)
	}
	listener, err := f.db.Conn(f.ctx)
	must(f.T, err)
	defer listener.Close()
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
	levels := []sql.IsolationLevel{sql.LevelReadUncommitted, sql.LevelReadCommitted,
		sql.LevelRepeatableRead, sql.LevelSerializable}
	if f.dialect == sqlcheckpoint.PostgreSQL && f.library == 0 {
		levels = append(levels, sql.LevelSnapshot)
	}
	for _, level := range levels {
		f.Run(level.String(), func(t *testing.T) {
			f := newFixture(t, f.server)
			f.configure(sqlcheckpoint.Config{Dialect: f.dialect, Table: f.table, Isolation: level})
			testRace(f)
		})
	}
}

// statements returns a function that runs the statements in a transaction.
func statements(all ...string) func(transaction) error {
	return func(tx transaction) error {
		for _, statement := range all {
			if _, err := tx.ExecContext(context.Background(), statement); err != nil {
				return err
			}
		}
		return nil
	}
}

// writeAnd runs a tick of "job" that writes, and then calls next.
func (f *fixture) writeAnd(next func(transaction) error) error {
	return f.advance("job", func(ctx context.Context) error {
		must(f.T, f.write(ctx))
		return next(jobTx(ctx))
	})
}

const ended = "must not commit or roll back"

func testEndedTransaction(f *fixture) {
	for name, tc := range map[string]struct {
		end     func(transaction) error
		commits int
	}{
		"Commit":          {transaction.Commit, 1},
		"Commit and fail": {func(tx transaction) error { _ = tx.Commit(); return tx.Commit() }, 1},
		"Rollback":        {transaction.Rollback, 0},
		"COMMIT":          {statements("COMMIT"), 1},
		"COMMIT, BEGIN":   {statements("COMMIT", "BEGIN"), 1},
		"ROLLBACK":        {statements("ROLLBACK"), 0},
		"ROLLBACK, BEGIN": {statements("ROLLBACK", "BEGIN"), 0},
	} {
		f.Run(name, func(t *testing.T) {
			f := newFixture(t, f.server)
			f.limit(1)
			if err := f.writeAnd(tc.end); f.library == withSQLX && f.dialect == sqlcheckpoint.MySQL {
				f.wantError(err, "") // the server has closed the connection
				eventually(t, f.db.Ping)
			} else {
				f.wantError(err, ended)
			}
			f.want(point(1+tc.commits), tc.commits)
			must(t, f.store.Advance(f.ctx, "job", point(1+tc.commits), point(3), f.write))
			f.want(point(3), tc.commits+1)
		})
	}
}

func testImplicitCommit(f *fixture) {
	insert := "INSERT INTO " + f.table + "_writes VALUES (1)"
	f.wantError(f.writeAnd(statements("TRUNCATE "+f.table+"_writes", insert, insert)), ended)
	f.want(point(2), 2)
}

func testSavepoints(f *fixture) {
	must(f.T, f.writeAnd(statements("SAVEPOINT a", "DELETE FROM "+f.table+"_writes",
		"ROLLBACK TO SAVEPOINT a")))
	f.want(point(2), 1)
}

func testIgnoredError(f *fixture) {
	f.wantError(f.writeAnd(func(tx transaction) error {
		_, _ = tx.ExecContext(f.ctx, "SELECT 1/0")
		return nil
	}), "returns every SQL error")
	f.want(point(1), 0)
}

func testMissingTable(f *fixture) {
	f.limit(1)
	store := f.configure(sqlcheckpoint.Config{Dialect: f.dialect})
	_, err := store.Load(f.ctx, jobs(1, point(1)))
	f.wantError(err, "quorumlock_checkpoints")
	f.wantError(err, "Store.Schema")
	f.wantError(f.advance("job", f.unwantedWork), "Store.Schema")
	must(f.T, store.CreateTable(f.ctx))
	f.exec(store.Schema())
	f.want(point(0), 0)
	f.exec("DROP TABLE quorumlock_checkpoints")
}

// startEarly gives f a store whose CreateTable has failed, as before the database answers.
func (f *fixture) startEarly(table string) schedule.CheckpointStore {
	ended, cancel := context.WithCancel(f.ctx)
	cancel()
	store := f.configure(sqlcheckpoint.Config{Dialect: f.dialect, Table: table})
	f.wantError(store.CreateTable(ended), "cannot create table")
	return store
}

// wantLateCreation checks that Load creates the table after a failed CreateTable, but only once.
func (f *fixture) wantLateCreation(table string) {
	store := f.startEarly(table)
	f.want(point(0), 0)

	f.exec("DROP TABLE " + table) // an empty table must not replace a lost one
	_, err := store.Load(f.ctx, jobs(1, point(1)))
	f.wantError(err, "cannot read table")
}

func testLateCreation(f *fixture) { f.wantLateCreation(f.schema + "." + f.table + "_late") }

func testConcurrentCreation(f *fixture) {
	const replicas = 4
	if f.pool == nil {
		f.db.SetMaxIdleConns(replicas)
	}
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

func testExistingTable(f *fixture) {
	f.limit(1)
	if f.dialect == sqlcheckpoint.MySQL { // this server has no accounts
		f.exec("SET SESSION TRANSACTION READ ONLY")
	} else {
		f.exec("CREATE ROLE " + f.table)
		f.exec("GRANT SELECT, INSERT, UPDATE ON " + f.table + ", " + f.table + "_writes TO " + f.table)
		f.exec("REVOKE CREATE ON SCHEMA public FROM PUBLIC")
		f.exec("SET ROLE " + f.table)
		must(f.T, f.advance("job", f.write))
	}
	config := sqlcheckpoint.Config{Dialect: f.dialect, Table: f.table}
	must(f.T, f.configure(config).CreateTable(f.ctx))
	config.Table += "_missing"
	f.wantError(f.configure(config).CreateTable(f.ctx), "cannot create table")
}

// With 2 rows, PostgreSQL would scan the table. With 500, its pages are full, so that each update
// also writes to the index.
func testSerializableJobs(f *fixture) {
	f.configure(sqlcheckpoint.Config{
		Dialect: f.dialect, Table: f.table, Isolation: sql.LevelSerializable})
	for round, rows := range []int{2, 500} {
		f.load(jobs(rows, point(1)))
		f.exec("VACUUM FULL ANALYZE " + f.table)
		first := f.stall(f.ctx, fmt.Sprint("job:", 2*round))
		second := f.stall(f.ctx, fmt.Sprint("job:", 2*round+1))
		must(f.T, errors.Join(second(), first()))
	}
	must(f.T, f.writeAnd(statements(`DO $$ BEGIN
		ASSERT current_setting('transaction_isolation') = 'serializable';
		ASSERT current_setting('enable_seqscan') = 'on' AND current_setting('lock_timeout') = '0';
	END $$`)))
}

func testBadBegin(f *fixture) {
	f.limit(1)
	for want, begin := range map[string]func(context.Context) (context.Context, transaction, error){
		"neither": func(ctx context.Context) (context.Context, transaction, error) {
			return ctx, nil, nil
		},
		"nil context": func(context.Context) (context.Context, transaction, error) {
			tx, err := f.db.Begin()
			return nil, tx, err
		},
		"return a *sql.Tx": func(ctx context.Context) (context.Context, transaction, error) {
			tx, err := f.db.Begin()
			return ctx, struct{ transaction }{tx}, err
		},
	} {
		f.configure(sqlcheckpoint.Config{Dialect: f.dialect, Table: f.table, Begin: begin})
		f.wantError(f.advance("job", f.unwantedWork), want)
	}
	f.want(point(1), 0)
}
