package rediscluster

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// split takes a lock, cuts the slot's primary and its followers off from the cluster, and promotes
// another replica. The old primary keeps taking writes, because the node timeout is long. split
// returns the lock, and a client of the new primary.
func (s *scene) split(
	trustReplicas bool, promoted *redisproc.Node, followers ...*redisproc.Node,
) (*redlock.Lock, *redlock.Client) {
	s.t.Helper()
	old := s.Nodes[0]
	holder, rival := s.pinned(old, longTTL), s.pinned(promoted, longTTL)
	holder.TrustReplicas, rival.TrustReplicas = trustReplicas, trustReplicas
	held := lock(s.t, admitted(s.t, holder), "report")
	if !trustReplicas {
		s.awaitServers(2 + len(followers))
	}
	must(s.t, s.Partition(append(followers, old)...), s.Takeover(s.ctx, promoted))
	return held, connect(s.t, rival)
}

func TestPrimaryOnTheMinoritySideStopsVoting(t *testing.T) {
	t.Parallel()
	s := newScene(t, 2, 1, redisproc.WithPartitions())
	held, rival := s.split(false, s.Nodes[2])
	contend(t, rival, held).wantSafe(t, "with two primaries")
	do(t, s.Nodes[0], "SET", s.prefix+"probe", "Redis itself has not stopped the old primary")
	awaitRefusal(t, connect(t, s.pinned(s.Nodes[0], longTTL)), "replica")
}

func TestControlMinoritySideWithTrustReplicas(t *testing.T) {
	t.Parallel()
	repeat(t, func(t *testing.T) error {
		s := newScene(t, 2, 1, redisproc.WithPartitions())
		held, rival := s.split(true, s.Nodes[2])
		return contend(t, rival, held).wantTwoHolders()
	})
}

// Two of the shard's three servers go on together. The cluster lists no replica of the third, as
// after the removal of replicas. It still must not vote.
func TestOneOfThreeServersIsPromoted(t *testing.T) {
	t.Parallel()
	repeat(t, func(t *testing.T) error {
		s := newScene(t, 1, 2, redisproc.WithPartitions())
		held, rival := s.split(false, s.Nodes[1], s.Nodes[2])
		awaitRefusal(t, rival, "replica")
		end := time.Now().Add(longTTL + promotionDelay + 5*time.Second)
		for time.Now().Before(end) {
			if won, err := rival.TryLock(s.ctx, "other"); !errors.Is(err, redlock.ErrNoQuorum) {
				t.Fatalf("the promoted server voted: got %v, %v", won, err)
			}
			if err := staysHeld(held, 500*time.Millisecond); err != nil {
				return fmt.Errorf("the other two servers did not go on: %w", err)
			}
		}
		return nil
	})
}

// As above, but another shard has a spare replica, which Redis gives to the promoted server. Both
// primaries then have two of three servers, until the node timeout stops the old one.
func TestLimitPromotedServerGetsAnotherReplica(t *testing.T) {
	t.Parallel()
	repeat(t, func(t *testing.T) error {
		s := newScene(t, 2, 2, redisproc.WithPartitions())
		held, rival := s.split(false, s.Nodes[2], s.Nodes[4])
		return contend(t, rival, held).wantTwoHolders()
	})
}
