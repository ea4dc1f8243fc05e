package redisproc

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"
)

// commandTimeout limits one command if the caller's context does not.
const commandTimeout = 20 * time.Second

// Do sends one command as a user with all permissions. It returns the reply as a string, int64, nil
// or []any, and an error reply as an error. It gives up when ctx ends, or after 20 seconds.
//
// Do is meant for a few commands before and after a test, and opens a new connection for each. It
// avoids go-redis, which handles a server that is still starting badly: its pool writes to the
// program's log and waits a second before it dials again.
func (n *Node) Do(ctx context.Context, args ...any) (any, error) { return n.doAll(ctx, args) }

// doAll sends commands over one connection, until one fails. It returns the last reply.
func (n *Node) doAll(ctx context.Context, commands ...[]any) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	var d net.Dialer
	conn, err := d.DialContext(ctx, "tcp4", n.Addr())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	reply, err := n.authAndSend(conn, commands)
	if ctx.Err() != nil {
		err = ctx.Err() // rather than "use of closed connection"
	}
	return reply, err
}

func (n *Node) authAndSend(conn net.Conn, commands [][]any) (reply any, err error) {
	if config := n.TLSConfig(); config != nil {
		conn = tls.Client(conn, config)
	}
	if user, password := n.settings.credentials(); password != "" {
		commands = append([][]any{{"AUTH", user, password}}, commands...)
	}
	r := bufio.NewReader(conn)
	for _, args := range commands {
		if reply, err = roundTrip(conn, r, args); err != nil {
			return nil, err
		}
	}
	return reply, nil
}

// roundTrip sends a command in RESP2 and reads the reply.
func roundTrip(w io.Writer, r *bufio.Reader, args []any) (any, error) {
	var b bytes.Buffer
	fmt.Fprintf(&b, "*%d\r\n", len(args))
	for _, arg := range args {
		text := fmt.Sprint(arg)
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(text), text)
	}
	if _, err := w.Write(b.Bytes()); err != nil {
		return nil, err
	}
	return readReply(r)
}

func readReply(r *bufio.Reader) (any, error) {
	line, err := r.ReadString('\n')
	if err != nil {
		return nil, err
	}
	line = strings.TrimRight(line, "\r\n")
	if line == "" {
		return nil, errors.New("empty reply")
	}
	kind, rest := line[0], line[1:]
	switch kind {
	case '+':
		return rest, nil
	case '-':
		return nil, serverError(rest)
	}
	number, err := strconv.ParseInt(rest, 10, 64)
	switch {
	case err != nil:
		return nil, fmt.Errorf("reply %q: %w", line, err)
	case kind == ':':
		return number, nil
	case number < 0: // "$-1" and "*-1"
		return nil, nil
	case kind == '$':
		return readString(r, number)
	case kind == '*':
		return readArray(r, number)
	}
	return nil, fmt.Errorf("reply %q has an unknown type", line)
}

func readString(r *bufio.Reader, size int64) (any, error) {
	text := make([]byte, size+2)
	if _, err := io.ReadFull(r, text); err != nil {
		return nil, err
	}
	return string(text[:size]), nil
}

// readArray reads a whole array. An error among its elements is returned as an element.
func readArray(r *bufio.Reader, size int64) (any, error) {
	elements := make([]any, 0, size)
	for range size {
		element, err := readReply(r)
		if refused, ok := errors.AsType[serverError](err); ok {
			element, err = refused, nil
		}
		if err != nil {
			return nil, err
		}
		elements = append(elements, element)
	}
	return elements, nil
}

// A serverError is an error reply from the server, as opposed to a connection error.
type serverError string

func (e serverError) Error() string { return string(e) }
