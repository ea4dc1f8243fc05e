package guard_test

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

const mayBePromoted = "may have been promoted" // in the error of a node without its majority

// votingPrimary returns a client of a server that votes, and has two Redis replicas.
func votingPrimary(t *testing.T, server *fakenode.Node) *client {
	t.Helper()
	server.ShowReplicas(2, 0)
	c := newClient(t, service, server)
	wantNil(t, c.admit())
	return c
}

// stoppedPrimary returns a client of a server that has lost both of its Redis replicas.
func stoppedPrimary(t *testing.T, server *fakenode.Node) *client {
	t.Helper()
	c := votingPrimary(t, server)
	server.ShowReplicas(0, 0)
	time.Sleep(11 * time.Second)
	wantText(t, c.check(), mayBePromoted)
	return c
}

func TestARedisReplicaThatOnlyAVoteHasSeenCountsForAllClients(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		c := newClient(t, service, server)
		wantNil(t, c.admit())
		server.ShowReplicas(1, 0)
		wantNil(t, c.vote("first"))
		server.FailOver()
		wantText(t, newClient(t, service, server).vote("second"), mayBePromoted)
	})
}

// After REPLICAOF, a server keeps its replication ID until it has reached its new primary.
func TestAStoppedPrimaryThatIsDemotedIsCalledAReplica(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		c := stoppedPrimary(t, server)
		server.Demote(server)
		wantIs(t, c.check(), fault.ErrReplica)
	})
}

func TestOnlyAPrimaryOutsideAClusterIsRecounted(t *testing.T) {
	for name, row := range map[string]struct {
		change func(*fakenode.Node)
		checks int
	}{
		"a primary":       {func(*fakenode.Node) {}, 1},
		"a Redis replica": {func(n *fakenode.Node) { n.Demote(n) }, 0},
		"a member of a cluster": {
			func(n *fakenode.Node) { n.SetServerConfig(fakenode.ServerConfig{Cluster: true}) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, server *fakenode.Node) {
				c := stoppedPrimary(t, server)
				row.change(server)
				wantCalls(t, server, script.Recount, row.checks, c.checkAddress)
			})
		})
	}
}

func TestAClientWithTrustReplicasDoesNotLowerTheCountOfACluster(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		careful := stoppedPrimary(t, server)
		trusting := newClient(t, guard.Settings{Guard: true, TrustReplicas: true}, server)
		trusting.route.asCluster()
		wantNil(t, trusting.vote("k"))
		wantText(t, careful.check(), mayBePromoted)
	})
}

func TestAClusterWithoutAReplicationIDDoesNotLowerItsCount(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		stoppedPrimary(t, server)
		c := newClient(t, service, server)
		c.route.hideReplicationID()
		hide := c.route.info
		c.route.info = func(text string) string { return hide(text) + "run_id:abc\r\n" }
		c.route.asCluster()
		wantText(t, c.check(), mayBePromoted)
	})
}

func TestAVoteInFlightDoesNotCountOnceTheAddressHasMoved(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		c := votingPrimary(t, server)
		c.route.afterNext(script.Acquire, func(*redisnode.Batch) {
			c.route.MoveTo(fakenode.New("b:6379"))
			c.checkAddress()
		})
		wantText(t, c.vote("k"), "that the node's address has left")
	})
}

func TestAMoveBetweenServersWithoutARunIDIsLogged(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		server.ShowReplicas(2, 0)
		c := newClient(t, service, server)
		c.route.describe = func(s *redisinfo.ServerInfo) { s.RunID = "" }
		wantNil(t, c.admit())
		c.route.MoveTo(fakenode.New("b:6379"))
		c.checkAddress()
		if !c.logged("has moved") {
			t.Errorf("got the warnings %q, want one about the move", c.log)
		}
	})
}

func TestARenewalOnAPromotedServerIsNotTakenForAnEarlyVote(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		wantNil(t, votingPrimary(t, server).vote("held"))
		promoted := server.FailOver()
		promoted.ShowReplicas(1, 0)
		c := newClient(t, service, promoted)
		wantQuarantine(t, c.check())
		wantCalls(t, promoted, script.Admit, 0, func() {
			wantQuarantine(t, c.run(c.extend("held"), c.acquire("k"))[0].Err)
		})
	})
}

func TestHeldLocksSurviveASecondQuarantineOfTheSamePrimary(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		c := votingPrimary(t, server)
		wantNil(t, c.vote("held"))
		server.Refuse("ASK 1 127.0.0.1:7001", script.Acquire.Name)
		wantText(t, c.vote("k"), "ASK")
		wantQuarantine(t, c.check())
		wantNil(t, c.run(c.extend("held"))[0].Err)
	})
}

// A request that asks for no vote needs no handshake. So its client has not yet read how much the
// server has replicated, when the reply makes it admit the dataset.
func TestRequestWithoutAHandshakeDoesNotTakeARebootForAPromotion(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		server.ShowReplicas(1, 0)
		holder := newClient(t, service, server)
		wantNil(t, holder.admit())
		wantNil(t, holder.vote("held"))
		server.FailOver()
		server.Reboot()

		c := newClient(t, service, server)
		wantText(t, c.run(c.extend("held"))[0].Err, "may have been promoted")
		time.Sleep(time.Minute)
		wantText(t, newClient(t, service, server).vote("other"), "may have been promoted")
	})
}

// The new record counts no servers, so only the client remembers that the node can fail over.
func TestAddressIsStillCheckedAfterAnOperatorAdmitsAnEmptyPrimary(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		server.ShowReplicas(1, 0)
		c := newClient(t, service, server)
		wantNil(t, c.admit())
		successor := server.FailOver()
		server.RestartEmpty()
		time.Sleep(time.Second)
		wantNil(t, newClient(t, cli, server).admit())
		wantNil(t, c.check())

		c.route.MoveTo(successor)
		c.checkAddress()
		if !c.logged("has moved") {
			t.Errorf("got the warnings %q, want one that the node has moved", c.log)
		}
	})
}
