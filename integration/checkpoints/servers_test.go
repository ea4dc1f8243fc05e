package checkpoints

import (
	"context"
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
	_ "github.com/lib/pq"

	"github.com/quorumlock/quorumlock/integration/internal/postgres"
	"github.com/quorumlock/quorumlock/internal/testing/hermetic"
	"github.com/quorumlock/quorumlock/internal/testing/missing"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

// A server is a running database. The zero value stands for the in-memory store.
type server struct {
	dialect             sqlcheckpoint.Dialect
	driver, url, schema string
	network, addr       string // as in url
	library             library
}

// open returns a new pool.
func (s server) open(t testing.TB) *sql.DB {
	db, err := sql.Open(s.driver, s.url)
	must(t, err)
	t.Cleanup(func() { _ = db.Close() }) // fails if the server has closed a connection
	return db
}

// startProcess starts PostgreSQL, a standby or PgBouncer for the duration of a test.
func startProcess(
	t testing.TB, start func(context.Context) (*postgres.Server, error),
) *postgres.Server {
	s, err := start(t.Context())
	if errors.Is(err, postgres.ErrNotInstalled) || errors.Is(err, postgres.ErrNoBouncer) {
		missing.Skip(t, err)
	}
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	return s
}

func postgresServer(s *postgres.Server) server {
	return server{dialect: sqlcheckpoint.PostgreSQL, driver: "pgx", schema: "public",
		url: s.URL(), network: "tcp", addr: s.Addr()}
}

func startPostgreSQL(t *testing.T) server { return postgresServer(startProcess(t, postgres.New)) }

func startPgBouncer(t *testing.T) server {
	return postgresServer(startProcess(t, startProcess(t, postgres.New).Bouncer))
}

// startMariaDB starts a server without accounts, on a socket in a private directory.
func startMariaDB(t *testing.T) server {
	program, err := exec.LookPath("mariadbd")
	if err != nil {
		program, err = exec.LookPath("/usr/sbin/mariadbd")
	}
	if err != nil {
		missing.Skip(t, "MariaDB is not installed (Debian: apt-get install mariadb-server-core)")
	}
	dir := t.TempDir()
	must(t, os.Mkdir(filepath.Join(dir, "app"), 0o700)) // an empty database
	socket, log := hermetic.SocketPath(t), filepath.Join(dir, "log.txt")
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
	s := server{dialect: sqlcheckpoint.MySQL, driver: "mysql", schema: "app",
		url: "root@unix(" + socket + ")/app", network: "unix", addr: socket}
	eventually(t, s.open(t).Ping)
	return s
}

func startSQLite(t *testing.T) server {
	if !slices.Contains(sql.Drivers(), "sqlite3") {
		missing.Skip(t, "SQLite needs -tags libsqlite3 (Debian: apt-get install libsqlite3-dev)")
	}
	url := filepath.Join(t.TempDir(), "app.db") + "?_journal_mode=WAL&_busy_timeout=5000"
	return server{dialect: sqlcheckpoint.SQLite, driver: "sqlite3", url: url, schema: "main"}
}

// patience limits each wait for something that must happen.
const patience = time.Minute

// eventually calls try until it succeeds.
func eventually(t testing.TB, try func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

var must = realclient.Must
