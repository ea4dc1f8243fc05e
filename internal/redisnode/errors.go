package redisnode

import (
	"errors"
	"strings"

	"github.com/redis/go-redis/v9"
)

// IsErrorReply reports whether the node itself answered with an error: the connection is sound.
func IsErrorReply(err error) bool {
	_, is := errors.AsType[redis.Error](err)
	return is
}

func isNoScript(err error) bool {
	return err != nil && strings.HasPrefix(err.Error(), "NOSCRIPT")
}

// ErrorCode returns the code of a node's error reply, such as OOM. Redis up to 6.2 and KeyDB put it
// behind the places in the script where the error came up:
//
//	ERR Error running script (call to f_5d1e): @user_script:41: @user_script: 41: -OOM command not allowed
func ErrorCode(reply string) string {
	if place := strings.LastIndex(reply, inScript); place >= 0 && strings.HasPrefix(reply, "ERR Error running") {
		_, reply, _ = strings.Cut(reply[place+len(inScript):], ": ")
		reply = strings.TrimPrefix(reply, "-")
	}
	if strings.HasPrefix(reply, "ERR The user executing the script can't") {
		return "NOPERM" // as all other versions than 7.0 call it
	}
	code, _, _ := strings.Cut(reply, " ")
	return code
}

// inScript comes before the number of a script's line.
const inScript = "@user_script:"

// A StaleError is that of a connection from the pool that has ended. Connections often end together, and
// not all show it at once, so it says nothing of the node. The call may have been done all the same.
type StaleError struct{ Err error }

func (e *StaleError) Error() string { return e.Err.Error() }
func (e *StaleError) Unwrap() error { return e.Err }

// ErrTimeout says that a node did not answer in time. It wraps no context error, because a caller
// takes those for its own deadline.
var ErrTimeout = errors.New("no answer in time")
