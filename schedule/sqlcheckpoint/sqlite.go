package sqlcheckpoint

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
)

// An sqliteSession locks the whole database with its first write.
type sqliteSession struct {
	ender
	guarded bool // false with Config.Begin, because the guard must precede the transaction
}

func (s sqliteSession) move(ctx context.Context, m move) error {
	if s.guarded {
		if err := execRow(ctx, s.tx(), "INSERT INTO temp.quorumlock_open VALUES (1)"); err != nil {
			return err
		}
	}
	return execRow(ctx, s.tx(), "UPDATE "+m.table+
		" SET done_ms = ?, next_ms = ? WHERE job = ? AND done_ms = ? AND next_ms = ?",
		m.to.Done.UnixMilli(), m.to.Next.UnixMilli(),
		m.job, m.from.Done.UnixMilli(), m.from.Next.UnixMilli())
}

// guardSQLite gives each table temporary triggers, which only this connection has. They refuse
// writes unless the row exists that move inserts and a rollback removes. SQLite cannot turn
// autocommit off, and a commit hook would depend on the driver and replace the application's.
//
// Each table thus makes a tick slower. There is no guard before SQLite 3.37, with Config.Begin, or
// for a virtual table: writes after a rollback commit, and the retry repeats them. A replica that
// freezes in its transaction blocks all writes until it continues or exits.
func guardSQLite(ctx context.Context, conn *sql.Conn) (undo string, err error) {
	tables, err := sqliteTables(ctx, conn)
	if err != nil {
		return "", err
	}
	var create, drop strings.Builder
	for i, table := range tables {
		for _, write := range []string{"INSERT", "UPDATE", "DELETE"} {
			name := fmt.Sprint("quorumlock_", write, i)
			fmt.Fprintf(&create, "; CREATE TEMP TRIGGER %s BEFORE %s ON %s"+
				" WHEN NOT EXISTS (SELECT 1 FROM quorumlock_open)"+
				" BEGIN SELECT RAISE(ABORT, 'the transaction of the tick was rolled back'); END",
				name, write, table)
			fmt.Fprintf(&drop, "DROP TRIGGER IF EXISTS temp.%s; ", name)
		}
	}
	_, err = conn.ExecContext(ctx, "CREATE TEMP TABLE quorumlock_open (n)"+create.String())
	return drop.String() + "DROP TABLE temp.quorumlock_open", err
}

// sqliteTables returns the quoted names of the tables that can have triggers. Those of SQLite
// itself cannot, nor can virtual tables and the tables that hold their data. It returns
// none before SQLite 3.37, which cannot tell these kinds apart.
func sqliteTables(ctx context.Context, conn *sql.Conn) (tables []string, err error) {
	var version string
	if err := conn.QueryRowContext(ctx, "SELECT sqlite_version()").Scan(&version); err != nil {
		return nil, err
	}
	var minor int
	if _, err := fmt.Sscanf(version, "3.%d", &minor); err == nil && minor < 37 {
		return nil, nil
	}
	rows, err := conn.QueryContext(ctx, `SELECT printf('"%w"."%w"', schema, name)
		FROM pragma_table_list WHERE type = 'table' AND name NOT GLOB 'sqlite_*'`)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var table string
		if err := rows.Scan(&table); err != nil {
			return nil, err
		}
		tables = append(tables, table)
	}
	return tables, rows.Err()
}
