package fault

import "errors"

// An Error is an error of a node whose cause was known where it arose.
type Error struct {
	Cause Cause
	Text  string
	Err   error // may be nil
}

func (e *Error) Error() string        { return e.Text }
func (e *Error) Unwrap() error        { return e.Err }
func (e *Error) Is(target error) bool { return target == e.Cause }

// The errors that several packages return, or tell apart from others with the same cause.
var (
	ErrReplica   = ReadOnly.New("not usable: it is a replica")
	ErrRestarted = Waiting.New("not ready: failed over, restarted or flushed during the request")

	// ErrUnused is what a read-only client finds on a node that no other client has admitted.
	ErrUnused = Unused.New("not ready: the prefix or the database number is not the service's," +
		" or no client has connected since the server's start, promotion or flush")

	// ErrTimeout reports that a node did not answer in time. It wraps no context error, because
	// callers would mistake that for their own deadline.
	ErrTimeout = Unreachable.New("no answer in time")

	// ErrJoining is no fault.
	ErrJoining = errors.New("joining: it is in Config.Joining, so this client does not contact it")
)

// These marks say something else about an error than its cause.
var (
	// ErrWrongServer marks a sentinel or a member of a cluster that is listed like a plain server.
	// The error's own text says what to configure.
	ErrWrongServer = errors.New("not the kind of server that the settings name")

	// ErrRefusesAll marks an error reply from Describe that is about the connection and not about
	// INFO, such as that of a failed login.
	ErrRefusesAll = errors.New("the node refuses every command")

	// ErrNeedsHashTag marks the errors whose remedy is a hash tag in the key prefix.
	ErrNeedsHashTag = errors.New("the key prefix needs a hash tag")
)

// Mark returns an error that has the text of err, and matches both err and mark.
func Mark(err, mark error) error { return &markedError{error: err, mark: mark} }

type markedError struct {
	error
	mark error
}

func (e *markedError) Unwrap() error        { return e.error }
func (e *markedError) Is(target error) bool { return errors.Is(e.mark, target) }
