package guard_test

import (
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

func TestAFailingNodeRenewsNothingOnAServerThatAnotherHasTaken(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		nodes := newClients(t, service, server, server)
		failing, other := nodes[0], nodes[1]
		wantNil(t, failing.admit())
		wantNil(t, failing.vote("k"))
		failing.ReleaseServer()
		wantNil(t, other.check())
		wantIs(t, failing.run(failing.extend("k"))[0].Err, guard.ErrDuplicate)
	})
}

// This proxy shows its run_id in the whole INFO, but no ID in the sections that a vote reads.
func TestAServerWhoseVotesShowNoIDIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		c := newClient(t, service, server)
		c.route.hideReplicationID()
		wantText(t, c.admit(), "neither master_replid nor run_id")
		wantText(t, c.vote("k"), "neither master_replid nor run_id")
	})
}

func TestOnlyADuplicateInAClusterGetsAdviceAboutClusters(t *testing.T) {
	for name, cluster := range map[string]bool{"a cluster": true, "a single server": false} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, server *fakenode.Node) {
				nodes := newClients(t, service, server, server)
				if cluster {
					nodes[0].route.asCluster()
					nodes[1].route.asCluster()
				}
				wantNil(t, nodes[0].admit())
				err := nodes[1].vote("k")
				wantIs(t, err, guard.ErrDuplicate)
				if err != nil && strings.Contains(err.Error(), "list only one member") != cluster {
					t.Errorf("got %v; want advice about clusters: %v", err, cluster)
				}
			})
		})
	}
}

func TestASentinelIsRefusedWithoutTheGuardToo(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		c := newClient(t, unguarded, server)
		c.route.describe = func(s *redisinfo.ServerInfo) { s.Role = "sentinel" }
		wantText(t, c.vote("k"), "it is a sentinel")
	})
}
