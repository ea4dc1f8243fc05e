package goredis

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A connection is a socket, with a go-redis client that has only this socket. go-redis handles the
// login, and checks that the socket is alive before each use.
type connection struct {
	wire    *wire
	client  *redis.Client
	pipe    redis.Pipeliner // of client, for batches
	pingErr error           // the error reply to the client's first PING, until a pipeline succeeds
	rtt     time.Duration   // the round trip of that PING
	madeAt  time.Time
	setup   time.Duration // how long connecting took

	generation   int // of the pool, when the connection was added
	idleSince    time.Time
	used         bool // a call has taken it
	predatesCall bool // it was made before the call that has taken it
	answered     bool // the node has replied since the connection was taken
	abandoned    bool // a call has left without its replies, so client is of no more use
}

// errIdleClosed reports that a connection was closed while it was idle. Nothing was sent.
var errIdleClosed = fault.HangsUp.New("connection closed")

// openConnection blocks until the node has answered on a new connection. The connection sets heard
// whenever it receives data.
func openConnection(
	ctx context.Context, options redis.Options, heard *lastHeard,
) (*connection, error) {
	began := time.Now()
	netConn, err := options.Dialer(ctx, options.Network, options.Addr)
	if failed, ok := netConn.(failedConn); ok {
		err = failed.err
	}
	if err != nil {
		return nil, err
	}
	c := &connection{wire: &wire{Conn: netConn, heard: heard}}
	if err := c.startClient(ctx, options); err != nil {
		c.close()
		return nil, err
	}
	c.setup = time.Since(began)
	return c, nil
}

// startClient gives the socket to a new go-redis client, and blocks until the node has answered it.
func (c *connection) startClient(ctx context.Context, options redis.Options) error {
	var dialed atomic.Bool
	var greetedAt time.Time
	options.Dialer = func(context.Context, string, string) (net.Conn, error) {
		if dialed.Swap(true) {
			return failedConn{fmt.Errorf("%w", errIdleClosed)}, nil // go-redis unwraps one layer
		}
		return c.wire.withLivenessCheck(), nil
	}
	options.OnConnect = func(context.Context, *redis.Conn) error {
		greetedAt = time.Now()
		return nil
	}
	c.client = redis.NewClient(&options)
	c.pipe = c.client.Pipeline()
	err := HidePassword(c.client.Ping(ctx).Err(), c.client)
	if err != nil && (greetedAt.IsZero() || !redisnode.IsErrorReply(err)) {
		return err
	}
	c.pingErr = err // an ACL may forbid PING
	c.rtt = time.Since(greetedAt)
	c.madeAt = cmp.Or(c.madeAt, greetedAt)
	return nil
}

// restartClient replaces the client of an abandoned connection, which must have caught up. The
// socket is still logged in, and a second login would fail if the password has changed.
func (c *connection) restartClient(ctx context.Context, options redis.Options) error {
	c.client.Close()
	c.abandoned = false
	options.Username = ""
	options.Password = ""
	options.DB = 0
	return c.startClient(ctx, options)
}

// exec sends a pipeline of the connection's client, and hides the password in its commands' errors.
func (c *connection) exec(ctx context.Context, pipe redis.Pipeliner) ([]redis.Cmder, error) {
	commands, err := pipe.Exec(ctx)
	if err == nil {
		c.pingErr = nil // the server may have dropped its password
		return commands, nil
	}
	for _, command := range commands {
		// A hook may still read the command, so most are left alone.
		if whole := command.Err(); whole != nil {
			if hidden := HidePassword(whole, c.client); hidden.Error() != whole.Error() {
				command.SetErr(hidden)
			}
		}
	}
	return commands, HidePassword(err, c.client)
}

// isLoggedIn reports false if the server wants a password, and the address has none.
func (c *connection) isLoggedIn() bool { return !redisnode.HasCode(c.pingErr, "NOAUTH") }

func (c *connection) close() {
	c.wire.Conn.Close()
	c.client.Close()
}

// A wire is a socket that go-redis can use but not close. go-redis closes a connection whenever a
// call stops waiting for its reply, although the connection may work.
type wire struct {
	net.Conn
	interrupted atomic.Bool // reads fail until catchUp
	torn        atomic.Bool // a write has failed, so the node may have half a command
	warm        atomic.Bool // the node has just replied, so the next use skips the liveness check

	heard *lastHeard // shared with the pool; see dialState
}

