package main

import (
	"database/sql"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/integration/internal/postgres"
	"github.com/quorumlock/quorumlock/internal/testing/loopback"
	"github.com/quorumlock/quorumlock/internal/testing/missing"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/internal/testing/replicaproc"
)

// A scene is three replica processes of the service, with PostgreSQL and one Redis.
type scene struct {
	*testing.T
	binary   string
	redis    *redisproc.Node
	database *postgres.Server
	db       *sql.DB
	replicas [3]*replica
	group    *replicaproc.TestGroup[line]
}

// A replica has its HTTP address as its name.
type replica = replicaproc.Replica

// A line is one line of a replica's log.
type line struct {
	Time, Tick time.Time
	Msg, Job   string
	from       *replica
	text       string
}

func newScene(t *testing.T) *scene {
	s := &scene{T: t}
	s.redis = redisproc.ForTest(t, 1, redisproc.WithConfig("appendonly yes"))[0]
	var err error
	s.database, err = postgres.New(t.Context())
	if errors.Is(err, postgres.ErrNotInstalled) {
		missing.Skip(t, err)
	}
	s.check(err)
	t.Cleanup(func() { s.check(s.database.Close()) })
	s.db, err = sql.Open("pgx", s.database.URL())
	s.check(err)
	t.Cleanup(func() { s.check(s.db.Close()) })
	schema, err := os.ReadFile("schema.sql")
	s.check(err)
	_, err = s.db.Exec(string(schema))
	s.check(err)
	s.binary, s.group = replicaproc.Build(t, "."), replicaproc.ForTest[line](t, s.committed)
	s.group.Decode = func(from *replica, text []byte) (line, error) {
		l := line{from: from, text: string(text)}
		err := json.Unmarshal(text, &l)
		return l, err
	}
	t.Cleanup(s.saveLog)
	for slot := range s.replicas {
		s.start(slot)
	}
	return s
}

// start starts a replica, and waits until it is healthy.
func (s *scene) start(slot int) {
	port, err := loopback.Reserve()
	s.check(err)
	s.Cleanup(func() { _ = port.Close() })
	cmd := exec.Command(s.binary)
	cmd.Env = []string{"DATABASE_URL=" + s.database.URL(), "QUORUMLOCK_ADDRS=" + s.redis.Addr(),
		"LISTEN=" + port.Addr(), "USAGE_CRONTAB=* * * * * *",
		"GOMAXPROCS=1"} // idle threads cost processor time
	s.replicas[slot], err = s.group.Start(port.Addr(), cmd)
	s.check(err)
	s.await("a healthy replica", func() bool {
		status, _ := s.request(slot, "GET", "/healthz?need=access", "")
		return status == http.StatusOK
	})
}

// lines returns the lines so far that have a message.
func (s *scene) lines(msg string) []line {
	return s.group.Events(func(l line) bool { return l.Msg == msg })
}

func (s *scene) saveLog() {
	var log []byte
	for _, l := range s.group.Events(nil) {
		log = append(log, l.from.Name+" "+l.text+"\n"...)
	}
	s.check(os.MkdirAll("../../../out", 0o777))
	file := "out/reports-" + s.Name() + ".log"
	s.check(os.WriteFile("../../../"+file, log, 0o666))
	s.Log("the replicas' log is in", file)
}

// kill replaces a replica after SIGKILL.
func (s *scene) kill(r *replica) {
	s.check(r.Kill())
	s.start(slices.Index(s.replicas[:], r))
}

// killDuringRun blocks the inbox until a replica has started a run, and kills that replica.
func (s *scene) killDuringRun() {
	tx, err := s.db.Begin()
	s.check(err)
	defer tx.Rollback()
	_, err = tx.Exec("LOCK inbox")
	s.check(err)
	before := len(s.lines(sending))
	s.await("a run", func() bool { return len(s.lines(sending)) > before })
	if lines := s.lines(sending); len(lines) > before { // otherwise await has failed the test
		s.kill(lines[before].from)
	}
}

// deploy replaces the replicas one by one. Each must shut down without an error.
func (s *scene) deploy() {
	for slot, old := range s.replicas {
		s.start(slot)
		s.check(old.Signal(syscall.SIGTERM))
		s.check(old.Stop(time.Minute))
	}
}

// count returns the number of rows of a FROM clause.
func (s *scene) count(from string, args ...any) (n int) {
	s.Helper()
	s.check(s.db.QueryRow("SELECT count(*) FROM "+from, args...).Scan(&n))
	return n
}

// request returns the status and body of a replica's response, or 0 and an error's text.
func (s *scene) request(slot int, method, path, form string) (int, string) {
	req, err := http.NewRequest(method, "http://"+s.replicas[slot].Name+path, strings.NewReader(form))
	s.check(err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	response, err := (&http.Client{Timeout: time.Minute}).Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	s.check(err)
	return response.StatusCode, string(body)
}

// await polls for longer than the scheduler may take to report a tick.
func (s *scene) await(what string, done func() bool) {
	s.Helper()
	for deadline := time.Now().Add(3 * time.Minute); !done(); time.Sleep(250 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.Errorf("timed out waiting for %s", what)
			return
		}
	}
}

func (s *scene) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}
