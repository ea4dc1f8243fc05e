package checkpoints

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

// The job ignores a deadlock, and writes again after another replica has committed its tick.
func testDeadlock(f *fixture) {
	accounts := f.table + "_accounts"
	f.exec("CREATE TABLE " + accounts + " (id INT PRIMARY KEY, n INT)" +
		" SELECT seq AS id, 0 AS n FROM seq_1_to_50")
	charge := func(tx transaction, id int) error {
		return statements(fmt.Sprint("UPDATE ", accounts, " SET n = n + 1 WHERE id = ", id))(tx)
	}
	other, err := f.db.Begin()
	must(f.T, err)
	for id := 2; id <= 50; id++ { // InnoDB spares the larger transaction
		must(f.T, charge(other, id))
	}
	f.wantError(f.advance("job", func(ctx context.Context) error {
		must(f.T, charge(jobTx(ctx), 1))
		done := make(chan error)
		go func() { done <- errors.Join(charge(other, 1), other.Commit()) }()
		f.wantError(charge(jobTx(ctx), 2), "Deadlock")
		must(f.T, errors.Join(<-done, f.peer().advance("job", f.write)))
		return f.write(ctx)
	}), ended)
	f.want(point(2), 1)
}

func testConflict(f *fixture) {
	f.exec(`CREATE TABLE "odd ""name;" (n NOT NULL ON CONFLICT ROLLBACK)`)
	f.exec(`CREATE VIRTUAL TABLE texts USING fts4`)
	f.wantError(f.advance("job", func(ctx context.Context) error {
		f.wantError(statements(`INSERT INTO "odd ""name;" VALUES (NULL)`)(jobTx(ctx)), "NOT NULL")
		f.wantError(f.write(ctx), "rolled back")
		return nil
	}), ended)
	f.want(point(1), 0)
	must(f.T, f.writeAnd(statements(`INSERT INTO texts VALUES ('a')`,
		`ALTER TABLE "odd ""name;" RENAME TO renamed`, `DROP TABLE renamed`)))
	f.want(point(2), 1)
}

var settingsQueries = map[sqlcheckpoint.Dialect]string{
	sqlcheckpoint.PostgreSQL: `SELECT string_agg(name || '=' || setting, ' ' ORDER BY name)
		FROM pg_settings WHERE name LIKE '%timeout' OR name LIKE '%check_interval'`,
	sqlcheckpoint.MySQL: `SELECT concat_ws(' ', @@autocommit, @@in_transaction, @@wait_timeout,
		@@completion_type, @@max_statement_time)`,
	sqlcheckpoint.SQLite: `SELECT count(*) FROM sqlite_temp_master`,
}

func testUnchangedConnection(f *fixture) {
	f.limit(1)
	settings := func() (s string) {
		// The server may just be closing the connection.
		eventually(f.T, func() error { return f.db.QueryRow(settingsQueries[f.dialect]).Scan(&s) })
		return s
	}
	want := settings()
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	for i, end := range []func(transaction) error{
		statements(), statements("an error"), transaction.Commit, transaction.Rollback,
		statements("ROLLBACK"), func(tx transaction) error { cancel(); return tx.Rollback() },
	} {
		job := fmt.Sprint(i)
		f.load(checkpoints{job: point(1)})
		_ = f.store.Advance(ctx, job, point(1), point(2), func(ctx context.Context) error {
			return errors.Join(f.write(ctx), end(jobTx(ctx)))
		})
		if got := settings(); got != want {
			f.Errorf("case %d: got the settings %s, want %s", i, got, want)
		}
	}
	f.want(point(1), 2)
}
