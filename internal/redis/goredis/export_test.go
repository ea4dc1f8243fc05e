package goredis

import (
	"context"
	"net"
	"time"
)

// DialThrough returns a node like those from Dial, whose connections come from dial.
func DialThrough(
	dial func(context.Context, string, string) (net.Conn, error), timeout time.Duration,
) (*RedisNode, error) {
	d, name, err := newNodeDialer("127.0.0.1:1", nil, timeout, DefaultConnectTimeout)
	if err != nil {
		return nil, err
	}
	d.options.Dialer = dial
	return d.node(name, d.options.Addr), nil
}

// WithTCPRetries is the part of a real dialer that DialThrough leaves out.
var WithTCPRetries = withTCPRetries
