package rediscluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// In a scene of two primaries with a replica each, Nodes[2] is the replica of the slot's primary.

// Two services with different tags live on different shards, and only one of them waits.
func TestPrimaryIsKilled(t *testing.T) {
	t.Parallel()
	s := newScene(t, 2, 1)
	neighbor := s.otherSlot(1)
	l, neighborLoad, before := s.startLoad(), neighbor.startLoad(), neighbor.admission()
	s.awaitServers(2)
	must(t, s.Nodes[0].Kill())
	neighborLoad.awaitProgress("the kill of another shard's primary")
	promoted := time.Now()
	must(t, s.Takeover(s.ctx, s.Nodes[2]))
	l.awaitProgress("a kill and a failover")
	if took, want := time.Since(promoted), shortTTL+promotionDelay; took < want {
		t.Errorf("locks went on %v after the failover, want a quarantine of %v", took, want)
	}
	must(t, s.Nodes[0].Restart(true), s.Settle(s.ctx))
	l.awaitProgress("the old primary's return")
	neighborLoad.awaitProgress("another shard's failover")
	if got := neighbor.admission(); got != before {
		t.Errorf("the other shard started a quarantine: got %s, want %s", got, before)
	}
}

// After the thaw, the old primary executes what it was sent before it learns of its successor.
func TestPrimaryIsFrozen(t *testing.T) {
	t.Parallel()
	s := newScene(t, 2, 1)
	l := s.startLoad()
	s.awaitServers(2)
	must(t, s.Nodes[0].Freeze(), s.Takeover(s.ctx, s.Nodes[2]))
	l.awaitProgress("a freeze and a failover")
	must(t, s.Nodes[0].Thaw(), s.Settle(s.ctx))
	l.awaitProgress("the thaw")
}

func TestPrimaryRestartsWithoutData(t *testing.T) {
	t.Parallel()
	s := newScene(t, 2, 0)
	l := s.startLoad()
	must(t, s.Nodes[0].Kill(), s.Nodes[0].Restart(true))
	l.awaitProgress("a restart")
}

func TestManualFailoverAndBack(t *testing.T) {
	t.Parallel()
	s := newScene(t, 2, 1)
	l := s.startLoad()
	must(t, s.Failover(s.ctx, s.Nodes[2]))
	l.awaitProgress("CLUSTER FAILOVER")
	must(t, s.Takeover(s.ctx, s.Nodes[0]))
	l.awaitProgress("CLUSTER FAILOVER TAKEOVER")
}

// Only here does the cluster detect a failure by itself. On a busy machine it may also fail over
// without a reason. So the scenes assume no roles, and expect progress only with all members back.
func TestAutomaticFailover(t *testing.T) {
	t.Parallel()
	type step func(s *scene, primary *redisproc.Node) error
	for name, fault := range map[string]struct{ begin, end step }{
		"kill": {
			func(_ *scene, n *redisproc.Node) error { return n.Kill() },
			func(_ *scene, n *redisproc.Node) error { return n.Restart(true) },
		},
		"partition": {
			func(s *scene, n *redisproc.Node) error { return s.Partition(n) },
			func(s *scene, _ *redisproc.Node) error { return s.Partition() },
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t, 3, 1, redisproc.WithPartitions(), redisproc.WithConfig(
				"cluster-node-timeout 5000", "cluster-allow-replica-migration no"))
			l := s.startLoad()
			must(t, s.Settle(s.ctx))
			old := s.primary()
			must(t, fault.begin(s, old))
			eventually(t, "the replica is promoted", func() error {
				return realclient.Equal(s.primary() != old, true)
			})
			must(t, fault.end(s, old))
			l.awaitProgress("an automatic failover")
		})
	}
}

// The quarantine at the new primary starts without a call, so it is over when a call comes.
func TestIdleClientsFollowAFailover(t *testing.T) {
	t.Parallel()
	for name, failOver := range map[string]func(*scene) error{
		"manual": func(s *scene) error { return s.Failover(s.ctx, s.Nodes[2]) },
		"kill": func(s *scene) error {
			return errors.Join(s.Nodes[0].Kill(), s.Takeover(s.ctx, s.Nodes[2]))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newScene(t, 2, 1)
			b := a.otherSlot(0)
			clients := map[*scene]*redlock.Client{
				a: admitted(t, a.byAddr(a.Nodes[0], shortTTL)),
				b: admitted(t, b.byClient(shortTTL)),
			}
			a.awaitServers(2)
			b.awaitServers(2)
			must(t, failOver(a))
			for s := range clients {
				eventually(t, "an idle client admits the new primary", func() error {
					id := do(t, s.Nodes[2], "HGET", s.prefix+keyspace.Node, "id")
					info := do(t, s.Nodes[2], "INFO", "replication")
					return realclient.Equal(strings.Contains(info, "master_replid:"+id), true)
				})
			}
			for _, client := range clients {
				lock(t, client, "report")
			}
		})
	}
}

// loseWrite promotes a replica that lacks a held lock.
func loseWrite(t *testing.T, guard bool) (contest, error) {
	s := newScene(t, 2, 1)
	old, replica := s.Nodes[0], s.Nodes[2]
	cfg := s.byAddr(s.Nodes[1], longTTL)
	cfg.DisableRestartGuard = !guard
	holder, rival := admitted(t, cfg), connect(t, cfg)
	if guard {
		s.awaitServers(2)
	}

	do(t, replica, "CONFIG", "SET", "masteruser", "nobody", "masterauth", "wrong")
	do(t, old, "CLIENT", "KILL", "TYPE", "replica")
	held, err := holder.TryLock(s.ctx, "report", redlock.WithoutRenewal()) // within replicaGrace
	if err != nil {
		return contest{}, err
	}
	must(t, old.Kill(), s.Takeover(s.ctx, replica))
	must(t, realclient.Equal(do(t, replica, "EXISTS", s.prefix+"report"), "0"))
	return contend(t, rival, held), nil
}

func TestPromotedReplicaLacksALock(t *testing.T) {
	t.Parallel()
	repeat(t, func(t *testing.T) error {
		c, err := loseWrite(t, true)
		c.wantSafe(t, "after the failover")
		return err
	})
}

func TestControlPromotedReplicaWithoutRestartGuard(t *testing.T) {
	t.Parallel()
	repeat(t, func(t *testing.T) error {
		c, err := loseWrite(t, false)
		return errors.Join(err, c.wantTwoHolders())
	})
}

func TestOneNodeOfThreeFailsOver(t *testing.T) {
	t.Parallel()
	repeat(t, func(t *testing.T) error {
		s, plain := newScene(t, 2, 1), redisproc.ForTest(t, 1)[0]
		second := redisproc.ClusterForTest(t, 1, 0).Nodes[0]
		cfg := realclient.Config(s.prefix, longTTL, s.Nodes[1].Addr(), second.Addr(), plain.Addr())
		l := startLoad(t, cfg, cfg)
		s.awaitServers(2)
		held := lock(t, l.clients[0], "report")
		must(t, s.Nodes[0].Kill())
		l.awaitProgress("the kill of one node's primary")
		must(t, s.Takeover(s.ctx, s.Nodes[2]))
		eventually(t, "the cluster votes again", func() error {
			return l.clients[0].Nodes(s.ctx)[0].Err
		})
		if held.Remaining() <= 0 {
			return fmt.Errorf("%v ended", held)
		}
		must(t, plain.Kill())
		l.awaitProgress("the kill of another node")
		return nil
	})
}
