package redisnode

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"
)

// What a node may make us keep. go-redis allocates a reply at the length that it is announced
// with, so a hostile node that announces 9e18 bytes, or a name that holds a value of 500 MB, would
// end the process. Our own connections look at the lengths before go-redis sees them. The scripts
// of locks answer some 100 bytes, INFO some 10 KB, and reads of jobs up to script.MaxReadReply.
const (
	// MaxPipelineReply bounds the replies to one pipeline together. The engine sizes its batches of
	// reads by it. Each reply adds replyShare to what is left, so a subscription never runs out.
	MaxPipelineReply = 8 << 20
	replyShare       = 4 << 10

	mostReply = 1 << 20 // of one string

	mostElements = 1024 // of one array or map; Redis answers us with 30 at the most
	mostDepth    = 8    // of arrays in arrays: go-redis reads them by recursion
	mostHeader   = 32   // of a line that announces a length

	mostLine = 64 << 10 // an error's text, at the longest
)

// A replyError is what such a connection fails with. It wraps nothing: go-redis hands the innermost
// error of a new connection on, and that would say only half of it.
type replyError struct{ kind, detail string }

const (
	tooLarge = "reply too large"
	notRESP  = "not the Redis protocol"
)

func (e *replyError) Error() string { return "answered nonsense: " + e.kind + ": " + e.detail }

func replyTooLarge(format string, args ...any) error {
	return &replyError{tooLarge, fmt.Sprintf(format, args...)}
}

// replyNotRESP shows the beginning only: a hostile node may send anything of any length.
func replyNotRESP(text []byte) error {
	return &replyError{notRESP, fmt.Sprintf("%q", text[:min(len(text), mostHeader)])}
}

// bounded makes connections whose replies have limits, and that are closed when over ends, also while
// go-redis waits for the first answer.
func bounded(
	over context.Context, dial func(ctx context.Context, network, addr string) (net.Conn, error),
) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return unmadeConn{fmt.Errorf("%w", err)}, nil // go-redis takes one layer off
		}
		b := &boundedConn{Conn: conn, reply: replyBounds{left: MaxPipelineReply},
			stay: context.AfterFunc(over, func() { conn.Close() })}
		if raw, ok := conn.(syscall.Conn); ok {
			return &boundedRawConn{boundedConn: b, raw: raw}, nil
		}
		return b, nil
	}
}

// An unmadeConn stands for a connection that could not be made. Its first use says why. If a dial itself
// fails, go-redis writes a line to standard error, whatever Config.Logger is: twice a second, as long as
// the node is down.
type unmadeConn struct{ why error }

func (c unmadeConn) Read([]byte) (int, error)       { return 0, c.why }
func (c unmadeConn) Write([]byte) (int, error)      { return 0, c.why }
func (unmadeConn) Close() error                     { return nil }
func (unmadeConn) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (unmadeConn) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (unmadeConn) SetDeadline(time.Time) error      { return nil }
func (unmadeConn) SetReadDeadline(time.Time) error  { return nil }
func (unmadeConn) SetWriteDeadline(time.Time) error { return nil }

// SyscallConn fails, and so go-redis takes no such connection out of its pool. It puts one there if the
// caller gave up before the dial failed. The next caller needs a new dial: the node may be back.
func (c unmadeConn) SyscallConn() (syscall.RawConn, error) { return nil, c.why }

// A boundedConn fails for good as soon as a reply is too large or malformed, before go-redis sees
// it. One goroutine reads it at a time.
type boundedConn struct {
	net.Conn
	stay  func() bool // ends the wait for over
	asked atomic.Bool // something was sent since the last Read

	// Of the reader.
	reply replyBounds
	heard bool // something has come
	err   error
}

// Close closes the connection.
func (c *boundedConn) Close() error {
	c.stay()
	return c.Conn.Close()
}

// Write sends p. What is read after it belongs to a new answer, with a new limit.
func (c *boundedConn) Write(p []byte) (int, error) {
	c.asked.Store(true)
	return c.Conn.Write(p)
}

