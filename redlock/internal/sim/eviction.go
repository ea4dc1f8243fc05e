package sim

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// The values of Scenario.Evicts.
const (
	EvictsVolatile = "volatile-random" // any key with a TTL can vanish
	EvictsAll      = "allkeys-random"  // ql:node too, which needs DataLoss, like a flush
)

// evictKeys makes the nodes evict keys until the scenario ends, often all nodes at once.
func (cl *cluster) evictKeys() {
	r := cl.rand(evictionStream)
	for cl.pause(upTo(r, pick(r, cl.NodeTimeout/4, cl.TTL/4, cl.TTL))) {
		nodes := pick(r, cl.nodes, cl.nodes[r.IntN(len(cl.nodes)):])
		for _, n := range nodes {
			keys := n.Evict(func(k fakenode.Key) bool {
				if k.TTL == fakenode.NoExpiry {
					return cl.Evicts == EvictsAll && r.IntN(16) == 0
				}
				return r.IntN(4) > 0
			})
			cl.counts.Evictions.Add(int64(len(keys)))
			cl.checker.record("faults", fmt.Sprintf("%s evicts %q", n.Name(), keys), nil)
		}
		cl.checker.Check()
	}
}

// liveSpares returns the keys that have a spare that has not expired.
func liveSpares(n *fakenode.Node) (keys []string) {
	for field, spare := range n.Hash("ql:node") {
		key, isSpare := strings.CutPrefix(field, "spare:")
		text, _, _ := strings.Cut(spare, " ")
		if expiry, _ := strconv.ParseInt(text, 10, 64); isSpare && expiry >= n.Now().UnixMilli() {
			keys = append(keys, key)
		}
	}
	return keys
}
