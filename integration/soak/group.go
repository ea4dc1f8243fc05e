package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"time"
)

const replicas = 3

// A replicaGroup runs the replica processes and collects their records.
type replicaGroup struct {
	args      [replicas][]string      // each replica's flags that select its nodes
	offsets   [replicas]time.Duration // how far each wall clock is ahead when there is no fault
	nodeIndex map[string]int          // by address; nil if no check needs the nodes of a record
	readers   sync.WaitGroup

	mu          sync.Mutex // guards the fields below
	processes   [replicas]*process
	starts      [replicas]int // how often each replica was started
	ready       map[string]bool
	records     []record
	setupErrors []string // problems of the test itself, which invalidate the run
}

func newReplicaGroup() *replicaGroup { return &replicaGroup{ready: map[string]bool{}} }

// A process is one running replica.
type process struct {
	name     string
	cmd      *exec.Cmd
	stdin    io.WriteCloser
	ahead    time.Duration // the clock offset that was last sent to it
	clockSet chan struct{} // signaled when it has set its clock; capacity 1
}

// startReplicas starts all replicas and waits until they are ready.
func (g *replicaGroup) startReplicas(ctx context.Context) error {
	for i := range replicas {
		if err := g.startReplica(i); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for {
		g.mu.Lock()
		all := len(g.ready) >= replicas
		g.mu.Unlock()
		if all {
			return nil
		}
		if err := sleepUntil(ctx, time.Now().Add(20*time.Millisecond)); err != nil {
			return fmt.Errorf("soak: replicas are not ready: %w", err)
		}
	}
}

// startReplica starts replica i, under a new name each time.
func (g *replicaGroup) startReplica(i int) error {
	g.mu.Lock()
	g.starts[i]++
	p := &process{name: fmt.Sprintf("web-%d.%d", i+1, g.starts[i]), ahead: g.offsets[i],
		clockSet: make(chan struct{}, 1)}
	g.mu.Unlock()
	args := []string{replicaMode, "-name", p.name, "-ahead", p.ahead.String()}
	p.cmd = exec.Command(os.Args[0], append(args, g.args[i]...)...)
	p.cmd.Stderr = os.Stderr
	p.cmd.SysProcAttr = childAttr()
	stdin, err := p.cmd.StdinPipe()
	if err != nil {
		return err
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	p.stdin = stdin
	started := make(chan error)
	g.readers.Go(func() { g.runReplica(i, p, out, started) })
	return <-started
}

// runReplica starts the process, sends the outcome on started, and collects its records until it
// exits.
func (g *replicaGroup) runReplica(i int, p *process, out io.Reader, started chan<- error) {
	// Linux sends the parent-death signal when the forking thread ends, not when the program does.
	// Keep this thread alive while the replica runs.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := p.cmd.Start(); err != nil {
		started <- fmt.Errorf("soak: replica %s: %w", p.name, err)
		return
	}
	g.mu.Lock()
	g.processes[i] = p
	g.mu.Unlock()
	started <- nil
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var r record
		if json.Unmarshal(lines.Bytes(), &r) == nil { // a kill can truncate the last line
			g.collect(p, r)
		}
	}
	_ = p.cmd.Wait() // it may have been killed
}

// collect handles one record from a process.
func (g *replicaGroup) collect(p *process, r record) {
	g.mu.Lock()
	defer g.mu.Unlock()
	r.receivedAt = time.Now()
	for _, addr := range r.Silent {
		if i, ok := g.nodeIndex[addr]; ok {
			r.silentNodes = append(r.silentNodes, i)
		} else if g.nodeIndex != nil {
			g.setupErrors = append(g.setupErrors, "a record names an unknown node: "+addr)
		}
	}
	switch r.Kind {
	case kindReady:
		g.ready[r.Replica] = true
	case kindClock:
		const slack = 2 * time.Second // for the record to arrive, on a busy machine
		if off := time.UnixMilli(r.When).Sub(r.receivedAt) - p.ahead; off.Abs() > slack {
			g.setupErrors = append(g.setupErrors,
				fmt.Sprintf("%s's clock differs by %v from the requested offset", p.name, off))
		}
		select {
		case p.clockSet <- struct{}{}:
		default:
		}
	default:
		g.records = append(g.records, r)
	}
}

// setClock shifts the wall clock of replica i relative to its base offset, and waits for the
// confirmation.
func (g *replicaGroup) setClock(i int, ahead time.Duration) error {
	g.mu.Lock()
	p := g.processes[i]
	p.ahead = g.offsets[i] + ahead
	to := p.ahead
	g.mu.Unlock()
	select {
	case <-p.clockSet: // drop an earlier confirmation
	default:
	}
	if _, err := fmt.Fprintln(p.stdin, to); err != nil {
		return err
	}
	select {
	case <-p.clockSet:
		return nil
	case <-time.After(10 * time.Second):
		return fmt.Errorf("soak: %s did not confirm its clock change", p.name)
	}
}

// stopReplicas asks all replicas to exit, and kills those that are still running after timeout.
func (g *replicaGroup) stopReplicas(timeout time.Duration) {
	g.mu.Lock()
	for _, p := range g.processes {
		if p != nil {
			p.stdin.Close()
			// Harmless if it has exited.
			time.AfterFunc(timeout, func() { _ = p.cmd.Process.Kill() })
		}
	}
	g.mu.Unlock()
	g.readers.Wait()
}
