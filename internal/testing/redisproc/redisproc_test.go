//go:build unix

package redisproc_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// do sends a command that must succeed.
func do(t *testing.T, n *redisproc.Node, args ...any) any {
	t.Helper()
	reply, err := n.Do(t.Context(), args...)
	if err != nil {
		t.Fatalf("%v: %v", args, err)
	}
	return reply
}

// must fails the test on an error of a step that is not itself tested.
func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// keys returns how many keys the node has.
func keys(t *testing.T, n *redisproc.Node) int64 {
	t.Helper()
	size, ok := do(t, n, "DBSIZE").(int64)
	if !ok {
		t.Fatal("DBSIZE is not a number")
	}
	return size
}

// gone reports whether no process has this ID any more.
func gone(pid int) bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) }

// eventually polls until a condition holds.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	deadline := time.NewTimer(20 * time.Second)
	defer deadline.Stop()
	for !holds() {
		select {
		case <-tick.C:
		case <-deadline.C:
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func TestCloseLeavesNoProcessAndNoFile(t *testing.T) {
	t.Parallel()
	nodes := redisproc.ForTest(t, 2)
	pids := []int{nodes[0].PID(), nodes[1].PID()}
	must(t, nodes[1].Freeze())
	must(t, nodes.Close(), nodes.Close())
	for i, n := range nodes {
		if !gone(pids[i]) {
			t.Errorf("process %d is still running", pids[i])
		}
		if _, err := os.Stat(filepath.Dir(n.Dir())); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("files of %s: got %v, want none", n.Addr(), err)
		}
		if n.Restart(false) == nil {
			t.Error("Restart after Close: got no error")
		}
	}
}

func TestNothingIsWrittenToDiskByDefault(t *testing.T) {
	t.Parallel()
	n := redisproc.ForTest(t, 1)[0]
	do(t, n, "SET", "k", "v")
	must(t, n.Restart(false))
	if got := keys(t, n); got != 0 {
		t.Errorf("after a restart: got %d keys, want 0", got)
	}
	left, err := os.ReadDir(n.Dir())
	must(t, err)
	if len(left) > 0 {
		t.Errorf("files in the working directory: got %v, want none", left)
	}
}

func TestRestartKeepsOrDeletesSavedData(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		config string
		end    func(*redisproc.Node) error
		empty  bool
		want   int64
	}{
		"appendonly, stopped, kept": {"appendonly yes", (*redisproc.Node).Stop, false, 1},
		"appendonly, killed, kept": {"appendonly yes\nappendfsync always",
			(*redisproc.Node).Kill, false, 1},
		"appendonly, stopped, emptied": {"appendonly yes", (*redisproc.Node).Stop, true, 0},
		"save, stopped, kept":          {"save 3600 1", (*redisproc.Node).Stop, false, 1},
		"save, killed, lost":           {"save 3600 1", (*redisproc.Node).Kill, false, 0},
		"appendonly, running, kept": {"appendonly yes",
			func(*redisproc.Node) error { return nil }, false, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := redisproc.ForTest(t, 1, redisproc.WithConfig(strings.Split(tc.config, "\n")...))[0]
			addr, pid := n.Addr(), n.PID()
			do(t, n, "SET", "k", "v")
			must(t, tc.end(n), n.Restart(tc.empty))
			if got := keys(t, n); got != tc.want {
				t.Errorf("keys: got %d, want %d", got, tc.want)
			}
			if n.Addr() != addr || n.PID() == pid || !gone(pid) {
				t.Errorf("got %s with process %d, want %s with a process other than %d",
					n.Addr(), n.PID(), addr, pid)
			}
		})
	}
}

func TestStoppedNodeRefusesConnections(t *testing.T) {
	t.Parallel()
	n := redisproc.ForTest(t, 1)[0]
	for name, end := range map[string]func() error{"Stop": n.Stop, "Kill": n.Kill} {
		must(t, n.Restart(false), end(), end())
		if n.PID() != 0 {
			t.Errorf("%s: got process %d, want none", name, n.PID())
		}
		conn, err := net.Dial("tcp", n.Addr())
		if err == nil {
			conn.Close()
		}
		if !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("dial after %s: got %v, want connection refused", name, err)
		}
		if n.Freeze() == nil || n.Thaw() == nil {
			t.Errorf("after %s: Freeze or Thaw succeeded without a process", name)
		}
	}
}

func TestFrozenNodeRepliesAfterThaw(t *testing.T) {
	t.Parallel()
	n := redisproc.ForTest(t, 1)[0]
	must(t, n.Freeze())
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := n.Do(ctx, "SET", "k", "v"); err == nil {
		t.Error("a frozen node answered")
	}
	must(t, n.Thaw())
	do(t, n, "PING")
	must(t, n.Freeze(), n.Stop())
	if n.PID() != 0 {
		t.Errorf("Stop of a frozen node: got process %d, want none", n.PID())
	}
	must(t, n.Restart(true))
	do(t, n, "PING")
}

