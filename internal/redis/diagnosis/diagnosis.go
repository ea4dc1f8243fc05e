package diagnosis

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A Diagnosis is the cause of a node's error, and its remedy. The texts are constants without a
// full stop.
type Diagnosis struct {
	Headline string // the cause as a sentence, such as "Redis is out of memory"
	Cause    string // the cause after the name of a node, such as "out of memory"
	Remedy   string
}

// The diagnoses that callers treat specially.
var (
	Unreachable = Diagnosis{
		Headline: "Redis is unavailable",
		Cause:    "cannot be reached",
		Remedy: "start this Redis server if it has stopped; otherwise check its address, its load" +
			" and the network",
	}
	Waiting = Diagnosis{
		Headline: "Redis is not ready yet",
		Cause:    "not ready yet",
		Remedy:   "this ends by itself: do not restart Redis meanwhile",
	}
	Unused = Diagnosis{
		Headline: "Redis answers, but no service uses it with these settings",
		Cause:    "not in use",
		Remedy: "compare the prefix and the database number with those of the service; if they" +
			" match, start the service",
	}
	OtherList = Diagnosis{
		Headline: "clients disagree about the nodes",
		Cause:    "another list of nodes came first",
		Remedy:   fault.OtherListRemedy,
	}
	Closed = Diagnosis{
		Headline: "the client is closed",
		Cause:    "this program has closed its client",
		Remedy: "leave Redis alone, and fix the program: it must call Close only after its last" +
			" lock and the scheduler's Shutdown",
	}
)

var (
	unknown = Diagnosis{
		Headline: Unreachable.Headline,
		Cause:    "not usable",
		Remedy:   "read the node's error, and then the server's log; keep its data in place",
	}
	missingReplicas = Diagnosis{
		Headline: "Redis replicas are missing",
		Cause:    "Redis replicas are missing",
		Remedy:   "follow the steps in the node's error",
	}
	unknownHost = Diagnosis{
		Headline: Unreachable.Headline,
		Cause:    "the host name does not resolve",
		Remedy:   "check the host name in the address, DNS, and that the server is running",
	}
	outOfFiles = Diagnosis{
		Headline: "this process cannot open another connection",
		Cause:    "this process has reached a limit on open files",
		Remedy: "leave Redis alone; look for a leak of files or connections, or raise the limit of" +
			" this process (ulimit -n) or of its machine",
	}
	badCertificate = Diagnosis{
		Headline: "the certificate of Redis is not accepted",
		Cause:    "TLS verification failed",
		Remedy: "check the certificate's expiry and host names, and that the client trusts its" +
			" authority (TLSConfig, or the command's -cacert); see" +
			" docs/redis.md#tls-and-your-own-go-redis-client",
	}
	refusedTLS = Diagnosis{
		Headline: "Redis refuses the TLS connection",
		Cause:    "refused the TLS connection",
		Remedy: "if the server wants a client certificate (tls-auth-clients), put one that the" +
			" server trusts into TLSConfig, or the command's -cert and -key; otherwise compare their" +
			" TLS versions; see docs/redis.md#client-certificates",
	}
	wrongScheme = Diagnosis{
		Headline: "Redis and the client disagree about TLS",
		Cause:    "only one side uses TLS",
		Remedy:   "check the port, and use rediss:// or TLSConfig only if the server has TLS there",
	}
	silentHandshake = Diagnosis{
		Headline: Unreachable.Headline,
		Cause:    "does not answer the TLS handshake",
		Remedy: "if the server does not use TLS, begin its address with redis://; otherwise check" +
			" that it is running, and its load",
	}
	hangsUp = Diagnosis{
		Headline: Unreachable.Headline,
		Cause:    "closes the connection without a reply",
		Remedy: "check the server itself, not only its proxy: if it has stopped, start it;" +
			" otherwise check its maxclients, and whether it wants a password, TLS or a client" +
			" certificate",
	}
	silentSentinels = Diagnosis{
		Headline: Unreachable.Headline,
		Cause:    "the primary or its sentinels cannot be reached",
		Remedy: "check the primary and each sentinel: if it has stopped, start it; otherwise check" +
			" the load, the network, and the address or your own client's SentinelAddrs, MasterName" +
			" and SentinelPassword",
	}
	primaryDown = Diagnosis{
		Headline: Unreachable.Headline,
		Cause:    "the primary that the sentinels name cannot be reached",
		Remedy: "if that server has stopped, start it, or wait for the sentinels to promote a Redis" +
			" replica; otherwise check its load, and that this machine can reach its address",
	}
	noPrimary = Diagnosis{
		Headline: "no sentinel names a primary",
		Cause:    "no sentinel names a primary",
		Remedy: "check that the sentinels are running, and the address: its scheme, sentinels and" +
			" master_name. In your own go-redis client, check SentinelAddrs, MasterName," +
			" SentinelUsername, SentinelPassword and TLSConfig",
	}
)

