package fault

import "errors"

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
	ErrHungUp          = errors.New("closed the connection")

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

// ErrRefusesAll marks an error reply from Describe that is about the connection and not about INFO,
// such as that of a failed login.
var ErrRefusesAll = errors.New("the node refuses every command")

// ErrTimeout reports that a node did not answer in time. It wraps no context error, because callers
// would mistake that for their own deadline.
var ErrTimeout = errors.New("no answer in time")

// Mark returns an error that has the text of err, and matches both err and kind.
func Mark(err, kind error) error { return &markedError{error: err, kind: kind} }

type markedError struct {
	error
	kind error
}

func (e *markedError) Unwrap() error        { return e.error }
func (e *markedError) Is(target error) bool { return target == e.kind }
