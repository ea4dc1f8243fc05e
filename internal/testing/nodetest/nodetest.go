package nodetest

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
)

// A Subject is a node under test, with direct access to its data.
type Subject struct {
	Node quorum.Node
	Data Data

	// NoReplication says that the node refuses INFO replication.
	NoReplication bool

	// ForgetScripts empties the node's script cache at any time; nil if it has none.
	ForgetScripts func()

	// BreakListeners ends the connections of all listeners; nil if that cannot be done.
	BreakListeners func()
}

// Data gives access to a node's keys. If that fails, so does the test. A key of another type counts
// as missing.
type Data interface {
	Get(key string) (text string, ok bool)
	HGet(key, field string) (text string, ok bool)
	TTL(key string) time.Duration            // -1: no end; -2: no such key
	Set(key, text string, ttl time.Duration) // zero: no end
	SetHash(key string, fields map[string]string, ttl time.Duration)
}

// What Data.TTL returns for a key that never expires, and for one that does not exist.
const (
	noEnd time.Duration = -1
	noKey time.Duration = -2
)

// Run runs the suite against a node. open is called once for each claim. It may return the same
// node each time, because every claim uses its own names.
func Run(t *testing.T, open func(t *testing.T) Subject) {
	t.Helper()
	for _, c := range forgetClaims {
		t.Run("scripts/"+c.name, func(t *testing.T) { c.check(newAsker(t, open(t))) })
	}
	t.Run("a subscription that breaks", func(t *testing.T) { breaks(newAsker(t, open(t))) })
	for _, group := range []struct {
		name   string
		claims []claim
	}{
		{"acquire", acquireClaims},
		{"register", registerClaims},
		{"guard", guardClaims},
		{"admit", admitClaims},
		{"holder", holderClaims},
		{"tick", tickClaims},
		{"note", noteClaims},
		{"job list", jobListClaims},
		{"late", lateClaims},
		{"names", nameClaims},
		{"batch", batchClaims},
		{"listener", listenerClaims},
		{"queue", queueClaims},
	} {
		t.Run(group.name, func(t *testing.T) {
			t.Parallel()
			for _, c := range group.claims {
				t.Run(c.name, func(t *testing.T) {
					t.Parallel()
					c.check(newAsker(t, open(t)))
				})
			}
		})
	}
}

// A claim is one thing that must be true of every node, with a check for it.
type claim struct {
	name  string
	check func(*asker)
}
