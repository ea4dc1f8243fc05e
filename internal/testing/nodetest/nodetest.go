package nodetest

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A Subject is a node under test, with direct access to its data.
type Subject struct {
	Node redisnode.Node
	Data Data

	// NoReplication is true if the node refuses INFO replication.
	NoReplication bool

	// FlushScripts empties the node's script cache. It may be called at any time. It is nil if the
	// node has no cache.
	FlushScripts func()

	// BreakListeners breaks the connections of all listeners. It is nil if the node cannot do that.
	BreakListeners func()
}

// Data gives direct access to a node's keys. A failed access fails the test. A key of another type
// counts as missing.
type Data interface {
	Get(key string) (text string, ok bool)
	HGet(key, field string) (text string, ok bool)
	TTL(key string) time.Duration            // -1: no expiry; -2: no such key
	Set(key, text string, ttl time.Duration) // zero: no expiry
	SetHash(key string, fields map[string]string, ttl time.Duration)
}

// The values that Data.TTL returns for a key that never expires and for a key that does not exist.
const (
	noExpiry time.Duration = -1
	noKey    time.Duration = -2
)

// Run runs the suite against a node. open is called once for each test case. It may return the same
// node each time, because every case uses its own names.
func Run(t *testing.T, open func(t *testing.T) Subject) {
	t.Helper()
	for _, c := range scriptCacheCases {
		t.Run("scripts/"+c.name, func(t *testing.T) { c.check(newFixture(t, open(t))) })
	}
	t.Run("a broken subscription",
		func(t *testing.T) { testBrokenSubscription(newFixture(t, open(t))) })
	for _, group := range []struct {
		name  string
		cases []testCase
	}{
		{"acquire", acquireCases},
		{"fencing", counterCases},
		{"forget", forgetCases},
		{"guard", guardCases},
		{"admit", admitCases},
		{"keep", keepCases},
		{"failover", failoverCases},
		{"holder", holderCases},
		{"tick", tickCases},
		{"history", historyCases},
		{"conflict", conflictCases},
		{"pruned", prunedCases},
		{"job list", jobListCases},
		{"node lists", nodeListCases},
		{"roster", rosterCases},
		{"late", lateCases},
		{"marks", markCases},
		{"spares", spareCases},
		{"control", controlCases},
		{"names", nameCases},
		{"batch", batchCases},
		{"listener", listenerCases},
		{"queue", queueCases},
	} {
		t.Run(group.name, func(t *testing.T) {
			t.Parallel()
			for _, c := range group.cases {
				t.Run(c.name, func(t *testing.T) {
					t.Parallel()
					c.check(newFixture(t, open(t)))
				})
			}
		})
	}
}

// A testCase checks one property that every node must have.
type testCase struct {
	name  string
	check func(*fixture)
}
