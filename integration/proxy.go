package integration

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	toxiproxy "github.com/Shopify/toxiproxy/v2"
	"github.com/rs/zerolog"
)

// A Proxy sits in front of a node and injects network faults. Each node has one that all clients
// share. Cluster.NewProxies creates more, for a client that must be partitioned alone. A Proxy is
// safe for concurrent use.
type Proxy struct {
	node      *Node
	forwarder *forwarder
}

// NewProxies creates another Proxy for each node, for use by one client. They are closed with the
// cluster.
func (c *Cluster) NewProxies() (Proxies, error) {
	var proxies Proxies
	for _, n := range c.Nodes {
		p, err := n.newProxy()
		if err != nil {
			return nil, err
		}
		proxies = append(proxies, p)
	}
	return proxies, nil
}

// Proxies holds one client's Proxy for each node, in order.
type Proxies []*Proxy

// Addrs returns the addresses of the proxies.
func (proxies Proxies) Addrs() []string {
	addrs := make([]string, len(proxies))
	for i, p := range proxies {
		addrs[i] = p.Addr()
	}
	return addrs
}

func (n *Node) newProxy() (*Proxy, error) {
	fw, err := newForwarder(n.id)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.forwarders = append(n.forwarders, fw)
	return &Proxy{node: n, forwarder: fw}, fw.forwardTo(n.target())
}

// Addr returns the address of the proxy, "127.0.0.1:port". It never changes.
func (p *Proxy) Addr() string { return p.forwarder.addr() }

// Cut drops all messages in both directions. Neither side gets an error, as in a network that drops
// packets. Clients can still connect to the proxy, but get no reply.
func (p *Proxy) Cut() error { return errors.Join(p.LoseRequests(), p.LoseReplies()) }

// LoseRequests drops what is sent to the node. Its replies still arrive.
func (p *Proxy) LoseRequests() error {
	return p.fault("lose requests", "timeout", "upstream", `"timeout": 0`)
}

// LoseReplies drops the node's replies. The node still executes what it is sent.
func (p *Proxy) LoseReplies() error {
	return p.fault("lose replies", "timeout", "downstream", `"timeout": 0`)
}

// Slow delays each direction by d, plus or minus up to jitter.
func (p *Proxy) Slow(d, jitter time.Duration) error {
	attributes := fmt.Sprintf(`"latency": %d, "jitter": %d`, d.Milliseconds(),
		jitter.Milliseconds())
	return errors.Join(p.fault("slow requests", "latency", "upstream", attributes),
		p.fault("slow replies", "latency", "downstream", attributes))
}

// TruncateReplies closes each connection after the given number of reply bytes.
func (p *Proxy) TruncateReplies(bytes int) error {
	return p.fault("short replies", "limit_data", "downstream", fmt.Sprintf(`"bytes": %d`, bytes))
}

// Drop closes all connections at once. Clients can reconnect.
func (p *Proxy) Drop() error {
	return p.node.runOperation("drop connections", func(context.Context) error {
		p.forwarder.proxy.Stop()
		return p.forwarder.forwardTo(p.node.target())
	})
}

// RedirectTo closes all connections and forwards new ones to another node's server, as if the
// address had moved to another machine. The redirect lasts until the proxy's own node restarts, or
// until RedirectTo is called with that node.
func (p *Proxy) RedirectTo(other *Node) error {
	other.mu.Lock()
	to := other.target()
	other.mu.Unlock()
	return p.node.runOperation("redirect",
		func(context.Context) error { return p.forwarder.forwardTo(to) })
}

// Heal ends all faults of the Proxy, and closes the connections that they affected.
func (p *Proxy) Heal() error {
	return p.node.runOperation("heal", func(ctx context.Context) error {
		p.forwarder.proxy.Toxics.ResetToxics(ctx)
		return nil
	})
}

// fault adds a fault of a toxiproxy kind to one direction of the stream. attributes are JSON
// fields.
func (p *Proxy) fault(name, kind, stream, attributes string) error {
	return p.node.runOperation(name, func(context.Context) error {
		return p.forwarder.addToxic(name, kind, stream, attributes)
	})
}

// A forwarder is the toxiproxy instance behind a Proxy. Its address stays the same when the node's
// mapped port changes. In toxiproxy's terms, upstream is what clients send.
type forwarder struct {
	proxy *toxiproxy.Proxy
}

// closedAddr refuses connections, because nothing can listen on port 0.
const closedAddr = "127.0.0.1:0"

func newForwarder(name string) (*forwarder, error) {
	server := toxiproxy.NewServer(toxiproxy.NewMetricsContainer(nil), zerolog.Nop())
	p := toxiproxy.NewProxy(server, name, "127.0.0.1:0", closedAddr)
	if err := p.Start(); err != nil {
		return nil, fmt.Errorf("integration: proxy: %w", err)
	}
	return &forwarder{proxy: p}, nil
}

func (f *forwarder) addr() string {
	f.proxy.Lock()
	defer f.proxy.Unlock()
	return f.proxy.Listen
}

// forwardTo points the proxy at another address. Open connections are closed, as when a server
// exits.
func (f *forwarder) forwardTo(to string) error {
	ctx, cancel := context.WithTimeout(context.Background(), faultTimeout)
	defer cancel()
	listen := f.addr()
	var lastErr error
	// The proxy releases its port for a moment. Retry if another connection takes the port just
	// then.
	err := poll(ctx, func() bool {
		lastErr = f.proxy.Update(&toxiproxy.Proxy{Listen: listen, Upstream: to, Enabled: true})
		return lastErr == nil
	})
	if err != nil {
		return fmt.Errorf("proxy: %w", lastErr)
	}
	return nil
}

func (f *forwarder) close() { f.proxy.Stop() }

// addToxic adds a named fault, which toxiproxy calls a toxic.
func (f *forwarder) addToxic(name, kind, stream, attributes string) error {
	_, err := f.proxy.Toxics.AddToxicJson(strings.NewReader(fmt.Sprintf(
		`{"name": %q, "type": %q, "stream": %q, "attributes": {%s}}`, name, kind, stream,
		attributes)))
	return err
}