func TestStepClockAffectsOneNode(t *testing.T) {
	t.Parallel()
	nodes := redisproc.ForTest(t, 2, redisproc.WithClock())
	for _, n := range nodes {
		do(t, n, "SET", "k", "v", "PX", 30_000)
	}
	must(t, nodes[0].StepClock(20*time.Second))
	if got := pttl(t, nodes[0]); got <= 0 || got > 10_000 {
		t.Errorf("20 s later: got %d ms left, want at most 10,000", got)
	}
	if got := pttl(t, nodes[1]); got < 15_000 {
		t.Errorf("on the other node: got %d ms left, want about 30,000", got)
	}
	must(t, nodes[0].StepClock(-10*time.Second))
	if got := pttl(t, nodes[0]); got <= 10_000 || got > 20_000 {
		t.Errorf("10 s back: got %d ms left, want at most 20,000", got)
	}
	must(t, nodes[0].StepClock(25*time.Second))
	if got := pttl(t, nodes[0]); got != -2 {
		t.Errorf("35 s later: got %d, want -2 (no key)", got)
	}
	must(t, nodes[0].Restart(true))
	if got := skew(t, nodes[0]); got < 20*time.Second || got > 35*time.Second {
		t.Errorf("offset after a restart: got %v, want 35 s minus the time to ask", got)
	}
}

func pttl(t *testing.T, n *redisproc.Node) int64 {
	t.Helper()
	left, ok := do(t, n, "PTTL", "k").(int64)
	if !ok {
		t.Fatal("PTTL is not a number")
	}
	return left
}

// skew returns how far the node's clock, as a script reads it, is ahead of the test's clock.
func skew(t *testing.T, n *redisproc.Node) time.Duration {
	t.Helper()
	seconds, ok := do(t, n, "EVAL", "return tonumber(redis.call('TIME')[1])", 0).(int64)
	if !ok {
		t.Fatal("TIME is not a number")
	}
	return time.Until(time.Unix(seconds, 0))
}

func TestInvalidOptionsAreRejected(t *testing.T) {
	t.Parallel()
	nodes, err := redisproc.Start(t.Context(), 1,
		redisproc.WithConfig("requirepass x", "PORT 1", "maxmemory 2mb"),
		redisproc.WithPassword("x"), redisproc.WithACL("user default off"))
	if nodes != nil || err == nil {
		t.Fatalf("got %v, %v, want an error", nodes, err)
	}
	for _, part := range []string{"requirepass", "PORT", "mutually exclusive"} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("got %q, want it to name %q", err, part)
		}
	}
	if _, err := redisproc.Start(t.Context(), 0); err == nil {
		t.Error("0 nodes: got no error")
	}
}

func TestStartErrorIncludesServerLog(t *testing.T) {
	t.Parallel()
	redisproc.ForTest(t, 1) // skips the test if redis-server is missing
	_, err := redisproc.Start(t.Context(), 1, redisproc.WithConfig("no-such-directive yes"))
	if err == nil || !strings.Contains(err.Error(), "no-such-directive") {
		t.Errorf("got %v, want the server's error message", err)
	}
}

func TestCanceledStartLeavesNothing(t *testing.T) {
	t.Parallel()
	redisproc.ForTest(t, 1) // skips the test if redis-server is missing
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	nodes, err := redisproc.Start(ctx, 2)
	if nodes != nil || !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, %v, want context.Canceled", nodes, err)
	}
}

func TestRestartWaitsForItsPort(t *testing.T) {
	t.Parallel()
	n := redisproc.ForTest(t, 1)[0]
	must(t, n.Stop())
	other, err := net.Listen("tcp4", n.Addr())
	must(t, err)
	restarted := make(chan error, 1)
	go func() { restarted <- n.Restart(false) }()
	eventually(t, "the server finds its port taken", func() bool {
		return strings.Contains(n.Log(), "Address already in use")
	})
	must(t, other.Close(), <-restarted)
	do(t, n, "PING")
}

func TestFindPrefersRedisAndFallsBackToValkey(t *testing.T) {
	bin := t.TempDir()
	t.Setenv("PATH", bin)
	t.Setenv(redisproc.ServerVariable, "")
	for _, name := range []string{"valkey-server", "redis-server"} {
		want := filepath.Join(bin, name)
		must(t, os.WriteFile(want, nil, 0o700))
		if got, err := redisproc.Find(); got != want {
			t.Errorf("got %q, error %v, want %q", got, err, want)
		}
	}
}

func TestFindErrorExplainsFix(t *testing.T) {
	t.Setenv(redisproc.ServerVariable, "/nonexistent/redis-server")
	if _, err := redisproc.Find(); !errors.Is(err, redisproc.ErrNoServer) ||
		!strings.Contains(err.Error(), redisproc.ServerVariable) {
		t.Errorf("with the variable set: got %v, want ErrNoServer naming the variable", err)
	}
	t.Setenv(redisproc.ServerVariable, "")
	t.Setenv("PATH", t.TempDir())
	if _, err := redisproc.Find(); !errors.Is(err, redisproc.ErrNoServer) ||
		!strings.Contains(err.Error(), "apt-get install redis-server") {
		t.Errorf("not on PATH: got %v, want ErrNoServer and how to install", err)
	}
}
