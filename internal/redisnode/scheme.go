package redisnode

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

// A schemeError is why a new connection failed, where the reason may be that the address has redis://
// for a server with TLS, or rediss:// for one without. Servers do not say so: they hang up, or wait. It
// wraps nothing, for the same reason as a replyError.
type schemeError struct{ seen, advice string }

const (
	adviceTLS   = "If the server requires TLS, make sure its address begins with rediss://"
	adviceNoTLS = "If the server does not use TLS, make sure its address begins with redis://"
)

// tlsAlert begins what a server with TLS says to those who speak none. No reply of Redis begins so.
const tlsAlert = 21

func (e *schemeError) Error() string { return e.seen + ". " + e.advice }

// dialer makes connections as the options say.
func dialer(options *redis.Options) func(ctx context.Context, network, addr string) (net.Conn, error) {
	// Half-open connections end within a minute, also where nobody uses them.
	plain := &net.Dialer{Timeout: options.DialTimeout, KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Idle: 30 * time.Second, Interval: 5 * time.Second, Count: 3}}
	if options.TLSConfig == nil {
		return plain.DialContext
	}
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		began := time.Now()
		conn, err := plain.DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		// A little less than there is, or go-redis would only say that the time is over.
		left := options.DialTimeout - time.Since(began)
		if deadline, ok := ctx.Deadline(); ok {
			left = min(left, time.Until(deadline))
		}
		ctx, cancel := context.WithTimeout(ctx, left*9/10)
		defer cancel()
		secure := tls.Client(conn, options.TLSConfig)
		if err := secure.HandshakeContext(ctx); err != nil {
			conn.Close()
			return nil, handshakeError(err)
		}
		return secure, nil
	}
}

func handshakeError(err error) error {
	var noTLS tls.RecordHeaderError
	switch {
	case errors.As(err, &noTLS):
		return &schemeError{"answered without TLS", adviceNoTLS}
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return &schemeError{"TLS handshake timed out", adviceNoTLS}
	case hungUp(err):
		return &schemeError{"closed the connection during the TLS handshake", adviceNoTLS}
	}
	return err
}

// hungUp reports whether the other side ended the connection.
func hungUp(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// firstError is the error of a connection that ended before anything came over it.
func firstError(conn net.Conn, err error) error {
	if _, secure := conn.(*tls.Conn); secure || !hungUp(err) || conn.RemoteAddr().Network() == "unix" {
		return err
	}
	return &schemeError{fmt.Sprintf("closed the connection before its first reply (%v)", err), adviceTLS}
}
