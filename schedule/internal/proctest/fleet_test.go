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

// A line is what a replica has written.
type line struct {
	Kind    string // ready, began or ended
	Replica string
	Tick    schedule.Tick
	When    time.Time
}

// A fleet is three nodes, and all that the replicas on them have written.
type fleet struct {
	*testing.T
	nodes  redisproc.Nodes
	client *redlock.Client
	ttl    time.Duration

	mu    sync.Mutex // guards lines
	lines []line
}

func newFleet(t *testing.T, ttl time.Duration) *fleet {
	f := &fleet{T: t, nodes: redisproc.ForTest(t, 3), ttl: ttl}
	var err error
	if f.client, err = redlock.New(redlock.Config{Addrs: f.nodes.Addrs(), TTL: ttl}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.client.Close() })
	f.await("the nodes to vote", func() bool { return f.client.Admit(t.Context()) == nil })
	return f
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

// A replica is a process.
type replica struct {
	name  string
	cmd   *exec.Cmd
	stdin io.Closer
	gone  chan struct{} // closed when it has ended, and all its lines are read
}

// start starts a replica and waits until it is ready. It is killed at the end of the test.
func (f *fleet) start(binary, name string, flags ...string) *replica {
	f.Helper()
	args := slices.Concat([]string{"-name", name, "-ttl", f.ttl.String()}, flags, f.nodes.Addrs())
	r := &replica{name: name, cmd: exec.Command(binary, args...), gone: make(chan struct{})}
	var log strings.Builder
	r.cmd.Stderr = &log
	out, err := r.cmd.StdoutPipe()
	if err == nil {
		r.stdin, err = r.cmd.StdinPipe()
	}
	if err == nil {
		err = r.cmd.Start()
	}
	if err != nil {
		f.Fatal(err)
	}
	go func() {
		defer close(r.gone)
		f.read(out)
		_ = r.cmd.Wait() // most are killed
	}()
	f.Cleanup(func() {
		if r.kill(); f.Failed() {
			f.Logf("log of %s:\n%s", name, &log)
		}
	})
	f.await(name+" to be ready", func() bool { return len(f.written("ready", name)) > 0 })
	return r
}

func (f *fleet) read(out io.Reader) {
	var l line
	for lines := json.NewDecoder(out); lines.Decode(&l) == nil; l = (line{}) {
		f.mu.Lock()
		f.lines = append(f.lines, l)
		f.mu.Unlock()
	}
}

func (f *fleet) signal(r *replica, signal syscall.Signal) {
	f.Helper()
	if err := r.cmd.Process.Signal(signal); err != nil {
		f.Fatal(err)
	}
}

func (r *replica) kill() {
	_ = r.cmd.Process.Kill() // it may have ended
	<-r.gone
}

func (r *replica) shutDown() {
	_ = r.stdin.Close()
	<-r.gone
}

// written returns the lines of a kind, of the replicas whose names have a prefix, in the order of time.
func (f *fleet) written(kind, prefix string) (lines []line) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, l := range f.lines {
		if l.Kind == kind && strings.HasPrefix(l.Replica, prefix) {
			lines = append(lines, l)
		}
	}
	slices.SortFunc(lines, func(a, b line) int { return a.When.Compare(b.When) })
	return lines
}

// byJob returns the first line of each job.
func byJob(lines []line) map[string]line {
	first := make(map[string]line)
	for _, l := range slices.Backward(lines) {
		first[l.Tick.Job] = l
	}
	return first
}

// await polls until something is so.
func (f *fleet) await(what string, done func() bool) {
	f.Helper()
	const patience = 3 * time.Minute
	for began := time.Now(); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > patience {
			f.Fatalf("waited %v for %s; runs: %+v", patience, what, f.written("began", ""))
		}
	}
}
