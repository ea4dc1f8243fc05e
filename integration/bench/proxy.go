package main

import (
	"fmt"
	"strings"
	"time"

	toxiproxy "github.com/Shopify/toxiproxy/v2"
	"github.com/rs/zerolog"
)

// delayProxies put a proxy in front of each node. Unlike a delaying dialer, a proxy works for any
// client library and also delays pub/sub messages.
type delayProxies struct {
	proxies []*toxiproxy.Proxy
}

// startDelayProxies adds half of delay in each direction.
func startDelayProxies(addrs []string, delay time.Duration) (*delayProxies, error) {
	server := toxiproxy.NewServer(toxiproxy.NewMetricsContainer(nil), zerolog.Nop())
	d := &delayProxies{}
	for i, addr := range addrs {
		p := toxiproxy.NewProxy(server, fmt.Sprintf("node %d", i), "127.0.0.1:0", addr)
		if err := p.Start(); err != nil {
			d.close()
			return nil, fmt.Errorf("starting a proxy for %s: %w", addr, err)
		}
		d.proxies = append(d.proxies, p)
		for _, stream := range []string{"upstream", "downstream"} {
			text := fmt.Sprintf(
				`{"name": %q, "type": "latency", "stream": %q, "attributes": {"latency": %d}}`,
				stream, stream, (delay / 2).Milliseconds())
			if _, err := p.Toxics.AddToxicJson(strings.NewReader(text)); err != nil {
				d.close()
				return nil, fmt.Errorf("adding delay for %s: %w", addr, err)
			}
		}
	}
	return d, nil
}

// addrs returns the addresses of the proxies.
func (d *delayProxies) addrs() (all []string) {
	for _, p := range d.proxies {
		all = append(all, p.Listen)
	}
	return all
}

func (d *delayProxies) close() {
	for _, p := range d.proxies {
		p.Stop()
	}
}
