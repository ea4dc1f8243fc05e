package worker

import (
	"context"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

func TestMain(m *testing.M) {
	RunIfChild()
	os.Exit(m.Run())
}

// closedAddr returns an address that refuses connections.
func closedAddr(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// closeWithin closes the pool. It fails the test if that is slow, which means that a worker did not
// exit by itself.
func closeWithin(t *testing.T, pool *Pool, limit time.Duration) error {
	start := time.Now()
	err := pool.Close()
	if took := time.Since(start); took > limit {
		t.Errorf("the workers exited after %v, want at most %v", took, limit)
	}
	return err
}

func library(t *testing.T, name string) *peers.Library {
	lib, err := peers.Named(name)
	if err != nil {
		t.Fatal(err)
	}
	return lib
}

func TestAWorkerErrorNamesTheLibrary(t *testing.T) {
	t.Parallel()
	lib := library(t, "redislock (one node)")
	pool, err := Start(t.Context(), lib, []string{closedAddr(t)}, 3, 2)
	if err == nil || !strings.Contains(err.Error(), lib.Name+", process 1: ") {
		t.Errorf("got %v, want an error that names %s, process 1", err, lib.Name)
	}
	if err := closeWithin(t, pool, exitTimeout/2); err != nil {
		t.Error(err)
	}
}

func TestAWorkerExitsWhenItsInputEnds(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // before any process can reply
	pool, err := Start(ctx, library(t, "redsync"), []string{closedAddr(t)}, 1, 1)
	if err == nil || !strings.Contains(err.Error(), "redsync, process 1: no reply") {
		t.Errorf("got %v, want \"no reply\"", err)
	}
	if err := closeWithin(t, pool, exitTimeout/2); err != nil {
		t.Error(err)
	}
}

func TestAKilledWorkerIsReported(t *testing.T) {
	t.Parallel()
	redisproc.Require(t)
	nodes, err := redisproc.Start(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Close()
	lib := library(t, "redislock (one node)")
	pool, err := Start(t.Context(), lib, nodes.Addrs(), 2, 2)
	if err != nil {
		t.Fatal(err, pool.Close())
	}
	if err := pool.workers[1].cmd.Process.Kill(); err != nil {
		t.Error(err)
	}
	if _, err := pool.Stop(t.Context()); err == nil || !strings.Contains(err.Error(),
		lib.Name+", process 2: ") {
		t.Errorf("got %v, want an error that names %s, process 2", err, lib.Name)
	}
	if err := closeWithin(t, pool, exitTimeout/2); err == nil ||
		!strings.Contains(err.Error(), "killed") {
		t.Errorf("got %v, want \"killed\"", err)
	}
}
