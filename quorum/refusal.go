package quorum

import (
	"errors"
	"slices"
	"strings"
)

// notRun are the error codes of nodes that changed nothing: they refused the script as a whole, or
// its first write.
var notRun = []string{
	"NOAUTH", "WRONGPASS", "LOADING", "BUSY", "READONLY", "MISCONF", "OOM", "NOREPLICAS",
	"MASTERDOWN", "MOVED", "ASK", "CROSSSLOT", "CLUSTERDOWN", "TRYAGAIN", "NOSCRIPT",
}

// neverRan reports whether the node surely did nothing of what it was asked. NOPERM and WRONGTYPE
// are not among these errors: they can come after the first write.
func neverRan(got answer) bool {
	if got.unsent {
		return true
	}
	if got.err == nil || got.void {
		return false
	}
	if errors.Is(got.err, errNoVotes) {
		return true
	}
	return isErrorReply(got.err) && slices.Contains(notRun, ErrorCode(got.err.Error()))
}

// noWrites are the error codes of a node that is up but takes no writes, whatever their keys.
var noWrites = []string{"OOM", "MISCONF", "NOREPLICAS"}

// writesRefused returns the node's error if it gave no vote because it takes no writes.
func (b *Batch) writesRefused() error {
	for i := range b.Calls {
		c := &b.Calls[i]
		if c.Guarded && c.Err != nil && isErrorReply(c.Err) &&
			slices.Contains(noWrites, ErrorCode(c.Err.Error())) {
			return c.Err
		}
	}
	return nil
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
