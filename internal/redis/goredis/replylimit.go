package goredis

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/diagnosis"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// Limits on the memory that a node can make the client allocate. go-redis allocates a reply at its
// declared length. A hostile node that declares 9e18 bytes, or a lock key with a 500 MB value,
// would therefore crash the process. Connections made by Dial check the lengths before go-redis
// sees them. Lock scripts return about 100 bytes, INFO about 10 KB, and job reads up to
// script.MaxReadReply.
const (
	// A pipeline has a budget of MaxPipelineReply. Each reply adds replyAllowance to what remains,
	// so a subscription never exhausts the budget.
	replyAllowance = 4 << 10

	maxString = 1 << 20 // bytes in one string

	// maxSlotRanges replaces maxElements on the connections that ask for CLUSTER SLOTS, whose reply
	// has one element for each range of slots.
	maxSlotRanges = slotCount

	maxElements = 1024 // per array or map; real replies have at most 30
	maxDepth    = 8    // of nested arrays, which go-redis reads recursively
	maxHeader   = 32   // bytes in a line that declares a length

	maxLine = 64 << 10 // bytes in any other line, such as an error text
)

// A replyError reports a reply that is too large or malformed. It wraps no other error: for a new
// connection go-redis returns only the innermost error, which would lose half of the message.
type replyError struct{ kind, detail string }

const (
	tooLarge = "reply too large"
	notRESP  = "not the Redis protocol"
)

func (e *replyError) Error() string { return "answered nonsense: " + e.kind + ": " + e.detail }

func replyTooLarge(format string, args ...any) error {
	return &replyError{kind: tooLarge, detail: fmt.Sprintf(format, args...)}
}

// replyNotRESP quotes only the start of text, because a hostile node can send any amount of data.
func replyNotRESP(text []byte) error {
	return &replyError{kind: notRESP, detail: fmt.Sprintf("%q", text[:min(len(text), maxHeader)])}
}

// boundedDialer wraps dial so that its connections enforce the reply limits. The connections close
// when lifetime ends, even while go-redis waits for the first reply. elements is the limit for one
// array or map.
func boundedDialer(lifetime context.Context, elements int, dial redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return failedConn{fmt.Errorf("%w", err)}, nil // go-redis unwraps one layer
		}
		b := &boundedConn{Conn: conn,
			reply:      replyBounds{left: redisnode.MaxPipelineReply, elements: elements},
			stopCloser: context.AfterFunc(lifetime, func() { conn.Close() })}
		if raw, ok := conn.(syscall.Conn); ok {
			return &boundedRawConn{boundedConn: b, raw: raw}, nil
		}
		return b, nil
	}
}

// A failedConn replaces a connection that could not be made, and returns the dial error on first
// use. If the dial itself failed, go-redis would write to standard error regardless of
// Config.Logger, twice a second while the node is down.
type failedConn struct{ err error }

func (c failedConn) Read([]byte) (int, error)       { return 0, c.err }
func (c failedConn) Write([]byte) (int, error)      { return 0, c.err }
func (failedConn) Close() error                     { return nil }
func (failedConn) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (failedConn) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (failedConn) SetDeadline(time.Time) error      { return nil }
func (failedConn) SetReadDeadline(time.Time) error  { return nil }
func (failedConn) SetWriteDeadline(time.Time) error { return nil }

// SyscallConn fails so that go-redis never reuses a failedConn. go-redis pools one if the caller
// gave up before the dial failed. The next caller needs a new dial, because the node may be back.
func (c failedConn) SyscallConn() (syscall.RawConn, error) { return nil, c.err }

// A boundedConn fails permanently on a reply that is too large or malformed, before go-redis sees
// the reply. Only one goroutine may read from it at a time.
type boundedConn struct {
	net.Conn
	stopCloser func() bool // cancels the close at the end of the node's lifetime
	wrote      atomic.Bool // data was sent since the last Read
	used       atomic.Bool // a Read has returned

	// Used only by the reading goroutine.
	reply    replyBounds
	received bool // at least one byte has arrived
	err      error
}

// Close closes the connection.
func (c *boundedConn) Close() error {
	c.stopCloser()
	return c.Conn.Close()
}

// Write sends p. The replies that follow get a new budget.
func (c *boundedConn) Write(p []byte) (int, error) {
	c.wrote.Store(true)
	n, err := c.Conn.Write(p)
	if err != nil && diagnosis.ClosedByPeer(err) && !c.used.Load() {
		// The server's reason may have arrived, such as the alert for a missing client certificate.
		// go-redis reads only after it has written its greeting, so no other goroutine reads now.
		_, reason := c.Read(make([]byte, maxHeader))
		err = cmp.Or(reason, err)
	}
	return n, err
}

// Read reads into p. If the data exceeds a limit, Read returns an error and no data.
func (c *boundedConn) Read(p []byte) (int, error) {
	if c.err != nil {
		return 0, c.err
	}
	n, err := c.Conn.Read(p)
	if c.wrote.Load() && c.wrote.Swap(false) {
		c.reply.left = redisnode.MaxPipelineReply
	}
	if n > 0 && !c.received && p[0] == tlsAlert {
		c.err = &schemeError{symptom: "answered with TLS", advice: fault.AdviceTLS,
			cause: fault.WrongScheme}
		return 0, c.err
	}
	if !c.received {
		c.used.Store(true)
		if c.err = refusalIn(p[:n]); c.err != nil {
			return 0, c.err
		}
	}
	if c.err = c.reply.consume(p[:n]); c.err != nil {
		return 0, c.err
	}
	if c.received = c.received || n > 0; err != nil && !c.received {
		err = firstReadError(c.Conn, err)
	}
	return n, err
}

