package quorum

import (
	"errors"
	"slices"

	"github.com/quorumlock/quorumlock/internal/redisnode"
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
	return redisnode.IsErrorReply(got.err) && slices.Contains(notRun, redisnode.ErrorCode(got.err.Error()))
}

// noWrites are the error codes of a node that is up but takes no writes, whatever their keys.
var noWrites = []string{"OOM", "MISCONF", "NOREPLICAS"}

func takesNoWrites(err error) bool {
	return err != nil && redisnode.IsErrorReply(err) &&
		slices.Contains(noWrites, redisnode.ErrorCode(err.Error()))
}

// writesRefused returns the node's error if it gave no vote because it takes no writes.
func writesRefused(b *Batch) error {
	for i := range b.Calls {
		c := &b.Calls[i]
		if c.Guarded && takesNoWrites(c.Err) {
			return c.Err
		}
	}
	return nil
}
