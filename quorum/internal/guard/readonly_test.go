package guard_test

import (
	"testing"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

func TestTheCommandLeavesAnUnusedNodeEmptyUntilItAdmitsIt(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		c := newClient(t, cli, server)
		wantIs(t, c.check(), redisnode.ErrUnused)
		wantKeys(t, server)
		wantNil(t, c.admit())
		wantNil(t, newClient(t, service, server).vote("k"))
	})
}

func TestTheCommandWithoutInfoWritesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		server.Refuse(infoDenied, "info")
		wantNil(t, newClient(t, cli, server).check())
		wantKeys(t, server)
	})
}

func TestTheCommandSaysWhyNoClientCouldUseANode(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		server.ShowReplicas(0, 1)
		wantIs(t, newClient(t, cli, server).check(), redisnode.ErrMinReplicas)
	})
}

// The operator's Redis user may run INFO, and the service's may not.
func TestTheCommandSeesANodeAsAServiceWithoutInfoDoes(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		server.Refuse(infoDenied, "info")
		wantNil(t, newClient(t, service, server).check())
		server.Refuse("", "info")
		c := newClient(t, cli, server)
		wantNil(t, c.admit())
		wantKeys(t, server, "ql:noinfo")
		if !c.logged("refuses INFO to the service") {
			t.Errorf("got the warnings %q, want one about the service's user", c.log)
		}
		server.Demote(server)
		wantIs(t, c.check(), redisnode.ErrReplica)
	})
}

func TestTheCommandDoesNotPromiseAWaitThatNoClientHasBegun(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		server.ShowReplicas(1, 0)
		wantNil(t, newClient(t, service, server).admit())
		server.ShowReplicas(0, 0)
		wantText(t, newClient(t, cli, server).check(), "no client has checked its address yet")
		wantText(t, newClient(t, service, server).check(), "resumes by itself")
	})
}
