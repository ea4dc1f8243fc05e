package main

import (
	"database/sql"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/integration/internal/postgres"
	"github.com/quorumlock/quorumlock/internal/testing/missing"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/internal/testing/replicaproc"
)

// Two replicas start together on an empty database. After the first invoice, both are killed, and
// a third starts.
func TestInvoicesHaveNoGapOrDuplicate(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	server, err := postgres.New(t.Context())
	if errors.Is(err, postgres.ErrNotInstalled) {
		missing.Skip(t, err)
	}
	check(err)
	t.Cleanup(func() { check(server.Close()) })
	db, err := sql.Open("pgx", server.URL())
	check(err)
	defer db.Close()

	source, err := os.ReadFile("main.go")
	check(err)
	addrs := redisproc.ForTest(t, 3).Addrs()
	program := strings.NewReplacer("127.0.0.1:7001", addrs[0], "127.0.0.1:7002", addrs[1],
		"127.0.0.1:7003", addrs[2]).Replace(string(source))
	file := filepath.Join(t.TempDir(), "invoices.go")
	check(os.WriteFile(file, []byte(program), 0o600))
	binary := replicaproc.Build(t, file)

	runUntil := func(replicas, invoices int) {
		for range replicas {
			cmd := exec.Command(binary)
			cmd.Env, cmd.Stderr = []string{"DATABASE_URL=" + server.URL()}, t.Output()
			check(cmd.Start())
			defer func() {
				_ = cmd.Process.Kill()
				if _ = cmd.Wait(); cmd.ProcessState.Exited() {
					t.Error("a replica exited by itself")
				}
			}()
		}
		deadline := time.Now().Add(3 * time.Minute)
		for got := 0; got < invoices; time.Sleep(200 * time.Millisecond) {
			err := db.QueryRow("SELECT count(*) FROM invoices").Scan(&got) // may not exist yet
			if time.Now().After(deadline) {
				t.Fatalf("got %d invoices and error %v, want %d", got, err, invoices)
			}
		}
	}
	runUntil(2, 1)
	runUntil(1, 4)

	var wrong int
	check(db.QueryRow(`SELECT count(*) FROM
		(SELECT since, lag(until) OVER (ORDER BY until) AS previous FROM invoices) AS periods
		WHERE since <> previous`).Scan(&wrong))
	if wrong > 0 {
		t.Errorf("%d invoices do not start where the previous one ends", wrong)
	}
}
