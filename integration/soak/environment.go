package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/integration"
	"github.com/quorumlock/quorumlock/redlock"
)

const (
	nodes    = 5
	quorum   = nodes/2 + 1
	replicas = 3
)

// baseOffsets is how far each replica's wall clock is ahead of the nodes' when there is no fault.
var baseOffsets = [replicas]time.Duration{0, -7 * time.Second, 90 * time.Second}

// An environment holds the nodes, the replicas and all records. Each replica reaches the nodes
// through its own proxies.
type environment struct {
	cluster   *integration.Cluster
	proxies   []integration.Proxies // by replica
	nodeIndex map[string]int        // by proxy address
	random    *rand.Rand
	readers   sync.WaitGroup

	mu          sync.Mutex // guards the fields below
	processes   [replicas]*process
	starts      [replicas]int // how often each replica was started
	ready       map[string]bool
	records     []record
	faults      []fault
	stalls      []stall
	setupErrors []string // problems of the test itself, which invalidate the run
}

// A process is one running replica.
type process struct {
	name     string
	cmd      *exec.Cmd
	stdin    io.WriteCloser
	ahead    time.Duration // the clock offset that was last sent to it
	clockSet chan struct{} // signaled when it has set its clock; capacity 1
}

func newEnvironment(ctx context.Context, seed uint64) (*environment, error) {
	c, err := integration.Start(ctx, nodes, integration.WithClock())
	if err != nil {
		return nil, err
	}
	env := &environment{cluster: c, random: rand.New(rand.NewPCG(seed, 0)),
		ready: map[string]bool{}, nodeIndex: map[string]int{}}
	if err := env.connect(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return env, nil
}

// connect creates the replicas' proxies and admits the nodes.
func (env *environment) connect(ctx context.Context) error {
	for range replicas {
		proxies, err := env.cluster.NewProxies()
		if err != nil {
			return err
		}
		for i, addr := range proxies.Addrs() {
			env.nodeIndex[addr] = i
		}
		env.proxies = append(env.proxies, proxies)
	}
	// The nodes are new, so they cannot have lost any locks.
	client, err := redlock.New(redlock.Config{Addrs: env.cluster.Addrs(), TTL: ttl})
	if err != nil {
		return err
	}
	return errors.Join(client.Admit(ctx), client.Close())
}

// startReplicas starts all replicas and waits until they are ready.
func (env *environment) startReplicas(ctx context.Context) error {
	for i := range replicas {
		if err := env.startReplica(i); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for {
		env.mu.Lock()
		all := len(env.ready) >= replicas
		env.mu.Unlock()
		if all {
			return nil
		}
		if err := sleepUntil(ctx, time.Now().Add(20*time.Millisecond)); err != nil {
			return fmt.Errorf("soak: replicas are not ready: %w", err)
		}
	}
}

// startReplica starts replica i, under a new name each time.
func (env *environment) startReplica(i int) error {
	env.mu.Lock()
	env.starts[i]++
	p := &process{name: fmt.Sprintf("web-%d.%d", i+1, env.starts[i]), ahead: baseOffsets[i],
		clockSet: make(chan struct{}, 1)}
	env.mu.Unlock()
	p.cmd = exec.Command(os.Args[0], replicaMode, "-name", p.name, "-ahead", p.ahead.String(),
		"-addrs", strings.Join(env.proxies[i].Addrs(), ","))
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
	env.readers.Go(func() { env.runReplica(i, p, out, started) })
	return <-started
}

// runReplica starts the process, sends the outcome on started, and collects its records until it
// exits.
func (env *environment) runReplica(i int, p *process, out io.Reader, started chan<- error) {
	// Linux sends the parent-death signal when the forking thread ends, not when the program does.
	// Keep this thread alive while the replica runs.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := p.cmd.Start(); err != nil {
		started <- fmt.Errorf("soak: replica %s: %w", p.name, err)
		return
	}
	env.mu.Lock()
	env.processes[i] = p
	env.mu.Unlock()
	started <- nil
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var r record
		if json.Unmarshal(lines.Bytes(), &r) == nil { // a kill can truncate the last line
			env.collect(p, r)
		}
	}
	_ = p.cmd.Wait() // it may have been killed
}

// collect handles one record from a process.
func (env *environment) collect(p *process, r record) {
	env.mu.Lock()
	defer env.mu.Unlock()
	r.receivedAt = time.Now()
	for _, addr := range r.Silent {
		if i, ok := env.nodeIndex[addr]; ok {
			r.silentNodes = append(r.silentNodes, i)
		} else {
			env.setupErrors = append(env.setupErrors, "a record names an unknown node: "+addr)
		}
	}
	switch r.Kind {
	case kindReady:
		env.ready[r.Replica] = true
	case kindClock:
		const slack = 2 * time.Second // for the record to arrive, on a busy machine
		if off := time.UnixMilli(r.When).Sub(r.receivedAt) - p.ahead; off.Abs() > slack {
			env.setupErrors = append(env.setupErrors,
				fmt.Sprintf("%s's clock differs by %v from the requested offset", p.name, off))
		}
		select {
		case p.clockSet <- struct{}{}:
		default:
		}
	default:
		env.records = append(env.records, r)
	}
}

// setClock shifts the wall clock of replica i relative to its base offset, and waits for the
// confirmation.
func (env *environment) setClock(i int, ahead time.Duration) error {
	env.mu.Lock()
	p := env.processes[i]
	p.ahead = baseOffsets[i] + ahead
	to := p.ahead
	env.mu.Unlock()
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
func (env *environment) stopReplicas(timeout time.Duration) {
	env.mu.Lock()
	for _, p := range env.processes {
		if p != nil {
			p.stdin.Close()
			// Harmless if it has exited.
			time.AfterFunc(timeout, func() { _ = p.cmd.Process.Kill() })
		}
	}
	env.mu.Unlock()
	env.readers.Wait()
}

// close stops the replicas and the nodes. It is idempotent.
func (env *environment) close() error {
	env.stopReplicas(time.Second)
	return env.cluster.Close()
}
