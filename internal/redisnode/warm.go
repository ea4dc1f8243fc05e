package redisnode

import (
	"net"
	"syscall"
	"time"
)

// warmFor is how long after an answer a connection is taken to be alive. If it has ended in that
// moment, the call fails as if it had ended a moment later, with a StaleError.
const warmFor = 500 * time.Microsecond

// A warmConn spares go-redis the system call by which it looks, before each use, whether a
// connection is still alive, if the node has just answered on it.
type warmConn struct {
	socket
	of *connection
}

// A socket is a connection that go-redis can look at. One with TLS is none.
type socket interface {
	net.Conn
	syscall.Conn
}

// SyscallConn is for syscall.Conn.
func (c warmConn) SyscallConn() (syscall.RawConn, error) {
	raw, err := c.socket.SyscallConn()
	if err == nil && c.of.warm.Swap(false) {
		return unread{raw}, nil
	}
	return raw, err
}

// unread is a socket on which a look finds nothing.
type unread struct{ syscall.RawConn }

func (unread) Read(func(fd uintptr) bool) error { return nil }