// replicaStop is the error of a node that is missing Redis replicas.
type replicaStop interface {
	error
	ReplicaWait() time.Duration // until the node votes; 0 if that needs an operator
}

// Of diagnoses the error of one node. err must not be nil.
func Of(err error) Diagnosis {
	if unsafe, ok := errors.AsType[*fault.UnsafeError](err); ok {
		return Diagnosis{Headline: "Redis is not safe for locks", Cause: unsafe.Cause,
			Remedy: unsafe.Remedy}
	}
	if d, ok := ofReply(err); ok {
		return d
	}
	stop, isStop := errors.AsType[replicaStop](err)
	isQuarantined := errors.Is(err, fault.ErrQuarantined)
	switch {
	case isStop && stop.ReplicaWait() == 0:
		return missingReplicas
	case isStop, isQuarantined, errors.Is(err, fault.ErrRestarted):
		return Waiting
	case errors.Is(err, fault.ErrReplica):
		return readOnly
	case errors.Is(err, fault.ErrMinReplicas):
		return tooFewReplicas
	case errors.Is(err, fault.ErrOtherList):
		return OtherList
	case errors.Is(err, fault.ErrUnused):
		return Unused
	case redisnode.IsClientClosed(err):
		return Closed
	}
	return ofConnection(err)
}

// ofConnection diagnoses a connection that has failed.
func ofConnection(err error) Diagnosis {
	switch {
	case isOutOfFiles(err):
		return outOfFiles
	case redisnode.IsTLSAlert(err): // before noPrimary, which would hide a sentinel's TLS error
		return refusedTLS
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return badCertificate
	case redisnode.IsSentinelFailure(err):
		return noPrimary
	case errors.Is(err, fault.ErrPrimaryDown):
		return primaryDown
	case errors.Is(err, fault.ErrSentinelTimeout):
		return silentSentinels
	case errors.Is(err, fault.ErrMaxClients):
		return tooManyClients
	case errors.Is(err, fault.ErrProtectedMode):
		return protectedMode
	case errors.Is(err, fault.ErrWrongScheme), errors.As(err, new(tls.RecordHeaderError)):
		return wrongScheme
	case errors.Is(err, fault.ErrSilentHandshake):
		return silentHandshake
	case errors.As(err, new(*net.DNSError)):
		return unknownHost
	case redisnode.IsHangUp(err):
		return hangsUp
	case isUnreachable(err):
		return Unreachable
	case redisnode.HiddenCause(err) != nil: // as in the search for a cluster's primary
		return ofConnection(redisnode.AsTimeout(redisnode.HiddenCause(err)))
	}
	return unknown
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

func isUnreachable(err error) bool {
	silent := errors.Is(err, fault.ErrTimeout) || errors.Is(err, fault.ErrNoAnswer)
	return silent || isNetworkFailure(err)
}

func isNetworkFailure(err error) bool {
	return errors.As(err, new(*net.OpError)) || errors.As(err, new(syscall.Errno)) ||
		errors.Is(err, io.ErrUnexpectedEOF)
}
