// Package delay simulates a slow network for benchmarks, with a dialer whose connections delay
// every message.
package delay

import (
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// A Network delays each message by a random time between minDelay and maxDelay, in both directions.
type Network struct {
	minDelay, maxDelay time.Duration

	mu     sync.Mutex // guards random
	random *rand.Rand
}

// New returns a Network whose random delays are determined by seed.
func New(minDelay, maxDelay time.Duration, seed uint64) *Network {
	return &Network{minDelay: minDelay, maxDelay: maxDelay, random: rand.New(rand.NewPCG(seed, 0))}
}

// Dial can be used as redis.Options.Dialer.
func (n *Network) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	var plain net.Dialer
	conn, err := plain.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return &slowConn{Conn: conn, network: n}, nil
}

// wait sleeps for the delay of one message.
func (n *Network) wait() error {
	n.mu.Lock()
	d := n.minDelay + time.Duration(n.random.Int64N(int64(n.maxDelay-n.minDelay)+1))
	n.mu.Unlock()
	if d <= 0 {
		return nil
	}
	return sleep(d)
}

// A slowConn delays what go-redis sends and receives. Blocking the caller is enough, because a
// connection has only one pipeline in flight. Consecutive writes count as one message and are
// delayed once, and so are consecutive reads. As a result, only requests and their replies are
// delayed, and pub/sub messages are not.
type slowConn struct {
	net.Conn
	network *Network
	writing atomic.Bool // the last operation was a write
}

func (c *slowConn) Write(b []byte) (int, error) {
	if !c.writing.Swap(true) {
		if err := c.network.wait(); err != nil {
			return 0, err
		}
	}
	return c.Conn.Write(b)
}

func (c *slowConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && c.writing.Swap(false) {
		if err := c.network.wait(); err != nil {
			return 0, err
		}
	}
	return n, err
}
