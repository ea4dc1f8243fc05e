package redisproc

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/child"
)

// Nodes is the group of nodes that Start returns.
type Nodes []*Node

// Start starts count nodes concurrently and waits until all of them respond. ctx limits only the
// start: the nodes run until Close or, on Linux, until this program exits. If Start fails, no node
// is left running. The error wraps ErrNoServer or ErrNoCompiler, or includes the server's output.
func Start(ctx context.Context, count int, opts ...Option) (Nodes, error) {
	s, err := newSettings(opts)
	if err != nil {
		return nil, err
	}
	if count < 1 {
		return nil, fmt.Errorf("redisproc: start %d nodes: at least one is needed", count)
	}
	server, err := Find()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	nodes, err := startAll(ctx, count, server, s)
	if err != nil {
		return nil, errors.Join(err, nodes.Close())
	}
	return nodes, nil
}

// Addrs returns the nodes' addresses, in order.
func (nn Nodes) Addrs() []string {
	addrs := make([]string, len(nn))
	for i, n := range nn {
		addrs[i] = n.Addr()
	}
	return addrs
}

// Close kills all nodes, waits for them to exit and removes their files. It may be called more than
// once.
func (nn Nodes) Close() error {
	var errs []error
	for _, n := range nn {
		errs = append(errs, n.close())
	}
	return errors.Join(errs...)
}

// startAll starts the nodes. On an error, it also returns the nodes that did start.
func startAll(ctx context.Context, count int, server string, s settings) (Nodes, error) {
	all, errs := make(Nodes, count), make([]error, count)
	var wg sync.WaitGroup
	for i := range all {
		wg.Go(func() { all[i], errs[i] = startOne(ctx, server, s) })
	}
	wg.Wait()
	nodes := all[:0]
	for _, n := range all {
		if n != nil {
			nodes = append(nodes, n)
		}
	}
	return nodes, errors.Join(errs...)
}

// portAttempts is how many ports a new node tries. On some systems a port cannot be reserved, and
// another program may take it first.
const portAttempts = 5

func startOne(ctx context.Context, server string, s settings) (*Node, error) {
	for attempt := 1; ; attempt++ {
		n, err := newNode(server, s)
		if err != nil {
			return nil, err
		}
		err = n.launch(ctx)
		if err == nil {
			return n, nil
		}
		err = errors.Join(n.wrap("start", err), n.close())
		if !errors.Is(err, errPortTaken) || attempt == portAttempts {
			return nil, err
		}
	}
}

// newNode reserves a port and writes the node's files.
func newNode(server string, s settings) (*Node, error) {
	port, err := s.reserve()
	if err != nil {
		return nil, err
	}
	home, err := os.MkdirTemp("", "redisproc-")
	if err != nil {
		return nil, errors.Join(err, port.Close())
	}
	n := &Node{settings: s, server: server, home: home, port: port}
	err = os.Mkdir(n.Dir(), 0o700)
	if s.clock {
		err = errors.Join(err, n.installClock())
	}
	if s.certificate != nil {
		err = errors.Join(err, os.WriteFile(n.CertFile(), s.certificate.pem, 0o600))
	}
	if s.cluster && err == nil {
		n.bus, err = newBus(s)
	}
	if err != nil {
		return nil, errors.Join(err, n.close())
	}
	return n, nil
}

// errPortTaken means that another program listens on the node's port.
var errPortTaken = errors.New("port taken")

// launch starts the server and waits until it responds. After an error, the server is not running.
func (n *Node) launch(ctx context.Context) error {
	if err := n.writeConfig(); err != nil {
		return err
	}
	logStart := len(n.Log())
	p, err := n.spawn()
	if err != nil {
		return err
	}
	n.proc = p
	err = n.awaitReady(ctx, p)
	if err == nil {
		return nil
	}
	err = errors.Join(err, p.Kill())
	if strings.Contains(n.Log()[logStart:], "Address already in use") {
		err = fmt.Errorf("%w: %w", errPortTaken, err)
	}
	return fmt.Errorf("%w; end of its log:\n%s", err, n.logTail())
}

