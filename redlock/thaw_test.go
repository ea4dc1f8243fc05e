//go:build unix

package redlock_test

import (
	"bufio"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
)

const (
	thawTimeout = time.Second     // the NodeTimeout of the frozen process
	freezeTime  = 5 * thawTimeout // longer than the timeout of a health check
)

// Virtual time cannot stop a process, so a child process runs the scenes and stops itself.
func TestFailuresBeforeAFreezeDoNotFailCallsAfterIt(t *testing.T) {
	t.Parallel()
	if os.Getenv("QUORUMLOCK_FROZEN") != "" {
		runFrozenScenes(t)
		return
	}
	long.Processes(t)
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), "QUORUMLOCK_FROZEN=1")
	out, err := child.StdoutPipe()
	wantErr(t, err)
	wantErr(t, child.Start())
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if t.Log(lines.Text()); lines.Text() == "freezing" {
			time.Sleep(freezeTime)
			wantErr(t, child.Process.Signal(syscall.SIGCONT))
		}
	}
	wantErr(t, child.Wait())
}

// A frozenScene is a client with its own node.
type frozenScene struct {
	*redlock.Client
	node *fakenode.Node
	log  logBuffer
}

func newFrozenScene(t *testing.T) *frozenScene {
	s := &frozenScene{node: fakenode.New("node:6379")}
	s.Client = openOn(t, redlock.Config{NodeTimeout: thawTimeout, Logger: s.log.logger()},
		[]redisnode.Node{s.node.Link()}, clock.System{})
	wantErr(t, s.Admit(t.Context()))
	return s
}

func runFrozenScenes(t *testing.T) {
	request, check, outage := newFrozenScene(t), newFrozenScene(t), newFrozenScene(t)
	outage.node.Faults().Down(true)
	_, err := outage.TryLock(t.Context(), "k")
	wantErr(t, err, redlock.ErrNoQuorum)

	check.node.Pause()
	check.node.Faults().Partition(true)
	check.node.Faults().Partition(false) // the broken subscription starts a health check

	request.node.Pause()
	answered := make(chan struct{})
	go func() { _, _ = request.Inspect(t.Context(), "k"); close(answered) }()
	time.Sleep(thawTimeout / 10) // if nothing is in flight by then, the test only checks less

	outage.node.Faults().Down(false)
	thawed := make(chan os.Signal, 1)
	signal.Notify(thawed, syscall.SIGCONT)
	_, _ = os.Stdout.WriteString("freezing\n")
	wantErr(t, syscall.Kill(os.Getpid(), syscall.SIGSTOP))
	<-thawed // Kill can return before the process has stopped

	_, err = outage.TryLock(t.Context(), "k")
	wantErr(t, err)
	<-answered
	for name, s := range map[string]*frozenScene{"request": request, "health check": check} {
		s.node.Resume()
		_, err := s.TryLock(t.Context(), "k")
		if log := s.log.String(); err != nil || strings.Contains(log, "node is failing") {
			t.Errorf("%s across the freeze: got %v and the log %q, want a lock", name, err, log)
		}
	}
}
