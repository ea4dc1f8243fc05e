//go:build unix

package proctest

import (
	"encoding/json"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// An event is one line of a replica's output.
type event struct {
	Kind    string // ready, began or ended
	Replica string
	Tick    schedule.Tick
	When    time.Time
}

// A cluster is three Redis nodes, and the events of all replicas that use them.
type cluster struct {
	*testing.T
	nodes  redisproc.Nodes
	client *redlock.Client
	ttl    time.Duration

	mu     sync.Mutex // guards events
	events []event
}

func newCluster(t *testing.T, ttl time.Duration) *cluster {
	c := &cluster{T: t, nodes: redisproc.ForTest(t, 3), ttl: ttl}
	cfg := redlock.Config{Addrs: c.nodes.Addrs(), TTL: ttl, NodeTimeout: ttl / 4}
	var err error
	if c.client, err = redlock.New(cfg); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.client.Close() })
	c.await("the nodes to vote", func() bool { return c.client.Admit(t.Context()) == nil })
	return c
}

// command runs a command in a directory.
func command(t *testing.T, dir, name string, args ...string) {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
}

// build builds the replica with this version of the library.
func build(t *testing.T) (binary string) {
	redisproc.Require(t)
	binary = filepath.Join(t.TempDir(), "replica")
	command(t, ".", "go", "build", "-buildvcs=false", "-o", binary, "./testdata/replica")
	return binary
}

// A replica is a process of the program in testdata.
type replica struct {
	name  string
	cmd   *exec.Cmd
	stdin io.Closer
	gone  chan struct{}   // closed when the process has exited and its output is read
	log   strings.Builder // its standard error; read it only after gone is closed
}

// start starts a replica and waits until it is ready. It is killed at the end of the test.
func (c *cluster) start(binary, name string, flags ...string) *replica {
	c.Helper()
	args := slices.Concat([]string{"-name", name, "-ttl", c.ttl.String()}, flags, c.nodes.Addrs())
	r := &replica{name: name, cmd: exec.Command(binary, args...), gone: make(chan struct{})}
	r.cmd.Stderr = &r.log
	out, err := r.cmd.StdoutPipe()
	if err == nil {
		r.stdin, err = r.cmd.StdinPipe()
	}
	if err == nil {
		err = r.cmd.Start()
	}
	if err != nil {
		c.Fatal(err)
	}
	go func() {
		defer close(r.gone)
		c.read(out)
		_ = r.cmd.Wait() // most replicas are killed
	}()
	c.Cleanup(func() {
		if r.kill(); c.Failed() {
			c.Logf("log of %s:\n%s", name, &r.log)
		}
	})
	c.await(name+" to be ready", func() bool { return len(c.eventsOf("ready", name)) > 0 })
	return r
}

func (c *cluster) read(out io.Reader) {
	var e event
	for events := json.NewDecoder(out); events.Decode(&e) == nil; e = (event{}) {
		c.mu.Lock()
		c.events = append(c.events, e)
		c.mu.Unlock()
	}
}

func (c *cluster) signal(r *replica, signal syscall.Signal) {
	c.Helper()
	if err := r.cmd.Process.Signal(signal); err != nil {
		c.Fatal(err)
	}
}

func (r *replica) kill() {
	_ = r.cmd.Process.Kill() // the process may have exited already
	<-r.gone
}

func (r *replica) shutDown() {
	_ = r.stdin.Close()
	<-r.gone
}

// eventsOf returns the events of one kind from the replicas whose names start with prefix, oldest
// first.
func (c *cluster) eventsOf(kind, prefix string) (events []event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.events {
		if e.Kind == kind && strings.HasPrefix(e.Replica, prefix) {
			events = append(events, e)
		}
	}
	slices.SortFunc(events, func(a, b event) int { return a.When.Compare(b.When) })
	return events
}

// byJob returns the first event of each job.
func byJob(events []event) map[string]event {
	first := make(map[string]event)
	for _, e := range slices.Backward(events) {
		first[e.Tick.Job] = e
	}
	return first
}

// await polls until done returns true.
func (c *cluster) await(what string, done func() bool) {
	c.Helper()
	const timeout = 3 * time.Minute
	for began := time.Now(); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > timeout {
			c.Fatalf("waited %v for %s; runs: %+v", timeout, what, c.eventsOf("began", ""))
		}
	}
}
