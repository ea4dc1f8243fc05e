package goredis

import (
	"context"
	"net"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/time/rate"
)

// tcpRetryInterval is the time between two attempts to reach a host that does not answer.
const tcpRetryInterval = 200 * time.Millisecond

// withTCPRetries returns a dialer that makes further attempts while its first has no answer, and
// keeps only the one that connects first. All its dials share one rate of further attempts.
//
// A pool spaces out its dials, and the kernel repeats a lost SYN only after a second or more. A
// lock could expire meanwhile, although the partition has healed. The attempts add no TLS
// handshake, and the kernel of a stalled server answers the first.
func withTCPRetries(dial redis.DialHook) redis.DialHook {
	limit := rate.NewLimiter(rate.Every(tcpRetryInterval), 2)
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		connected, failed := make(chan net.Conn), make(chan error, 1)
		attempt := func() error {
			conn, err := dial(ctx, network, addr)
			if err != nil {
				return err
			}
			select {
			case connected <- conn:
				return nil
			case <-ctx.Done():
				conn.Close()
				return ctx.Err()
			}
		}
		go func() { failed <- attempt() }()
		for {
			select {
			case conn := <-connected:
				return conn, nil
			case err := <-failed:
				return nil, err
			case <-time.After(tcpRetryInterval):
				if limit.Allow() {
					go func() { _ = attempt() }() // only the first attempt can fail the dial
				}
			}
		}
	}
}
