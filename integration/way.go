package integration

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// A Proxy sits in front of a node and injects network faults. Each node has one that all clients
// share. Cluster.NewProxies creates more, for a client that must be partitioned alone. A Proxy is
// safe for concurrent use.
type Way struct {
	node *Node
	wire *wire
}

// NewProxies creates another Proxy for each node, for use by one client. They are closed with the
// cluster.
func (c *Cluster) Ways() (Ways, error) {
	var ways Ways
	for _, n := range c.Nodes {
		w, err := n.newWay()
		if err != nil {
			return nil, err
		}
		ways = append(ways, w)
	}
	return ways, nil
}

// Proxies holds one client's Proxy for each node, in order.
type Ways []*Way

// Addrs returns the addresses of the proxies.
func (ways Ways) Addrs() []string {
	addrs := make([]string, len(ways))
	for i, w := range ways {
		addrs[i] = w.Addr()
	}
	return addrs
}

func (n *Node) newWay() (*Way, error) {
	wire, err := newWire(n.id)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.wires = append(n.wires, wire)
	return &Way{node: n, wire: wire}, wire.lead(n.target())
}

// Addr returns the address of the proxy, "127.0.0.1:port". It never changes.
func (w *Way) Addr() string { return w.wire.addr() }

// Cut drops all messages in both directions. Neither side gets an error, as in a network that drops
// packets. Clients can still connect to the proxy, but get no reply.
func (w *Way) Cut() error { return errors.Join(w.LoseRequests(), w.LoseReplies()) }

// LoseRequests drops what is sent to the node. Its replies still arrive.
func (w *Way) LoseRequests() error {
	return w.fault("lose requests", "timeout", "upstream", `"timeout": 0`)
}

// LoseReplies drops the node's replies. The node still executes what it is sent.
func (w *Way) LoseReplies() error {
	return w.fault("lose replies", "timeout", "downstream", `"timeout": 0`)
}

// Slow delays each direction by d, plus or minus up to jitter.
func (w *Way) Slow(d, jitter time.Duration) error {
	attributes := fmt.Sprintf(`"latency": %d, "jitter": %d`, d.Milliseconds(), jitter.Milliseconds())
	return errors.Join(w.fault("slow requests", "latency", "upstream", attributes),
		w.fault("slow replies", "latency", "downstream", attributes))
}

// TruncateReplies closes each connection after the given number of reply bytes.
func (w *Way) Shorten(bytes int) error {
	return w.fault("short replies", "limit_data", "downstream", fmt.Sprintf(`"bytes": %d`, bytes))
}

// Drop closes all connections at once. Clients can reconnect.
func (w *Way) Drop() error {
	return w.node.change("drop connections", func(context.Context) error {
		w.wire.proxy.Stop()
		return w.wire.lead(w.node.target())
	})
}

// RedirectTo closes all connections and forwards new ones to another node's server, as if the
// address had moved to another machine. The redirect lasts until the proxy's own node restarts, or
// until RedirectTo is called with that node.
func (w *Way) LeadTo(other *Node) error {
	other.mu.Lock()
	to := other.target()
	other.mu.Unlock()
	return w.node.change("lead to another server",
		func(context.Context) error { return w.wire.lead(to) })
}

// Heal ends all faults of the Proxy, and closes the connections that they affected.
func (w *Way) Heal() error {
	return w.node.change("heal", func(ctx context.Context) error {
		w.wire.proxy.Toxics.ResetToxics(ctx)
		return nil
	})
}

func (w *Way) fault(name, kind, stream, attributes string) error {
	return w.node.change(name, func(context.Context) error {
		return w.wire.add(name, kind, stream, attributes)
	})
}
