package sim

import (
	"fmt"
	"strconv"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/nodetest"
)

const rivalToken = "ql1:rival/1"

// A rival is an imagined client that wants one name. It runs the real scripts, on forks of the
// nodes. Its clock is far behind, so it gets the smallest fencing token that a node can issue.
type rival struct {
	keys    nodetest.Keys
	ttl     time.Duration
	guarded bool
	evicts  bool // the nodes may evict keys
}

// fork copies what a server knows about the name. A running server that may evict keys does so at
// the worst moment, which is now. The fork then has a key only if a script sets it again from its
// spare.
func (r rival) fork(s source) fakenode.Fork {
	if !r.evicts || s.ended {
		return s.server.Fork(r.keys.Lock, r.keys.Hash, r.keys.Node)
	}
	f := s.server.Fork(r.keys.Node)
	succeeds(f, nodetest.Extend(r.keys, rivalToken, r.ttl, 0))
	// The checks imitate a late release by changing the key, which must then have no spare.
	if node := f.Hash(r.keys.Node); node != nil {
		delete(node, "spare:"+r.keys.Lock)
		f.SetHash(r.keys.Node, node, 0)
	}
	return f
}

// admit shows a new dataset to the restart guard, which usually starts a quarantine.
func (r rival) admit(f fakenode.Fork) {
	if id, _ := f.HGet(r.keys.Node, "id"); r.guarded && id != f.ReplicationID() {
		dataset := nodetest.Dataset{Identity: f.ReplicationID(), Process: f.Process()}
		succeeds(f, nodetest.Admit(r.keys, r.ttl, 0, "", dataset))
	}
}

// acquires reports whether the fork grants the name.
func (r rival) acquires(f fakenode.Fork) bool {
	acquire := nodetest.Acquire{Keys: r.keys, Token: rivalToken, TTL: r.ttl, MaxTTL: r.ttl,
		Proposed: 1, FloorAge: unharmed, CounterTTL: unharmed}
	if r.guarded {
		acquire.Identity = f.ReplicationID()
	}
	r.admit(f)
	return succeeds(f, acquire.Command())
}

// acquiresAfterAny runs late requests in order, and reports whether the fork grants the name after
// one of them.
func (r rival) acquiresAfterAny(f fakenode.Fork, late []fakenode.Request) bool {
	for _, request := range late {
		_, _ = f.Run(request)
		if r.acquires(f) {
			return true
		}
	}
	return false
}

// resumes reports whether the fork accepts the handle of an owner token.
func (r rival) resumes(f fakenode.Fork, owner string) bool {
	identity := ""
	if r.guarded {
		identity = f.ReplicationID()
	}
	r.admit(f)
	return succeeds(f, nodetest.SwapOn(identity, r.keys, owner, rivalToken, r.ttl, unharmed))
}

// counter returns the fork's fencing counter, or 0 if it has none.
func (r rival) counter(f fakenode.Fork) uint64 {
	text, _ := f.HGet(r.keys.Hash, "token")
	counter, _ := strconv.ParseUint(text, 10, 64)
	return counter
}

// succeeds runs a command of the rival. An error must not pass for a refusal, or a change of a
// script's arguments would silently turn the checks off.
func succeeds(f fakenode.Fork, c *script.Command) bool {
	reply, err := f.Run(fakenode.RequestOf(c))
	if err != nil && !redisnode.HasCode(err, "READONLY") {
		panic(fmt.Sprintf("the rival's %s on %s: %v", c.Script.Name, f.Name(), err))
	}
	return err == nil && reply[0] == script.Done
}
