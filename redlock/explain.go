package redlock

import (
	"errors"
	"fmt"
	"strings"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/safetext"
)

// explanations say in words what a Redis error code means for a lock, and what to do.
var explanations = []struct{ code, words string }{
	{"MOVED", "not an independent node: it belongs to a Redis Cluster"},
	{"ASK", "not an independent node: it belongs to a Redis Cluster"},
	{"CROSSSLOT", "not an independent node: it belongs to a Redis Cluster"},
	{"CLUSTERDOWN", "not an independent node: it belongs to a Redis Cluster"},
	{"READONLY", "a replica or a read-only server"},
	{"NOAUTH", "requires a password (note the colon in redis://:password@host)"},
	{"WRONGPASS", "refused the password"},
	{"NOPERM", "the user lacks permissions, see docs/operating.md"},
	{"WRONGTYPE", "the name is in use for something that is not a lock"},
	{"OOM", "out of memory"},
	{"MISCONF", "refuses writes"},
	{"LOADING", "still loading its data"},
	{"BUSY", "busy running a script"},
	{"NOREPLICAS", "refuses writes without enough replicas"},
	{"ERR unknown command", "does not run scripts; it may be a sentinel or a proxy"},
	{"MASTERDOWN", "a replica that has lost its primary"},
}

// explain puts words before a node's error reply. The reply itself stays below them, as text that can
// be shown: a node can answer anything.
func explain(err error) error {
	text := err.Error()
	var reply interface {
		error
		RedisError() // go-redis marks what a server answered by it
	}
	if errors.As(err, &reply) {
		text = reply.Error() // what stands before it are words of ours
	}
	code := redisnode.ErrorCode(text)
	for _, e := range explanations {
		if e.code == code || strings.HasPrefix(text, e.code+" ") {
			err = fmt.Errorf("%s: %w", e.words, err)
			break
		}
	}
	return safetext.Error(err)
}
