package rediscluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// A replica that is down may have been promoted, so it counts until it is back or removed.
func TestReplicaIsDown(t *testing.T) {
	t.Parallel()
	s := newScene(t, 2, 1)
	l, replica := s.startLoad(), s.Nodes[2]
	s.awaitServers(2)
	must(t, replica.Kill())
	awaitRefusal(t, l.clients[0], "replica")
	must(t, replica.Restart(true), s.Settle(s.ctx))
	l.awaitProgress("the replica's return")

	must(t, replica.Kill())
	awaitRefusal(t, l.clients[0], "replica")
	must(t, s.Remove(s.ctx, replica))
	l.awaitProgress("the replica's removal")
}

// removeShard removes the second of two shards. Redis first makes its servers replicas of the
// slot's primary, so the node has four servers for a while, and then two.
func (s *scene) removeShard() {
	s.t.Helper()
	must(s.t, s.Drain(s.ctx, s.Nodes[1], s.Nodes[0]))
	s.awaitServers(4)
	must(s.t, s.Remove(s.ctx, s.Nodes[1], s.Nodes[3]))
}

func TestShardIsRemoved(t *testing.T) {
	t.Parallel()
	repeat(t, func(t *testing.T) error {
		s := newScene(t, 2, 1)
		l := startLoad(t, s.byAddr(s.Nodes[1], longTTL), s.byClient(longTTL))
		held := lock(t, l.clients[0], "report")
		s.removeShard()
		s.awaitServers(2)
		err := staysHeld(held, replicaGrace+longTTL+time.Second)
		l.awaitProgress("the removal of a shard")
		if err != nil {
			return fmt.Errorf("the held lock ended: %w", err)
		}
		return nil
	})
}

// Without CLUSTER NODES, a client cannot see that the servers were removed. It uses such a cluster
// only with min-replicas-to-write.
func TestControlShardIsRemovedWithoutClusterNodes(t *testing.T) {
	t.Parallel()
	s := newScene(t, 2, 1, redisproc.WithConfig("min-replicas-to-write 1"),
		redisproc.WithACL("user default on nopass ~* &* +@all -cluster|nodes"))
	l := startLoad(t, s.byAddr(s.Nodes[0], shortTTL))
	s.removeShard()
	awaitRefusal(t, l.clients[0], "#removing-redis-replicas")
	realclient.Admit(t, l.clients[0])
	l.awaitProgress("the removal of a shard, and Admit")
}
