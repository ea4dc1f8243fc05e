package redisproc

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/child"
	"github.com/quorumlock/quorumlock/internal/testing/loopback"
)

// A Node is one redis-server. It keeps its port and directory while the server is stopped. All
// methods may be called concurrently, and the methods that change the node are serialized.
type Node struct {
	settings settings
	server   string // path of redis-server
	home     string // holds all files of this node
	port     *loopback.Port
	bus      *bus // nil unless the node is a member of a cluster

	mu      sync.Mutex     // guards what follows; held during a whole start or stop
	proc    *child.Process // the latest; nil before the first start
	primary *Node          // the node that this node replicates; kept across a Restart
	offset  time.Duration  // of its wall clock
	frozen  bool
	closed  bool
}

// Addr returns "127.0.0.1:port". The address never changes.
func (n *Node) Addr() string { return n.port.Addr() }

// Dir returns the server's working directory, which Restart may empty.
func (n *Node) Dir() string { return filepath.Join(n.home, "data") }

// PID returns the process ID, or 0 if the node is not running.
func (n *Node) PID() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.running() {
		return 0
	}
	return n.proc.PID()
}

// Log returns everything that the server has logged, across restarts.
func (n *Node) Log() string {
	text, err := os.ReadFile(n.homeFile("log"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err.Error()
	}
	return string(text)
}

// Stop sends SIGTERM and waits for the server to exit. It thaws a frozen server first. The server
// saves its data if it is configured to. If the server does not exit in time, Stop kills it and
// returns an error. Stop does nothing if the node is not running.
func (n *Node) Stop() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.wrap("stop", n.stop())
}

// Kill sends SIGKILL, even to a frozen server, and waits for the process to exit. It does nothing
// if the node is not running.
func (n *Node) Kill() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.wrap("kill", n.kill())
}

// Restart starts the server again on the same port and waits until it responds. The server loads
// the data that it saved, unless empty is true. A running server is stopped first, as by Stop.
// Without persistence, which is off by default, a restarted server is empty either way.
func (n *Node) Restart(empty bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.wrap("restart", n.restart(empty))
}

// Freeze suspends the server with SIGSTOP and waits until the process has stopped. The kernel still
// accepts connections, but the server does not reply.
func (n *Node) Freeze() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.wrap("freeze", n.freeze())
}

// Thaw resumes a frozen server with SIGCONT. The server then executes the commands that it was sent
// meanwhile.
func (n *Node) Thaw() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.running() {
		return n.wrap("thaw", errNotRunning)
	}
	n.frozen = false
	return n.wrap("thaw", n.proc.Thaw())
}

var (
	errNotRunning = errors.New("not running")
	errClosed     = errors.New("closed")
)

func (n *Node) running() bool { return n.proc != nil && n.proc.Running() }

func (n *Node) stop() error {
	if !n.running() {
		return nil
	}
	err := n.proc.Signal(syscall.SIGTERM)
	if n.frozen {
		err = errors.Join(err, n.proc.Thaw())
		n.frozen = false
	}
	if err != nil || n.proc.WaitFor(stopTimeout) {
		return err
	}
	return errors.Join(fmt.Errorf("killed because it did not exit within %v", stopTimeout),
		n.kill())
}

func (n *Node) kill() error {
	n.frozen = false
	if !n.running() {
		return nil
	}
	return n.proc.Kill()
}

func (n *Node) freeze() error {
	if !n.running() {
		return errNotRunning
	}
	if err := n.proc.Freeze(); err != nil {
		return err
	}
	n.frozen = true
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	return poll(ctx, n.proc.Frozen)
}

func (n *Node) restart(empty bool) error {
	if n.closed {
		return errClosed
	}
	if err := n.stop(); err != nil {
		return err
	}
	if empty {
		if err := n.wipe(); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	// Some systems cannot reserve the port while the server is down, so another program's
	// connection may briefly be using it.
	return poll(ctx, func() (bool, error) {
		err := n.launch(ctx)
		if errors.Is(err, errPortTaken) && ctx.Err() == nil {
			return false, nil
		}
		return true, err
	})
}

func (n *Node) wipe() error {
	return errors.Join(os.RemoveAll(n.Dir()), os.Mkdir(n.Dir(), 0o700))
}

// close kills the server and removes its files. It may be called twice.
func (n *Node) close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closed = true
	return n.wrap("close", errors.Join(n.kill(), n.port.Close(), n.bus.close(),
		os.RemoveAll(n.home)))
}

func (n *Node) wrap(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("redisproc: %s %s: %w", what, n.Addr(), err)
}

// logTail returns the end of the log, for messages.
func (n *Node) logTail() string {
	const maxLen = 2000
	text := strings.TrimSpace(n.Log())
	if len(text) > maxLen {
		text = "..." + text[len(text)-maxLen:]
	}
	return text
}

// ReplicaOf makes the node a replica of primary and waits until it has the primary's data. With
// nil, it makes the node a primary again, with its current data. The role survives a Restart.
func (n *Node) ReplicaOf(primary *Node) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), syncTimeout)
	defer cancel()
	if primary == nil {
		_, err := n.Do(ctx, "REPLICAOF", "NO", "ONE")
		if err == nil {
			n.primary = nil
		}
		return n.wrap("promote", err)
	}
	if err := n.follow(ctx, primary); err != nil {
		return n.wrap("follow "+primary.Addr(), err)
	}
	n.primary = primary
	return nil
}

func (n *Node) follow(ctx context.Context, primary *Node) error {
	user, password := primary.settings.credentials()
	for _, command := range [][]any{
		{"CONFIG", "SET", "masteruser", user},
		{"CONFIG", "SET", "masterauth", password},
		{"REPLICAOF", "127.0.0.1", primary.port.Number()},
	} {
		if _, err := n.Do(ctx, command...); err != nil {
			return err
		}
	}
	return poll(ctx, func() (bool, error) {
		info, err := n.info(ctx, "replication")
		return info["master_link_status"] == "up", err
	})
}

// replicaLines returns the lines of redis.conf that make the node a replica again after a Restart.
func (n *Node) replicaLines() []string {
	if n.primary == nil {
		return nil
	}
	lines := []string{fmt.Sprintf("replicaof 127.0.0.1 %d", n.primary.port.Number())}
	return append(lines, n.primary.settings.replicaAuthLines()...)
}

// replicaAuthLines returns the lines of redis.conf that a replica of such a node needs to log in.
func (s *settings) replicaAuthLines() []string {
	user, password := s.credentials()
	if password == "" {
		return nil
	}
	return []string{fmt.Sprintf("masteruser %q", user), fmt.Sprintf("masterauth %q", password)}
}
