// Package loopback reserves TCP ports on 127.0.0.1 for test servers that stop and restart.
//
// Listening on port 0 and reusing the port later is not enough. Once in a few thousand runs, the
// kernel assigns the port to an outgoing connection while the server is down.
//
// On Linux, a port stays reserved from Reserve to Close: the kernel gives it neither to a listener
// that asks for any port nor to an outgoing connection. On other systems, the port is only known to
// be free when Reserve returns, so a server that finds it taken must retry.
package loopback

import (
	"fmt"
	"net"
	"strconv"
	"sync"
)

// A Port is a TCP port on 127.0.0.1 on which a test server can listen repeatedly.
type Port struct {
	number int
	once   sync.Once
	hold   interface{ Close() error } // keeps the port reserved; nil if the system cannot
	err    error                      // the result of hold.Close
}

// Reserve asks the kernel for a free port and reserves it until Close. A server must listen with
// SO_REUSEADDR to share the port with the reservation. Go's listeners and redis-server do so.
func Reserve() (*Port, error) {
	number, hold, err := reserve()
	if err != nil {
		return nil, fmt.Errorf("loopback: reserve a port: %w", err)
	}
	return &Port{number: number, hold: hold}, nil
}

// Addr returns "127.0.0.1:port", even after Close.
func (p *Port) Addr() string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(p.number)) }

// Number returns the port number, even after Close.
func (p *Port) Number() int { return p.number }

// Close releases the port. It may be called more than once. A server that still listens on the port
// is not affected.
func (p *Port) Close() error {
	p.once.Do(func() {
		if p.hold != nil {
			p.err = p.hold.Close()
		}
	})
	return p.err
}
