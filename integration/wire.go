package integration

import (
	"context"
	"fmt"
	"strings"

	toxiproxy "github.com/Shopify/toxiproxy/v2"
	"github.com/rs/zerolog"
)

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
	var last error
	// The proxy releases its port for a moment. Retry if another connection takes the port just
	// then.
	err := poll(ctx, func() bool {
		last = f.proxy.Update(&toxiproxy.Proxy{Listen: listen, Upstream: to, Enabled: true})
		return last == nil
	})
	if err != nil {
		return fmt.Errorf("proxy: %w", last)
	}
	return nil
}

func (f *forwarder) close() { f.proxy.Stop() }

// addToxic adds a named fault, which toxiproxy calls a toxic.
func (f *forwarder) addToxic(name, kind, stream, attributes string) error {
	_, err := f.proxy.Toxics.AddToxicJson(strings.NewReader(fmt.Sprintf(
		`{"name": %q, "type": %q, "stream": %q, "attributes": {%s}}`, name, kind, stream, attributes)))
	return err
}
