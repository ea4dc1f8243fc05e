package checkpoints

import (
	"context"
	"database/sql"
	"errors"

	"github.com/quorumlock/quorumlock/internal/testing/missing"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

// testChangedRow lets the service change a row between the job's read and its write.
func testChangedRow(f *fixture) {
	counter := f.table + "_counter"
	f.exec("CREATE TABLE " + counter + " (id INT PRIMARY KEY, n INT)")
	f.exec("INSERT INTO " + counter + " VALUES (1, 0)")
	service := f.peer()
	if f.dialect == sqlcheckpoint.MySQL {
		f.limit(1)
		if _, err := f.db.Exec("SET innodb_snapshot_isolation = ON"); err != nil {
			missing.Skip(f, "snapshot isolation needs MariaDB 10.6.18 or 10.11.8: "+err.Error())
		}
	}
	f.configure(sqlcheckpoint.Config{
		Dialect: f.dialect, Table: f.table, Isolation: sql.LevelRepeatableRead})
	increment, calls := "UPDATE "+counter+" SET n = n + 1", 0
	must(f.T, f.advance("job", func(ctx context.Context) error {
		must(f.T, errors.Join(f.write(ctx), statements("SELECT n FROM "+counter)(jobTx(ctx))))
		if calls++; calls == 1 {
			service.exec(increment)
		}
		return statements(increment)(jobTx(ctx))
	}))
	if f.want(point(2), 1); calls != 2 {
		f.Errorf("got %d calls, want 2", calls)
	}
}

// testRefusedCommit lets two jobs read what the other writes. Only the second commit can fail.
func testRefusedCommit(f *fixture) {
	f.configure(sqlcheckpoint.Config{
		Dialect: f.dialect, Table: f.table, Isolation: sql.LevelSerializable})
	f.load(checkpoints{"other": point(1)})
	readAndWrite := func(ctx context.Context) error {
		return errors.Join(statements("TABLE "+f.table+"_writes")(jobTx(ctx)), f.write(ctx))
	}
	calls := 0
	must(f.T, f.advance("job", func(ctx context.Context) error {
		must(f.T, readAndWrite(ctx))
		if calls++; calls == 1 {
			must(f.T, f.advance("other", readAndWrite))
		}
		return nil
	}))
	if f.want(point(2), 2); calls != 2 {
		f.Errorf("got %d calls, want 2", calls)
	}
}
