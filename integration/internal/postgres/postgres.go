// Package postgres runs a private PostgreSQL server in a temporary directory, on a free port of
// 127.0.0.1. It never uses a server that is already running.
package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/loopback"
)

// ErrNotInstalled means that PostgreSQL's server programs were not found.
var ErrNotInstalled = errors.New("PostgreSQL is not installed (Debian: apt-get install postgresql)")

// timeout limits initdb, and each start and stop of the server.
const timeout = time.Minute

// A Server is one PostgreSQL server with default settings. It is not safe for concurrent use.
type Server struct {
	bin, dir, password string
	program            []string // with its arguments
	port               *loopback.Port
	stop               func(os.Signal) // ends the process and waits for it; nil before Start
}

// findPrograms returns the directory of initdb. Debian does not put it on PATH.
func findPrograms() (string, error) {
	debian, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb") // the pattern is valid
	for _, name := range append([]string{"initdb"}, debian...) {
		if path, err := exec.LookPath(name); err == nil {
			path, err = filepath.EvalSymlinks(path)
			return filepath.Dir(path), err
		}
	}
	return "", ErrNotInstalled
}

// New creates a database and starts its server. After an error, nothing is left behind.
func New(ctx context.Context) (*Server, error) {
	return create(ctx, rand.Text(), func(s *Server) error {
		if err := s.writeFile("password", s.password); err != nil {
			return err
		}
		_, err := s.output(ctx, "initdb", "-D", "data", "-U", "bench", "--pwfile", "password",
			"--auth", "scram-sha-256", "--no-sync", "-E", "UTF8")
		return err
	})
}

// Standby starts a streaming standby of s. The query "SELECT pg_promote()" promotes it.
func (s *Server) Standby(ctx context.Context) (*Server, error) {
	return create(ctx, s.password, func(standby *Server) error {
		_, err := standby.output(ctx, "pg_basebackup", "-D", "data", "-d", s.URL(),
			"--write-recovery-conf", "--no-sync", "--checkpoint=fast")
		return err
	})
}

// create starts a server, after prepare has filled its directory.
func create(
	ctx context.Context, password string, prepare func(*Server) error,
) (_ *Server, err error) {
	s := &Server{password: password}
	if s.bin, err = findPrograms(); err != nil {
		return nil, err
	}
	if s.port, err = loopback.Reserve(); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	if s.dir, err = os.MkdirTemp("", "postgres-"); err != nil {
		return nil, err
	}
	s.program = []string{"postgres", "-D", "data", "-h", "127.0.0.1",
		"-p", fmt.Sprint(s.port.Number()), "-c", "unix_socket_directories="}
	if err := giveToServer(s.dir); err != nil {
		return nil, err
	}
	if err := prepare(s); err != nil {
		return nil, err
	}
	return s, s.Start(ctx)
}

func (s *Server) writeFile(name, text string) error {
	file := filepath.Join(s.dir, name)
	return errors.Join(os.WriteFile(file, []byte(text), 0o600), giveToServer(file))
}

// command prepares one of PostgreSQL's programs. The end of ctx interrupts it. It does not inherit
// the environment, whose PG variables could point to another server.
func (s *Server) command(ctx context.Context, name string, args ...string) *exec.Cmd {
	if !filepath.IsAbs(name) {
		name = filepath.Join(s.bin, name)
	}
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Env = s.dir, []string{"LC_ALL=C", "PGPASSWORD=" + s.password}
	cmd.SysProcAttr, cmd.WaitDelay = childAttr(), timeout
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	return cmd
}

func (s *Server) output(ctx context.Context, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	out, err := s.command(ctx, name, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", name, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}

// Addr returns the server's host and port.
func (s *Server) Addr() string { return s.port.Addr() }

// URL returns the connection string, including the password.
func (s *Server) URL() string {
	return fmt.Sprintf("postgres://bench:%s@%s/postgres?sslmode=disable", s.password, s.port.Addr())
}

// Query runs a statement, and returns one line for each row.
func (s *Server) Query(ctx context.Context, sql string) (string, error) {
	return s.output(ctx, "psql", "-XAtw", "-h", "127.0.0.1", "-p", fmt.Sprint(s.port.Number()),
		"-U", "bench", "-d", "postgres", "-c", sql)
}

// Start starts a stopped server, and waits until it answers. ctx limits only the start.
func (s *Server) Start(ctx context.Context) error {
	running, interrupt := context.WithCancel(context.Background())
	cmd := s.command(running, s.program[0], s.program[1:]...)
	signal := os.Interrupt
	cmd.Cancel = func() error { return cmd.Process.Signal(signal) }
	var log []byte
	var exitErr error
	exited := make(chan struct{})
	go func() {
		runtime.LockOSThread() // see childAttr
		defer runtime.UnlockOSThread()
		defer close(exited)
		log, exitErr = cmd.CombinedOutput()
	}()
	s.stop = func(with os.Signal) { signal = with; interrupt(); <-exited }
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		sleep.For(ctx, 50*time.Millisecond)
		_, err := s.Query(ctx, "select 1")
		select {
		case <-exited:
			return fmt.Errorf("postgres exited (%v): %s", exitErr, log)
		default:
		}
		if err == nil || ctx.Err() != nil {
			return err
		}
	}
}

// Stop is PostgreSQL's fast shutdown: it disconnects the clients and saves the data. Stop waits for
// the process to exit, and does nothing if the server is stopped.
func (s *Server) Stop() {
	if s.stop != nil {
		s.stop(os.Interrupt)
	}
}

// Crash ends all processes of the server at once, without saving. Start then recovers from the
// write-ahead log.
func (s *Server) Crash() { s.stop(syscall.SIGQUIT) }

// Close stops the server and removes its files.
func (s *Server) Close() error {
	s.Stop()
	return errors.Join(os.RemoveAll(s.dir), s.port.Close())
}
