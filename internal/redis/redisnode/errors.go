package redisnode

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
)

// ErrOwnFailoverClient says why a node cannot list the servers of its Sentinel group.
var ErrOwnFailoverClient = errors.New("a user's client does not show what its sentinels list")

// These mark an error to which Node.Explain has added its advice, or the address that a cluster
// has announced, so that it adds neither twice.
var (
	ErrAdvised   = errors.New("failed with advice")
	ErrAnnounced = errors.New("failed at an announced address")
)

// IsErrorReply reports whether err is an error reply from the node. If so, the connection works.
func IsErrorReply(err error) bool {
	_, ok := errors.AsType[redis.Error](err)
	return ok
}

// ReplyText returns the error reply in err without the context that was added to it, or "".
func ReplyText(err error) string {
	if reply, ok := errors.AsType[redis.Error](err); ok {
		return reply.Error()
	}
	if hidden, ok := errors.AsType[OpaqueError](err); ok {
		return ReplyText(hidden.Cause)
	}
	return ""
}

// ErrorCode returns the code of an error reply, such as OOM. Redis up to 6.2 and KeyDB put the code
// after the script location:
//
//	ERR Error running script (call to f_5d1e): @user_script:41: @user_script: 41: -OOM command not allowed
func ErrorCode(reply string) string {
	if _, rest, found := strings.CutLast(reply, scriptLinePrefix); found &&
		strings.HasPrefix(reply, "ERR Error running") {
		_, reply, _ = strings.Cut(rest, ": ")
		reply = strings.TrimPrefix(reply, "-")
	}
	for _, denial := range scriptDenials {
		if strings.HasPrefix(strings.TrimPrefix(reply, "ERR "), denial) {
			return "NOPERM"
		}
	}
	if strings.HasPrefix(reply, "ERR Protocol error: unauthenticated") { // to a long command
		return "NOAUTH"
	}
	code, _, _ := strings.Cut(reply, " ")
	return code
}

// scriptDenials begin the replies to a script that runs a command which the ACL denies. These
// replies lack the code NOPERM.
var scriptDenials = []string{
	"The user executing the script can't", // Redis up to 7.0
	"ACL failure in script",               // Redis since 7.2, and Valkey
}

// ReplyCode returns the code of err if it is an error reply, and otherwise "".
func ReplyCode(err error) string {
	if err == nil || !IsErrorReply(err) {
		return ""
	}
	return ErrorCode(err.Error())
}

// HasCode reports whether err is an error reply with one of the codes.
func HasCode(err error, codes ...string) bool { return slices.Contains(codes, ReplyCode(err)) }

// IsUnsupported reports whether a node's error can mean that a command, or a section of INFO, is
// unknown or not allowed there. Temporary failures have the code ERR too; see DeniesInfo.
func IsUnsupported(err error) bool {
	text := err.Error()
	return strings.HasPrefix(text, "NOPERM") || strings.HasPrefix(text, "ERR") ||
		strings.HasSuffix(text, UnknownSection)
}

// denialText matches the words with which servers and proxies refuse a command that they lack.
var denialText = regexp.MustCompile(
	`(?i)unknown (\w+ )?(command|subcommand|section)|unsupported|not (supported|allowed)|disabled`)

// namesInfo and namesOther match a reply that says what it is about.
var (
	namesInfo  = regexp.MustCompile(`(?i)\binfo\b`)
	namesOther = regexp.MustCompile("['`]|script|SELECT")
)

// DeniesInfo reports whether the error reply to INFO says that this command is unknown or not
// allowed. go-redis gives INFO the error of a failed login too, which is about another command.
func DeniesInfo(reply error) bool {
	text := reply.Error()
	isDenial := ErrorCode(text) == "NOPERM" || denialText.MatchString(text)
	isAboutInfo := namesInfo.MatchString(text) || !namesOther.MatchString(text)
	return IsUnsupported(reply) && isDenial && isAboutInfo
}

// UnknownSection ends the reply of miniredis to a section of INFO. The reply has no error code.
const UnknownSection = "is not supported"

// IsTestServerReply reports whether err is a test server's reply to INFO replication. It also knows
// an embedded server, which answers Describe like Redis in order to get health checks.
func IsTestServerReply(err error) bool {
	return err.Error() == "section (replication) "+UnknownSection
}

// IsMigrating reports whether err says that the keys of a call are being moved to another member of
// a Redis Cluster.
func IsMigrating(err error) bool {
	code := ReplyCode(err)
	return code == "ASK" || code == "TRYAGAIN"
}

// scriptLinePrefix precedes a script line number in an error reply.
const scriptLinePrefix = "@user_script:"

// A StaleError reports that a pooled connection turned out to be closed. Connections often close
// together and reveal it one at a time, so the error says nothing about the node's health. The node
// may still have executed the call.
type StaleError struct{ Err error }

func (e *StaleError) Error() string { return e.Err.Error() }
func (e *StaleError) Unwrap() error { return e.Err }

// AsTimeout turns any timeout into ErrTimeout. The result does not match err, because
// errors.Is(err, context.DeadlineExceeded) must be true only for the caller's own deadline.
func AsTimeout(err error) error {
	if err == nil {
		return nil
	}
	var timeout interface{ Timeout() bool }
	switch {
	case err == context.DeadlineExceeded, err == context.Canceled:
		return fault.ErrTimeout // even the text would be mistaken for the caller's deadline
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled),
		errors.As(err, &timeout) && timeout.Timeout():
		return fmt.Errorf("%w (%w)", fault.ErrTimeout, OpaqueError{err})
	}
	return err
}

// An OpaqueError has the text of a cause that callers must not find with errors.Is or errors.As,
// such as a context's error or an error reply. It only shows what cannot mislead them.
type OpaqueError struct{ Cause error }

func (e OpaqueError) Error() string { return e.Cause.Error() }

func (e OpaqueError) Is(target error) bool {
	shown := []error{redis.ErrClosed, ErrAnnounced, ErrAdvised, fault.SentinelLogin,
		fault.PrimaryLogin}
	return slices.Contains(shown, target) && errors.Is(e.Cause, target)
}

// HiddenCause returns the cause that err keeps from errors.Is and errors.As, or nil.
func HiddenCause(err error) error {
	hidden, _ := errors.AsType[OpaqueError](err)
	return hidden.Cause
}

// RecoverAsError turns a panic in a user's client into an error. It must be deferred.
func RecoverAsError(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("the node's client panicked: %v", p)
	}
}
