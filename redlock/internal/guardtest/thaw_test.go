//go:build unix

package guardtest

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/redlock"
)

const (
	thawTimeout = 2 * time.Second // the NodeTimeout of the frozen process
	freezeTime  = 5 * thawTimeout // longer than the timeout of a health check
	// lateTimeout ends soon after the freeze, which has used up most of it.
	lateTimeout = freezeTime + thawTimeout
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
	fixture.WantErr(t, err)
	fixture.WantErr(t, child.Start())
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if t.Log(lines.Text()); lines.Text() == "freezing" {
			time.Sleep(freezeTime)
			fixture.WantErr(t, child.Process.Signal(syscall.SIGCONT))
		}
	}
	fixture.WantErr(t, child.Wait())
}

// A watchedLink lets a test follow the next request that a client sends.
type watchedLink struct {
	*fakenode.Link
	armed       atomic.Bool
	sent, ended chan struct{} // closed for the first request after armed was set
}

func (l *watchedLink) Exec(ctx context.Context, batch *redisnode.Batch) error {
	defer l.watch()()
	return l.Link.Exec(ctx, batch)
}

func (l *watchedLink) Describe(ctx context.Context) (redisinfo.ServerInfo, error) {
	defer l.watch()()
	return l.Link.Describe(ctx)
}

// watch notes that a request has begun, and returns a function that notes its end.
func (l *watchedLink) watch() (end func()) {
	if !l.armed.Swap(false) {
		return func() {}
	}
	close(l.sent)
	return func() { close(l.ended) }
}

// A frozenScene is a client with its own node.
type frozenScene struct {
	*redlock.Client
	node *fakenode.Node
	link watchedLink
	log  fixture.LogBuffer

	setupLog int // the length of the log before the scene began
}

func newFrozenScene(t *testing.T, timeout time.Duration) *frozenScene {
	s := &frozenScene{node: fakenode.New("node:6379")}
	s.link.Link, s.link.sent, s.link.ended = s.node.Link(), make(chan struct{}), make(chan struct{})
	cfg := redlock.Config{NodeTimeout: timeout, TTL: 4 * lateTimeout, Logger: s.log.Logger()}
	s.Client = fixture.OpenOn(t, cfg, []redisnode.Node{&s.link}, clock.System{})
	// On a busy machine, the first calls can time out.
	realclient.Admit(t, s.Client)
	realclient.Eventually(t, "take a first lock", func() error {
		lock, err := s.TryLock(t.Context(), time.Now().String())
		if err != nil {
			return err
		}
		return lock.Unlock(t.Context())
	})
	s.setupLog = len(s.log.String())
	return s
}

// holdHealthCheck pauses the node, and breaks the subscription, which starts a health check.
// It returns when the check is in flight.
func (s *frozenScene) holdHealthCheck() {
	s.node.Pause()
	s.link.armed.Store(true)
	s.node.Faults().Partition(true)
	s.node.Faults().Partition(false)
	<-s.link.sent
}

// holdRequest pauses the node, and returns when a request is in flight. The channel is closed when
// the request has timed out.
func (s *frozenScene) holdRequest(t *testing.T) <-chan struct{} {
	s.node.Pause()
	s.link.armed.Store(true)
	ended := make(chan struct{})
	go func() { _, _ = s.Inspect(t.Context(), "k"); close(ended) }()
	<-s.link.sent
	return ended
}

// wantLock resumes the node, and fails the test if the client blames the node for the freeze.
func (s *frozenScene) wantLock(t *testing.T, held string) {
	s.node.Resume()
	_, err := s.TryLock(t.Context(), "k")
	if log := s.log.String()[s.setupLog:]; err != nil || strings.Contains(log, "node is failing") {
		t.Errorf("%s across the freeze: got %v and the log %q, want a lock", held, err, log)
	}
}

func runFrozenScenes(t *testing.T) {
	request, check := newFrozenScene(t, thawTimeout), newFrozenScene(t, thawTimeout)
	lateRequest, lateCheck := newFrozenScene(t, lateTimeout), newFrozenScene(t, lateTimeout/4)
	outage := newFrozenScene(t, thawTimeout)
	outage.node.Faults().Down(true)
	_, err := outage.TryLock(t.Context(), "k")
	fixture.WantErr(t, err, redlock.ErrNoQuorum)

	check.holdHealthCheck()
	lateCheck.holdHealthCheck()
	ended, endedLate := request.holdRequest(t), lateRequest.holdRequest(t)

	outage.node.Faults().Down(false)
	thawed := make(chan os.Signal, 1)
	signal.Notify(thawed, syscall.SIGCONT)
	_, _ = os.Stdout.WriteString("freezing\n")
	fixture.WantErr(t, syscall.Kill(os.Getpid(), syscall.SIGSTOP))
	<-thawed // Kill can return before the process has stopped

	_, err = outage.TryLock(t.Context(), "k")
	fixture.WantErr(t, err)
	<-ended
	request.wantLock(t, "a request")
	check.wantLock(t, "a health check")
	<-endedLate
	lateRequest.wantLock(t, "most of a request")
	<-lateCheck.link.ended
	lateCheck.wantLock(t, "most of a health check")
}