// A boundedRawConn exposes the socket, so that go-redis can check whether a pooled connection is
// still alive.
type boundedRawConn struct {
	*boundedConn
	raw syscall.Conn
}

// SyscallConn implements syscall.Conn.
func (c *boundedRawConn) SyscallConn() (syscall.RawConn, error) { return c.raw.SyscallConn() }

// replyBounds checks a stream of RESP replies against the limits. It parses only their lengths,
// and blanks a login that the server repeats.
type replyBounds struct {
	left     int // remaining budget, in bytes
	elements int // the limit for one array or map, if it is above maxElements

	body   int // bytes left in the current string, including the line ending
	header [maxHeader]byte
	length int   // of the current line so far; header holds its start
	open   []int // elements left in each unfinished array
}

// consume checks p, the next bytes of the stream.
func (b *replyBounds) consume(p []byte) error {
	for len(p) > 0 {
		n, err := 0, error(nil)
		if b.body > 0 {
			n = min(b.body, len(p))
			b.body -= n
			if b.body == 0 {
				b.endElement()
			}
		} else if n, err = b.consumeLine(p); err != nil {
			return err
		}
		if b.left -= n; b.left < 0 {
			return replyTooLarge("more than %d bytes", redisnode.MaxPipelineReply)
		}
		p = p[n:]
	}
	return nil
}

// consumeLine checks the line that p starts or continues. It returns how many bytes of p belong to
// that line.
func (b *replyBounds) consumeLine(p []byte) (int, error) {
	if b.length == 0 && bytes.IndexByte([]byte("+-:$*_,#!=(%~>"), p[0]) < 0 {
		// Attributes (|) are valid RESP3, but we never request them. go-redis skips them
		// recursively, so an endless series of them would overflow the stack.
		return 0, replyNotRESP(p)
	}
	// Each new top-level reply adds to the budget.
	if b.length == 0 && len(b.open) == 0 {
		b.left = min(b.left+replyAllowance, redisnode.MaxPipelineReply)
	}
	n := bytes.IndexByte(p, '\n') + 1
	ends := n > 0
	if !ends {
		n = len(p)
	}
	if b.length < maxHeader {
		copy(b.header[b.length:], p[:n])
	}
	b.blankLogin(p[:n])
	if b.length += n; b.length > maxLine {
		return 0, replyTooLarge("a line of more than %d bytes", maxLine)
	}
	if !ends {
		return n, nil
	}
	length := b.length
	b.length = 0
	return n, b.parseHeader(length)
}

// unknownLogin matches the start of a reply in which Redis repeats the arguments of a login.
var unknownLogin = regexp.MustCompile(`(?i)^-ERR unknown command\W+(auth|hello)\b`)

// blankLogin overwrites such a reply after its header, which ends before the arguments. go-redis
// writes the errors of sentinels to its own log, where hidePassword cannot cut them. The argument
// part continues the current line.
func (b *replyBounds) blankLogin(part []byte) {
	isLongError := b.header[0] == '-' && b.length+len(part) > maxHeader
	if !isLongError || !unknownLogin.Match(b.header[:]) {
		return
	}
	for i := max(maxHeader-b.length, 0); i < len(part); i++ {
		if part[i] != '\r' && part[i] != '\n' {
			part[i] = ' '
		}
	}
}

// parseHeader processes a complete line of the given length, which may declare a string or an
// array.
func (b *replyBounds) parseHeader(length int) error {
	kind := b.header[0]
	// Only strings ($ ! =), arrays (* ~ >) and maps (%) declare a length. Any other line is a
	// complete element.
	if bytes.IndexByte([]byte("$!=*~>%"), kind) < 0 {
		b.endElement()
		return nil
	}
	header := b.header[:min(length, maxHeader)]
	n, err := strconv.Atoi(string(bytes.TrimSuffix(header[1:], []byte("\r\n"))))
	switch {
	case errors.Is(err, strconv.ErrRange):
		return replyTooLarge("announced by %q", header)
	case err != nil || n < -1 || length > maxHeader:
		return replyNotRESP(header)
	case n < 0, n == 0 && kind != '$' && kind != '!' && kind != '=': // nil or empty
		b.endElement()
	case kind == '$' || kind == '!' || kind == '=':
		if limit := min(b.left, maxString); n > limit {
			return replyTooLarge("%d bytes; the limit is %d", n, limit)
		}
		b.body = n + len("\r\n")
	case n > max(maxElements, b.elements) || len(b.open) == maxDepth:
		return replyTooLarge("%d elements at nesting depth %d", n, len(b.open))
	default:
		if kind == '%' { // a map declares its number of key-value pairs
			n *= 2
		}
		b.open = append(b.open, n)
	}
	return nil
}

// endElement counts a complete element, and every array that it completes.
func (b *replyBounds) endElement() {
	for len(b.open) > 0 {
		last := len(b.open) - 1
		if b.open[last]--; b.open[last] > 0 {
			return
		}
		b.open = b.open[:last]
	}
}
