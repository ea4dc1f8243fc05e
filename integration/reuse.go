package integration

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// Creating and removing a container costs the engine a second of CPU time, which is more than most
// tests need. Nodes without options are therefore flushed and reused, unless a test has changed
// them for good.

// idle holds the nodes that wait for the next test. closeAll removes them too.
var idle struct {
	mu    sync.Mutex
	nodes []*Node
}

// takeIdle returns up to count idle nodes. Each has a new address, no data and no recorded faults.
func takeIdle(ctx context.Context, count int) (nodes []*Node) {
	for len(nodes) < count {
		idle.mu.Lock()
		if len(idle.nodes) == 0 {
			idle.mu.Unlock()
			return nodes
		}
		n := idle.nodes[len(idle.nodes)-1]
		idle.nodes = idle.nodes[:len(idle.nodes)-1]
		idle.mu.Unlock()
		if recycled, err := n.recycle(ctx); err == nil {
			nodes = append(nodes, recycled)
		}
	}
	return nodes
}

// release keeps a reusable node for another test, and closes any other node.
func (n *Node) release() error {
	if !n.isReusable() {
		return n.close()
	}
	idle.mu.Lock()
	defer idle.mu.Unlock()
	idle.nodes = append(idle.nodes, n)
	return nil
}

// transientFaults are the faults that have no effect once the server is running and flushed.
var transientFaults = []string{
	"kill", "stop", "start empty", "pause", "lose requests", "lose replies", "slow requests",
	"slow replies", "short replies", "FLUSHALL", "SCRIPT FLUSH", "SET", "DEL", "HSET",
	"CLIENT KILL",
}

// isReusable reports whether the node is running, has no options, and had only transient faults.
func (n *Node) isReusable() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.settings.reusable || n.closed || n.paused || n.mappedAddr == "" {
		return false
	}
	return !slices.ContainsFunc(n.faults, func(name string) bool {
		return !slices.Contains(transientFaults, name)
	})
}

// recycle returns a new Node that takes over the container of n. n must not be used afterward. If
// recycle fails, the container is removed.
func (n *Node) recycle(ctx context.Context) (*Node, error) {
	recycled := &Node{settings: n.settings, id: n.id, container: n.container}
	err := n.reset(ctx)
	if err == nil {
		recycled.Proxy, err = recycled.newProxy()
	}
	if err != nil {
		return nil, errors.Join(err, n.close())
	}
	if err := register(recycled); err != nil {
		return nil, errors.Join(err, n.close())
	}
	n.detach()
	recycled.mu.Lock()
	err = recycled.connect(ctx)
	recycled.mu.Unlock()
	if err != nil {
		return nil, errors.Join(err, recycled.close())
	}
	return recycled, nil
}

// reset removes everything that a test can have left on the server.
func (n *Node) reset(ctx context.Context) error {
	for _, command := range [][]any{
		{"CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes"}, {"CLIENT", "KILL", "TYPE", "pubsub"},
		{"FLUSHALL"}, {"SCRIPT", "FLUSH"}, {"ACL", "LOG", "RESET"}, {"CONFIG", "RESETSTAT"},
	} {
		if _, err := n.Do(ctx, command...); err != nil {
			return err
		}
	}
	return nil
}

// detach closes the Node, but leaves its container running.
func (n *Node) detach() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closed = true
	for _, fw := range n.forwarders {
		fw.close()
	}
	unregister(n)
}