// spawn starts the server. Its output is appended to the log.
func (n *Node) spawn() (*child.Process, error) {
	log, err := os.OpenFile(n.homeFile("log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close() // the child has its own descriptor
	cmd := exec.Command(n.server, n.homeFile("redis.conf"))
	if n.settings.sentinel {
		cmd.Args = append(cmd.Args, "--sentinel")
	}
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = append(append(os.Environ(), "LC_ALL=C"), n.clockEnv()...)
	return child.Start(cmd)
}

// ServerVariable is the environment variable that selects the redis-server binary.
const ServerVariable = "QUORUMLOCK_REDIS_SERVER"

// ErrNoServer means that no redis-server was found. No node was started. Install redis-server, or
// skip whatever needs it.
var ErrNoServer = errors.New("redisproc: no redis-server")

// Find returns the path of the server that Start would use: the one named by
// QUORUMLOCK_REDIS_SERVER, or else redis-server on PATH, or else valkey-server. The error wraps
// ErrNoServer and explains how to fix it.
func Find() (string, error) {
	if name := os.Getenv(ServerVariable); name != "" {
		path, err := exec.LookPath(name)
		if err != nil {
			return "", fmt.Errorf("%w: %s is %q: %w", ErrNoServer, ServerVariable, name, err)
		}
		return path, nil
	}
	for _, name := range []string{"redis-server", "valkey-server"} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%w or valkey-server on PATH: install one (Debian and Ubuntu: apt-get "+
		"install redis-server; macOS: brew install redis) or set %s to its path",
		ErrNoServer, ServerVariable)
}

// These timeouts keep a test from hanging while a node starts, syncs with its primary or exits. A
// start usually takes a few tens of milliseconds.
const (
	startTimeout = 20 * time.Second
	syncTimeout  = 20 * time.Second
	stopTimeout  = 20 * time.Second // a primary waits ten seconds for lagging replicas
	pollInterval = 5 * time.Millisecond
)

// poll calls check until it returns true or an error, or until ctx ends.
func poll(ctx context.Context, check func() (bool, error)) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		if done, err := check(); done || err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// awaitReady waits until process p, and not another server on its port, answers PING. A LOADING
// error does not count.
func (n *Node) awaitReady(ctx context.Context, p *child.Process) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // stops the wait if p exits, because another server may never reply
		select {
		case <-p.Done():
			cancel()
		case <-ctx.Done():
		}
	}()
	var lastErr error
	err := poll(ctx, func() (bool, error) {
		lastErr = n.checkReady(ctx, p.PID())
		return lastErr == nil, nil
	})
	if err != nil && !p.Running() {
		return fmt.Errorf("redis-server exited: %v", p.State())
	}
	if err != nil && lastErr != nil {
		err = fmt.Errorf("%w (last error: %w)", err, lastErr)
	}
	return err
}

// checkReady returns nil if the process with this ID answers on the node's port.
func (n *Node) checkReady(ctx context.Context, pid int) error {
	info, err := n.info(ctx, "server")
	if err != nil {
		return err
	}
	if got := info["process_id"]; got != strconv.Itoa(pid) {
		return fmt.Errorf("another process (%s) answers on this port", got)
	}
	_, err = n.Do(ctx, "PING")
	return err
}

// info returns the fields of one section of INFO.
func (n *Node) info(ctx context.Context, section string) (map[string]string, error) {
	reply, err := n.Do(ctx, "INFO", section)
	if err != nil {
		return nil, err
	}
	text, ok := reply.(string)
	if !ok {
		return nil, fmt.Errorf("INFO %s is a %T", section, reply)
	}
	fields := map[string]string{}
	for line := range strings.Lines(text) {
		if name, value, found := strings.Cut(strings.TrimSpace(line), ":"); found {
			fields[name] = value
		}
	}
	return fields, nil
}
