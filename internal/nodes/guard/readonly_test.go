package guard_test

import (
	"testing"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

const (
	infoDenied = "NOPERM this user has no permissions to run the 'info' command"
	loading    = "LOADING Redis is loading the dataset in memory"
)

func TestTheCommandLeavesAnUnusedNodeEmptyUntilItAdmitsIt(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		c := newClient(t, cli, server)
		wantIs(t, c.check(), fault.ErrUnused)
		wantKeys(t, server)
		wantNil(t, c.admit())
		wantNil(t, newClient(t, service, server).vote("k"))
	})
}

func TestTheCommandWithoutInfoWritesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		server.Refuse(infoDenied, "info")
		wantText(t, newClient(t, cli, server).check(), "it denies INFO")
		wantKeys(t, server)
	})
}

func TestTheCommandSaysWhyNoClientCouldUseANode(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		server.ShowReplicas(0, 1)
		wantIs(t, newClient(t, cli, server).check(), fault.TooFewReplicas)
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
