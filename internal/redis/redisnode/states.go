package redisnode

import (
	"errors"
	"net"
	"strings"

	"github.com/redis/go-redis/v9"
)

// These errors mark the states of a node that no error reply shows, for package diagnosis.
var (
	ErrReplica      = errors.New("not usable: it is a replica")
	ErrRestarted    = errors.New("not ready: failed over, restarted or flushed during the request")
	ErrMinReplicas  = errors.New("min-replicas-to-write is not met")
	ErrNoAnswer     = errors.New("does not answer")
	ErrClientClosed = errors.New("client closed")

	// These replace the replies with which a server closes a new connection.
	ErrMaxClients    = errors.New("max number of clients reached")
	ErrProtectedMode = errors.New("the server is in protected mode")

	// These are the ways in which a new connection fails without a reply.
	ErrWrongScheme     = errors.New("only one side uses TLS")
	ErrSilentHandshake = errors.New("TLS handshake timed out")
	errHungUp          = errors.New("closed the connection")

	// ErrSentinelTimeout marks a timeout of a failover client. go-redis retries stopped sentinels for
	// longer than a request may take, so they look like a silent primary.
	ErrSentinelTimeout = errors.New("no answer through Sentinel")

	// ErrPrimaryDown marks the failure of a server that the sentinels of a group have named.
	ErrPrimaryDown = errors.New("the primary cannot be reached")

	// These mark which of the two logins in the address of a Sentinel group was refused.
	ErrSentinelLogin = errors.New("login at the sentinels failed")
	ErrPrimaryLogin  = errors.New("login at the primary failed")

	// ErrWrongServer marks a sentinel or a member of a cluster that is listed like a plain server.
	// The error's own text says what to configure.
	ErrWrongServer = errors.New("not the kind of server that the settings name")

	// ErrOtherList marks the nodes of a client that waits for clients with another list of nodes.
	ErrOtherList = errors.New("clients disagree about the nodes")

	// ErrJoining is no fault.
	ErrJoining = errors.New("joining: it is in Config.Joining, so this client does not contact it")

	// ErrQuarantined matches the error of a node in quarantine.
	ErrQuarantined = errors.New("in quarantine")

	// ErrUnused is what a read-only client finds on a node that no other client has admitted.
	ErrUnused = errors.New("not ready: the prefix or the database number is not the service's," +
		" or no client has connected since the server's start, promotion or flush")
)

// OtherListRemedy is the remedy for ErrOtherList, and for the clients with the earlier list.
const OtherListRemedy = "give all clients the same nodes, or change them as in" +
	" docs/changing-nodes.md; an unrelated service needs its own Prefix instead; `quorumlock lists`" +
	" shows the lists. Clients with the later list get no lock, and resume by themselves once the" +
	" earlier list has gone"

// A QuarantineCause is what a client knows about the event that has started a quarantine.
type QuarantineCause uint8

// The causes of a quarantine, apart from a clock step.
const (
	NewData           QuarantineCause = iota // nothing shows a failover
	Failover                                 // the client has used the primary that was replaced
	FailoverOrNewData                        // the server was promoted, but maybe long ago
)

// String returns words that can follow "the node is".
func (c QuarantineCause) String() string {
	switch c {
	case Failover:
		return "newly promoted in a failover"
	case FailoverOrNewData:
		return "newly promoted in a failover, or else new, restarted or flushed"
	}
	return "new, restarted or flushed"
}

// IsRefusal reports whether err comes from a server that is up, but refuses requests or is unsafe.
func IsRefusal(err error) bool {
	refusesRequests := ReplyText(err) != "" || refusesWrites(err) || refusesConnection(err)
	return refusesRequests || isUnsafe(err)
}

func refusesWrites(err error) bool {
	return errors.Is(err, ErrReplica) || errors.Is(err, ErrMinReplicas)
}

func refusesConnection(err error) bool {
	return errors.Is(err, ErrMaxClients) || errors.Is(err, ErrProtectedMode) || IsTLSAlert(err)
}

// IsHangUp reports whether the server, or a proxy, has closed a connection without a reason.
func IsHangUp(err error) bool {
	return closedByPeer(err) || errors.Is(err, errHungUp) || errors.Is(err, errIdleClosed)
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
	case opaqueError:
		causes = []error{err.cause}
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
func IsUnknownGroup(err error) bool { return ReplyText(err) == redis.Nil.Error() }

// IsClientClosed reports whether the program has closed its redlock client or its go-redis client.
func IsClientClosed(err error) bool {
	return errors.Is(err, ErrClientClosed) || errors.Is(err, redis.ErrClosed)
}

// ReplyText returns the error reply in err without the context that was added to it, or "".
func ReplyText(err error) string {
	if reply, ok := errors.AsType[redis.Error](err); ok {
		return reply.Error()
	}
	if hidden, ok := errors.AsType[opaqueError](err); ok {
		return ReplyText(hidden.cause)
	}
	return ""
}
