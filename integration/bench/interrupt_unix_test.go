//go:build unix

package main

import (
	"bufio"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// After a signal, the program must exit with status 130 and leave no files or processes behind.
func TestSignalCleansUp(t *testing.T) {
	t.Parallel()
	redisproc.Require(t)
	for _, tc := range []struct {
		suite, after string
		group        bool // send the signal to the process group, as a terminal does
		sig          syscall.Signal
	}{
		{"short", "nodes started", false, syscall.SIGTERM},
		{"delay", "pairs, round 1", true, syscall.SIGINT},
		{"handoff", "hand-offs, round 1", true, syscall.SIGINT},
		{"handoff", "nodes started", false, syscall.SIGTERM},
	} {
		// Not parallel: with too many processes at once, the first lock times out.
		t.Run(tc.suite+" "+tc.after, func(t *testing.T) {
			interrupt(t, tc.suite, tc.after, tc.group, tc.sig)
		})
	}
}

func interrupt(t *testing.T, suite, after string, group bool, sig syscall.Signal) {
	dir := t.TempDir()
	cmd := exec.Command(os.Args[0], "-suite", suite)
	cmd.Env = append(os.Environ(), commandVariable+"=1", "TMPDIR="+dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	pgid := -cmd.Process.Pid // addresses the process group
	watchdog := time.AfterFunc(time.Minute, func() { _ = syscall.Kill(pgid, syscall.SIGKILL) })
	defer watchdog.Stop()
	lines := bufio.NewReader(stderr)
	for output, line := "", ""; !strings.Contains(line, after); output += line {
		if line, err = lines.ReadString('\n'); err != nil {
			t.Fatalf("exited before printing %q: %v; output:\n%s", after, err, output)
		}
	}
	to := cmd.Process.Pid
	if group {
		to = pgid
	}
	if err := syscall.Kill(to, sig); err != nil {
		t.Fatal(err)
	}
	rest, _ := io.ReadAll(lines)
	_ = cmd.Wait()
	if got := cmd.ProcessState.ExitCode(); got != 130 {
		t.Errorf("exit status is %d (%v), want 130", got, cmd.ProcessState)
	}
	if !strings.Contains(string(rest), "bench: interrupted") {
		t.Errorf("output is %q, want \"interrupted\"", rest)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	if err := syscall.Kill(pgid, 0); !errors.Is(err, syscall.ESRCH) {
		t.Errorf("processes are left (%v)", err)
	}
}
