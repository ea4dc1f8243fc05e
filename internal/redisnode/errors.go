package redisnode

import (
	"errors"
	"strings"

	"github.com/redis/go-redis/v9"
)

// IsErrorReply reports whether err is an error reply from the node. If so, the connection works.
func IsErrorReply(err error) bool {
	_, ok := errors.AsType[redis.Error](err)
	return ok
}

func isNoScript(err error) bool {
	return err != nil && strings.HasPrefix(err.Error(), "NOSCRIPT")
}

// ErrorCode returns the code of an error reply, such as OOM. Redis up to 6.2 and KeyDB put the code
// after the script location:
//
//	ERR Error running script (call to f_5d1e): @user_script:41: @user_script: 41: -OOM command not allowed
func ErrorCode(reply string) string {
	if index := strings.LastIndex(reply, scriptLinePrefix); index >= 0 &&
		strings.HasPrefix(reply, "ERR Error running") {
		_, reply, _ = strings.Cut(reply[index+len(scriptLinePrefix):], ": ")
		reply = strings.TrimPrefix(reply, "-")
	}
	for _, denial := range scriptDenials {
		if strings.HasPrefix(strings.TrimPrefix(reply, "ERR "), denial) {
			return "NOPERM"
		}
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

// replyCode returns the code of err if it is an error reply, and otherwise "".
func replyCode(err error) string {
	if err == nil || !IsErrorReply(err) {
		return ""
	}
	return ErrorCode(err.Error())
}

// IsMigrating reports whether err says that the keys of a call are being moved to another member of
// a Redis Cluster.
func IsMigrating(err error) bool {
	code := replyCode(err)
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

// ErrTimeout reports that a node did not answer in time. It wraps no context error, because callers
// would mistake that for their own deadline.
var ErrTimeout = errors.New("no answer in time")
