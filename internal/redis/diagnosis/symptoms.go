package diagnosis

import (
	"errors"
	"io"
	"net"
	"strings"
	"syscall"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// refusals lists the causes with which a server can refuse a client without an error reply.
var refusals = []sign{{fault.ReadOnly, nil}, {fault.TooFewReplicas, nil},
	{fault.TooManyClients, nil}, {fault.ProtectedMode, nil}, {fault.RefusedTLS, isTLSAlert}}

// IsRefusal reports whether err comes from a server that is up, but refuses requests or is unsafe.
func IsRefusal(err error) bool {
	refusesRequests := redisnode.ReplyText(err) != "" || firstOf(err, refusals) != ""
	return refusesRequests || has[*fault.UnsafeError](err)
}

// IsHangUp reports whether the server, or a proxy, has closed a connection without a reason.
func IsHangUp(err error) bool { return ClosedByPeer(err) || errors.Is(err, fault.HangsUp) }

// isTLSAlert reports whether the server has sent an alert. crypto/tls exports no type for that.
func isTLSAlert(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "remote error"
}

// IsSentinelFailure reports whether no sentinel has named a primary. A reply in err is then a
// sentinel's. go-redis exports no type for that. err must not be nil.
func IsSentinelFailure(err error) bool {
	return strings.Contains(err.Error(), "redis: all sentinels")
}

// sentinelErrors splits an error for which IsSentinelFailure is true into one for each sentinel.
// If they have become one text, as when a password was cut out, it returns that one error.
func sentinelErrors(err error) []error {
	var causes []error
	switch err := err.(type) {
	case redisnode.OpaqueError:
		causes = []error{err.Cause}
	case interface{ Unwrap() error }:
		causes = []error{err.Unwrap()}
	case interface{ Unwrap() []error }:
		causes = err.Unwrap()
	}
	for _, cause := range causes {
		if cause != nil && IsSentinelFailure(cause) {
			return sentinelErrors(cause)
		}
	}
	if joined, ok := errors.Unwrap(err).(interface{ Unwrap() []error }); ok {
		return joined.Unwrap()
	}
	return []error{err}
}

// IsUnknownGroup reports whether the error of a sentinel says that it lacks the master_name.
func IsUnknownGroup(err error) bool { return redisnode.ReplyText(err) == redis.Nil.Error() }

// ClosedByPeer reports whether err means that the other side closed the connection.
func ClosedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) ||
		errors.Is(err, syscall.EPIPE)
}

// isOutOfFiles reports whether this process, or its machine, could not open another socket.
func isOutOfFiles(err error) bool {
	if lookup, ok := errors.AsType[*net.DNSError](err); ok { // it keeps only the text of its cause
		return strings.Contains(lookup.Err, syscall.EMFILE.Error()) // a part of ENFILE's text too
	}
	if cause := redisnode.HiddenCause(err); cause != nil {
		return isOutOfFiles(cause)
	}
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

func isNetworkFailure(err error) bool {
	return has[*net.OpError](err) || has[syscall.Errno](err) || errors.Is(err, io.ErrUnexpectedEOF)
}
