package diagnosis

import (
	"cmp"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// replicaStop is the error of a node that is missing Redis replicas.
type replicaStop interface {
	error
	ReplicaWait() time.Duration // until the node votes; 0 if that needs an operator
}

// Of diagnoses the error of one node. err must not be nil.
func Of(err error) fault.Diagnosis {
	if unsafe, ok := errors.AsType[*fault.UnsafeError](err); ok {
		return fault.Diagnosis{Headline: "Redis is not safe for locks",
			Cause: fault.Cause(unsafe.Cause), Remedy: unsafe.Remedy}
	}
	cause := cmp.Or(ofReply(err), firstOf(err, states))
	if cause == "" {
		cause = ofConnection(err)
	}
	return fault.Diagnosis{Headline: cause.Headline(), Cause: cause, Remedy: cause.Remedy()}
}

// A sign says how an error that does not carry a cause can show it.
type sign struct {
	cause error            // a fault.Cause; converting it for each errors.Is would allocate
	shows func(error) bool // may be nil
}

// An error can have several causes. The first in these lists counts.
var (
	states = []sign{
		{fault.MissingReplicas, needsOperator},
		{fault.Waiting, has[replicaStop]},
		{fault.ReadOnly, nil},
		{fault.TooFewReplicas, nil},
		{fault.OtherList, nil},
		{fault.Unused, nil},
		{fault.Closed, func(err error) bool { return errors.Is(err, redis.ErrClosed) }},
	}
	connectionFailures = []sign{
		{fault.OutOfFiles, isOutOfFiles},
		{fault.RefusedTLS, isTLSAlert}, // before NoPrimary, which would hide a sentinel's TLS error
		{fault.BadCertificate, has[*tls.CertificateVerificationError]},
		{fault.NoPrimary, IsSentinelFailure},
		{fault.PrimaryDown, nil},
		{fault.SilentSentinels, nil},
		{fault.TooManyClients, nil},
		{fault.ProtectedMode, nil},
		{fault.WrongScheme, has[tls.RecordHeaderError]},
		{fault.SilentHandshake, nil},
		{fault.UnknownHost, has[*net.DNSError]},
		{fault.HangsUp, ClosedByPeer},
		{fault.Unreachable, isNetworkFailure},
	}
)

// firstOf returns the first of these causes that err carries or shows, or "".
func firstOf(err error, signs []sign) fault.Cause {
	for _, s := range signs {
		if errors.Is(err, s.cause) || (s.shows != nil && s.shows(err)) {
			return s.cause.(fault.Cause)
		}
	}
	return ""
}

// ofConnection diagnoses a connection that has failed.
func ofConnection(err error) fault.Cause {
	cause := firstOf(err, connectionFailures)
	hidden := redisnode.HiddenCause(err) // as in the search for a cluster's primary
	if cause == "" && hidden != nil {
		return ofConnection(redisnode.AsTimeout(hidden))
	}
	return cmp.Or(cause, fault.Unknown)
}

func needsOperator(err error) bool {
	stop, ok := errors.AsType[replicaStop](err)
	return ok && stop.ReplicaWait() == 0
}

// has reports whether err is or wraps an E.
func has[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}