// Read returns none of the bytes that it has just read if any of them exceeds a limit.
func (c *boundedConn) Read(p []byte) (int, error) {
	if c.err != nil {
		return 0, c.err
	}
	n, err := c.Conn.Read(p)
	if c.asked.Load() && c.asked.Swap(false) {
		c.reply.left = MaxPipelineReply
	}
	if n > 0 && !c.heard && p[0] == tlsAlert {
		c.err = &schemeError{"answered with TLS", adviceTLS}
		return 0, c.err
	}
	if c.err = c.reply.take(p[:n]); c.err != nil {
		return 0, c.err
	}
	if c.heard = c.heard || n > 0; err != nil && !c.heard {
		err = firstError(c.Conn, err)
	}
	return n, err
}

// A boundedRawConn lets go-redis see whether a connection in its pool is still alive.
type boundedRawConn struct {
	*boundedConn
	raw syscall.Conn
}

// SyscallConn is for syscall.Conn.
func (c *boundedRawConn) SyscallConn() (syscall.RawConn, error) { return c.raw.SyscallConn() }

// replyBounds checks the replies in a stream of bytes against the limits. It reads only their
// lengths.
type replyBounds struct {
	left int // bytes that may still come

	body   int // bytes of a string that are still to come, its line end included
	header [mostHeader]byte
	length int   // of the line that header is the beginning of
	open   []int // elements still to come, of each array that is not complete
}

// take checks p, the next bytes of the stream.
func (b *replyBounds) take(p []byte) error {
	for len(p) > 0 {
		n, err := 0, error(nil)
		if b.body > 0 {
			n = min(b.body, len(p))
			b.body -= n
			if b.body == 0 {
				b.element()
			}
		} else if n, err = b.line(p); err != nil {
			return err
		}
		if b.left -= n; b.left < 0 {
			return replyTooLarge("more than %d bytes", MaxPipelineReply)
		}
		p = p[n:]
	}
	return nil
}

// line checks the line that p begins or continues, and returns how much of p belongs to it.
func (b *replyBounds) line(p []byte) (int, error) {
	if b.length == 0 && bytes.IndexByte([]byte("+-:$*_,#!=(%~>"), p[0]) < 0 {
		// Attributes (|) are real RESP3 and nothing that we ask for; go-redis skips them by
		// recursion, without end if they have none.
		return 0, replyNotRESP(p)
	}
	if b.length == 0 && len(b.open) == 0 {
		b.left = min(b.left+replyShare, MaxPipelineReply)
	}
	n := bytes.IndexByte(p, '\n') + 1
	ends := n > 0
	if !ends {
		n = len(p)
	}
	if b.length < mostHeader {
		copy(b.header[b.length:], p[:n])
	}
	if b.length += n; b.length > mostLine {
		return 0, replyTooLarge("a line of more than %d bytes", mostLine)
	}
	if !ends {
		return n, nil
	}
	length := b.length
	b.length = 0
	return n, b.announce(length)
}

// announce reads from a header of that length how much follows it.
func (b *replyBounds) announce(length int) error {
	kind := b.header[0]
	if bytes.IndexByte([]byte("$!=*~>%"), kind) < 0 {
		b.element()
		return nil
	}
	header := b.header[:min(length, mostHeader)]
	n, err := strconv.Atoi(string(bytes.TrimSuffix(header[1:], []byte("\r\n"))))
	switch {
	case errors.Is(err, strconv.ErrRange):
		return replyTooLarge("announced by %q", header)
	case err != nil || n < -1 || length > mostHeader:
		return replyNotRESP(header)
	case n < 0, n == 0 && kind != '$' && kind != '!' && kind != '=': // nil, or nothing in it
		b.element()
	case kind == '$' || kind == '!' || kind == '=':
		if limit := min(b.left, mostReply); n > limit {
			return replyTooLarge("%d bytes; the limit is %d", n, limit)
		}
		b.body = n + len("\r\n")
	case n > mostElements || len(b.open) == mostDepth:
		return replyTooLarge("%d elements at nesting depth %d", n, len(b.open))
	default:
		if kind == '%' {
			n *= 2
		}
		b.open = append(b.open, n)
	}
	return nil
}

// element counts a complete element, and the arrays that are complete with it.
func (b *replyBounds) element() {
	for len(b.open) > 0 {
		last := len(b.open) - 1
		if b.open[last]--; b.open[last] > 0 {
			return
		}
		b.open = b.open[:last]
	}
}
