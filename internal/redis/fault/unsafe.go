package fault

import "fmt"

// An UnsafeError refuses a server that works, but on which a lock could have two holders. Package
// diagnosis takes its two texts, so errors, the log, the command and the page all show them.
type UnsafeError struct {
	Cause  string // follows the name of the node
	Remedy string // without a full stop
}

func (e *UnsafeError) Error() string { return "not usable: " + e.Cause }

// WithReply returns e with the text of the server's error reply that has shown the cause. The
// result does not wrap the reply, because its code would suggest another cause.
func (e *UnsafeError) WithReply(reply error) error {
	return fmt.Errorf("%w (%s)", e, reply.Error())
}
