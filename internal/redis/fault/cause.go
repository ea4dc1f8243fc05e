package fault

// A Cause is why a node does not vote, in words that can follow the name of the node. errors.Is
// finds it in an error that New or Wrap has made.
type Cause string

// The state of the client, or of what the node has stored.
const (
	Waiting         Cause = "not ready yet"
	Unused          Cause = "not in use"
	OtherList       Cause = "another list of nodes came first"
	Closed          Cause = "this program has closed its client"
	MissingReplicas Cause = "Redis replicas are missing"
	Unknown         Cause = "not usable"
)

// The connection fails.
const (
	Unreachable     Cause = "cannot be reached"
	UnknownHost     Cause = "the host name does not resolve"
	OutOfFiles      Cause = "this process has reached a limit on open files"
	BadCertificate  Cause = "TLS verification failed"
	RefusedTLS      Cause = "refused the TLS connection"
	WrongScheme     Cause = "only one side uses TLS"
	SilentHandshake Cause = "does not answer the TLS handshake"
	HangsUp         Cause = "closes the connection without a reply"
	SilentSentinels Cause = "the primary or its sentinels cannot be reached"
	PrimaryDown     Cause = "the primary that the sentinels name cannot be reached"
	NoPrimary       Cause = "no sentinel names a primary"
	TooManyClients  Cause = "has too many connections"
	ProtectedMode   Cause = "accepts only connections from its own machine"
)

// The login fails.
const (
	NeedsPassword Cause = "requires a password"
	WrongPassword Cause = "refused the password"
	NoPassword    Cause = "has no password"
	NoLogin       Cause = "has no AUTH command"
	SentinelLogin Cause = "the login at the sentinels failed"
	PrimaryLogin  Cause = "the login at the primary failed"
	NoDatabase    Cause = "has no database with this number"
	OnlyDatabase0 Cause = "a Redis Cluster has only database 0"
)

// The server refuses a command.
const (
	NoPermission       Cause = "the user lacks permissions"
	ForbiddenInScripts Cause = "refuses a command in scripts, probably TIME"
	UnknownCommand     Cause = "lacks a command; it may be a sentinel or a proxy"
	OutOfMemory        Cause = "out of memory"
	CannotSave         Cause = "refuses writes because it cannot save to disk"
	ReadOnly           Cause = "a replica or a read-only server"
	TooFewReplicas     Cause = "refuses writes without enough replicas"
	LostPrimary        Cause = "a replica that has lost its primary"
	Loading            Cause = "still loading its data"
	Busy               Cause = "busy running a script"
	WrongType          Cause = "the name is in use for something that is not a lock"
	Moved              Cause = "the keys are on another member of the Redis Cluster"
	Migrating          Cause = "the keys are being moved to another member of the Redis Cluster"
	CrossSlot          Cause = "the keys are in different hash slots of the Redis Cluster"
	ClusterDown        Cause = "the Redis Cluster is down"
)

func (c Cause) Error() string { return string(c) }

// New returns an error with this cause and text. It wraps no other error, because go-redis strips
// a layer from the error of a new connection.
func (c Cause) New(text string) error { return &Error{Cause: c, Text: text} }

// Wrap returns an error with this cause, which has the text of err and wraps it.
func (c Cause) Wrap(err error) error { return &Error{Cause: c, Text: err.Error(), Err: err} }
