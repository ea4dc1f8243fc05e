package checkpoints

import (
	"database/sql"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/quorumlock/quorumlock/integration/internal/postgres"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

// A server is a running database. The zero value stands for the in-memory store.
type server struct {
	dialect             sqlcheckpoint.Dialect
	driver, url, schema string
}

// open returns a new pool.
func (s server) open(t *testing.T) *sql.DB {
	db, err := sql.Open(s.driver, s.url)
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	return db
}

// missing skips a test whose database is not installed, except in CI.
func missing(t *testing.T, reason any) {
	if os.Getenv("CI") == "true" {
		t.Fatal(reason)
	}
	t.Skip(reason)
}

func startPostgreSQL(t *testing.T) server {
	s, err := postgres.New(t.Context())
	if errors.Is(err, postgres.ErrNotInstalled) {
		missing(t, err)
	}
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	return server{sqlcheckpoint.PostgreSQL, "pgx", s.URL(), "public"}
}

// startMariaDB starts a server without accounts, on a socket in a private directory.
func startMariaDB(t *testing.T) server {
	program, err := exec.LookPath("mariadbd")
	if err != nil {
		program, err = exec.LookPath("/usr/sbin/mariadbd")
	}
	if err != nil {
		missing(t, "MariaDB is not installed (Debian: apt-get install mariadb-server-core)")
	}
	dir := t.TempDir()
	must(t, os.Mkdir(filepath.Join(dir, "app"), 0o700)) // an empty database
	socket, log := filepath.Join(dir, "socket"), filepath.Join(dir, "log.txt")
	cmd := exec.CommandContext(t.Context(), program, "--no-defaults", "--datadir="+dir,
		"--tmpdir="+dir, "--socket="+socket, "--log-error="+log, "--skip-networking",
		"--skip-grant-tables", "--innodb-log-file-size=8M",
		"--user=root") // ignored unless root runs the test
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait() // the end of the test has killed it
		if text, _ := os.ReadFile(log); t.Failed() {
			t.Logf("MariaDB's log:\n%s", text)
		}
	})
	s := server{sqlcheckpoint.MySQL, "mysql", "root@unix(" + socket + ")/app", "app"}
	eventually(t, s.open(t).Ping)
	return s
}

func startSQLite(t *testing.T) server {
	if !slices.Contains(sql.Drivers(), "sqlite3") {
		missing(t, "SQLite needs -tags libsqlite3 (Debian: apt-get install libsqlite3-dev)")
	}
	url := filepath.Join(t.TempDir(), "app.db") + "?_journal_mode=WAL&_busy_timeout=5000"
	return server{sqlcheckpoint.SQLite, "sqlite3", url, "main"}
}

// patience limits each wait for something that must happen.
const patience = time.Minute

// eventually calls try until it succeeds.
func eventually(t *testing.T, try func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