// minWriteTime is the time that a write gets even if its call has ended, because a write that fails
// ruins the connection. A write waits only while the socket's buffer is full.
const minWriteTime = 100 * time.Millisecond

// Close does nothing; see connection.close.
func (w *wire) Close() error { return nil }

// Read fails after Interrupt, even if go-redis has set a new deadline since.
func (w *wire) Read(p []byte) (int, error) {
	if w.interrupted.Load() {
		return 0, os.ErrDeadlineExceeded
	}
	n, err := w.Conn.Read(p)
	if n > 0 {
		w.heard.set()
	}
	return n, err
}

// Write fails for good once it has failed, or p could become a part of the previous command.
func (w *wire) Write(p []byte) (int, error) {
	if w.torn.Load() {
		return 0, net.ErrClosed
	}
	n, err := w.Conn.Write(p)
	if err != nil {
		w.torn.Store(true)
	}
	return n, err
}

// SetWriteDeadline allows at least minWriteTime.
func (w *wire) SetWriteDeadline(t time.Time) error {
	if !t.IsZero() && time.Until(t) < minWriteTime {
		t = time.Now().Add(minWriteTime)
	}
	return w.Conn.SetWriteDeadline(t)
}

// Interrupt implements redisnode.Wire.
func (w *wire) Interrupt() {
	w.interrupted.Store(true)
	_ = w.SetReadDeadline(time.Now()) // these fail only on a closed socket
	_ = w.SetWriteDeadline(time.Now())
}

// catchUp blocks until the node has answered everything that was sent, and discards those replies.
// Redis answers in order, so they end with the echo of a random word. No call may be in progress.
func (w *wire) catchUp(deadline time.Time) error {
	w.interrupted.Store(false)
	for {
		err := w.ping(deadline)
		if !errors.Is(err, os.ErrDeadlineExceeded) || !time.Now().Before(deadline) {
			return err
		}
	}
}

// ping sends a new word, and reads up to its echo. After what may be an error reply, it waits only
// for ProbeInterval: a server that is busy or loading refuses the ping, and must be asked again.
func (w *wire) ping(deadline time.Time) error {
	if err := w.SetDeadline(deadline); err != nil {
		return err
	}
	word := rand.Text()
	echo := fmt.Appendf(nil, "$%d\r\n%s\r\n", len(word), word)
	if _, err := fmt.Fprintf(w, "*2\r\n$4\r\nping\r\n%s", echo); err != nil {
		return err
	}
	var tail []byte
	for chunk := make([]byte, 4<<10); !bytes.HasSuffix(tail, echo); {
		n, err := w.Read(chunk)
		if err != nil {
			return err
		}
		if bytes.ContainsRune(chunk[:n], '-') && time.Until(deadline) > redisnode.ProbeInterval {
			// This fails only on a closed socket.
			_ = w.SetReadDeadline(time.Now().Add(redisnode.ProbeInterval))
		}
		tail = append(tail[max(0, len(tail)-len(echo)):], chunk[:n]...)
	}
	return nil
}

// warmPeriod is how long after a reply a connection is assumed to be alive. If it closed within
// that period, the call fails with a StaleError, just as if it had closed during the call.
const warmPeriod = 500 * time.Microsecond

// A checkableWire is a wire that go-redis can check for liveness, which it cannot do with TLS.
type checkableWire struct {
	*wire
	checked, skipped syscall.RawConn // made once, because each costs an allocation
}

// withLivenessCheck returns a checkableWire if the socket allows that, and otherwise w.
func (w *wire) withLivenessCheck() net.Conn {
	socket, ok := w.Conn.(syscall.Conn)
	if !ok {
		return w
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return w
	}
	return &checkableWire{wire: w, checked: raw, skipped: skippedCheck{raw}}
}

// SyscallConn implements syscall.Conn. It saves the system call of the check if the wire is warm.
func (w *checkableWire) SyscallConn() (syscall.RawConn, error) {
	if w.warm.Swap(false) {
		return w.skipped, nil
	}
	return w.checked, nil
}

// skippedCheck is a raw connection on which the liveness check always passes.
type skippedCheck struct{ syscall.RawConn }

func (skippedCheck) Read(func(fd uintptr) bool) error { return nil }
