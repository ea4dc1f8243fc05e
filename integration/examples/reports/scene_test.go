package main

import (
	"bufio"
	"database/sql"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/integration/internal/postgres"
	"github.com/quorumlock/quorumlock/internal/testing/loopback"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// A scene is three replica processes of the service, with PostgreSQL and one Redis.
type scene struct {
	*testing.T
	binary   string
	redis    *redisproc.Node
	database *postgres.Server
	db       *sql.DB
	replicas [3]*replica

	mu  sync.Mutex // guards log
	log []line
}

type replica struct {
	slot int
	addr string
	cmd  *exec.Cmd
	gone chan struct{} // closed when the process has exited
}

// A line is one line of a replica's log.
type line struct {
	Time, Tick time.Time
	Msg, Job   string
	from       *replica
	text       string
}

func newScene(t *testing.T) *scene {
	s := &scene{T: t, binary: filepath.Join(t.TempDir(), "reports")}
	s.redis = redisproc.ForTest(t, 1, redisproc.WithConfig("appendonly yes"))[0]
	var err error
	s.database, err = postgres.New(t.Context())
	if errors.Is(err, postgres.ErrNotInstalled) && os.Getenv("CI") != "true" {
		t.Skip(err)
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
	build := exec.Command("go", "build", "-buildvcs=false", "-o", s.binary)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	t.Cleanup(s.saveLog)
	for slot := range s.replicas {
		s.start(slot)
	}
	return s
}

// start starts a replica, and waits until it is healthy. If the test's process dies, the replica
// ends at its next log line, with SIGPIPE.
func (s *scene) start(slot int) {
	port, err := loopback.Reserve()
	s.check(err)
	r := &replica{slot: slot, addr: port.Addr(), gone: make(chan struct{}),
		cmd: exec.CommandContext(s.Context(), s.binary)}
	r.cmd.Env = []string{"DATABASE_URL=" + s.database.URL(), "QUORUMLOCK_ADDRS=" + s.redis.Addr(),
		"LISTEN=" + r.addr, "USAGE_CRONTAB=* * * * * *",
		"GOMAXPROCS=1"} // idle threads cost processor time
	log, err := r.cmd.StderrPipe()
	s.check(err)
	s.check(r.cmd.Start())
	go s.read(r, log)
	s.Cleanup(func() { <-r.gone; _ = port.Close() })
	s.replicas[slot] = r
	s.await("a healthy replica", func() bool {
		status, _ := s.request(slot, "GET", "/healthz", "")
		return status == http.StatusOK
	})
}

func (s *scene) read(r *replica, log io.Reader) {
	defer close(r.gone)
	for lines := bufio.NewScanner(log); lines.Scan(); {
		l := line{from: r, text: lines.Text()}
		if err := json.Unmarshal(lines.Bytes(), &l); err != nil {
			s.Errorf("%s logged %q: %v", r.addr, l.text, err)
		}
		s.mu.Lock()
		s.log = append(s.log, l)
		s.mu.Unlock()
	}
	_ = r.cmd.Wait() // deploy checks the exit status
}

// lines returns the lines so far that have a message, or all lines for "".
func (s *scene) lines(msg string) []line {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.log),
		func(l line) bool { return msg != "" && l.Msg != msg })
}

func (s *scene) saveLog() {
	var log []byte
	for _, l := range s.lines("") {
		log = append(log, l.from.addr+" "+l.text+"\n"...)
	}
	s.check(os.MkdirAll("../../../out", 0o777))
	file := "out/reports-" + s.Name() + ".log"
	s.check(os.WriteFile("../../../"+file, log, 0o666))
	s.Log("the replicas' log is in", file)
}

// kill replaces a replica after SIGKILL.
func (s *scene) kill(r *replica) {
	s.check(r.cmd.Process.Kill())
	s.start(r.slot)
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
		s.check(old.cmd.Process.Signal(syscall.SIGTERM))
		if <-old.gone; !old.cmd.ProcessState.Success() {
			s.Errorf("%s after SIGTERM: got %v, want success", old.addr, old.cmd.ProcessState)
		}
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
	req, err := http.NewRequest(method, "http://"+s.replicas[slot].addr+path, strings.NewReader(form))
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
