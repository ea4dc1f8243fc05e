package redisnode

import (
	"errors"
	"io"
	"net"
	"strings"
	"syscall"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
)

// IsRefusal reports whether err comes from a server that is up, but refuses requests or is unsafe.
func IsRefusal(err error) bool {
	refusesRequests := ReplyText(err) != "" || refusesWrites(err) || refusesConnection(err)
	return refusesRequests || isUnsafe(err)
}

func refusesWrites(err error) bool {
	return errors.Is(err, fault.ErrReplica) || errors.Is(err, fault.ErrMinReplicas)
}

func refusesConnection(err error) bool {
	return errors.Is(err, fault.ErrMaxClients) || errors.Is(err, fault.ErrProtectedMode) || IsTLSAlert(err)
}

// IsHangUp reports whether the server, or a proxy, has closed a connection without a reason.
func IsHangUp(err error) bool {
	return ClosedByPeer(err) || errors.Is(err, fault.ErrHungUp) || errors.Is(err, ErrIdleClosed)
}

// IsTLSAlert reports whether the server has sent an alert. crypto/tls exports no type for that.
func IsTLSAlert(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "remote error"
}

// IsSentinelFailure reports whether no sentinel has named a primary. A reply in err is then a
// sentinel's. go-redis exports no type for that. err must not be nil.
func IsSentinelFailure(err error) bool {
	return strings.Contains(err.Error(), "redis: all sentinels")
}

// SentinelErrors splits an error for which IsSentinelFailure is true into one for each sentinel.
// If they have become one text, as when a password was cut out, it returns that one error.
func SentinelErrors(err error) []error {
	var causes []error
	switch err := err.(type) {
	case OpaqueError:
		causes = []error{err.Cause}
	case interface{ Unwrap() error }:
		causes = []error{err.Unwrap()}
	case interface{ Unwrap() []error }:
		causes = err.Unwrap()
	}
	for _, cause := range causes {
		if cause != nil && IsSentinelFailure(cause) {
			return SentinelErrors(cause)
		}
	}
	if joined, ok := errors.Unwrap(err).(interface{ Unwrap() []error }); ok {
		return joined.Unwrap()
	}
	return []error{err}
}

// IsUnknownGroup reports whether the error of a sentinel says that it lacks the master_name.
func IsUnknownGroup(err error) bool { return ReplyText(err) == "redis: nil" }

// IsClientClosed reports whether the program has closed its redlock client or its go-redis client.
func IsClientClosed(err error) bool {
	return errors.Is(err, fault.ErrClientClosed) || errors.Is(err, ErrClosedClient)
}

// ReplyText returns the error reply in err without the context that was added to it, or "".
func ReplyText(err error) string {
	if reply, ok := errors.AsType[errorReply](err); ok {
		return reply.Error()
	}
	if hidden, ok := errors.AsType[OpaqueError](err); ok {
		return ReplyText(hidden.Cause)
	}
	return ""
}

func isUnsafe(err error) bool { return errors.As(err, new(*fault.UnsafeError)) }

// ClosedByPeer reports whether err means that the other side closed the connection.
func ClosedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// ErrIdleClosed reports that a connection was closed while it was idle. Nothing was sent.
var ErrIdleClosed = errors.New("connection closed")
