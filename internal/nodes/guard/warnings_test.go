package guard_test

import (
	"testing"

	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

func TestAWeakerSetupGetsItsOwnWarning(t *testing.T) {
	for want, change := range map[string]func(*route){
		"is Dragonfly": func(r *route) {
			r.describe = func(s *redisinfo.ServerInfo) { s.Dragonfly = true }
		},
		"without the dial hooks": func(r *route) { r.missesHooks = true },
	} {
		t.Run(want, func(t *testing.T) {
			inBubble(t, func(t *testing.T, server *fakenode.Node) {
				server.ShowReplicas(2, 0)
				c := newClient(t, service, server)
				change(c.route)
				wantNil(t, c.admit())
				c.checkAddress()
				if len(c.log) != 1 || !c.logged(want) {
					t.Errorf("got the warnings %q, want only one with %q", c.log, want)
				}
			})
		})
	}
}

func TestADuplicateIsNotSaidToRefuseRequests(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		settings := service
		settings.OnRefusal = func(node int, err error) {
			if err != nil {
				t.Errorf("node %d: got the refusal %q, want none", node, err)
			}
		}
		nodes := newClients(t, settings, server, server)
		wantNil(t, nodes[0].admit())
		duplicate := nodes[1]
		wantIs(t, duplicate.vote("k"), guard.ErrDuplicate)
		if !duplicate.logged(guard.ErrDuplicate.Error()) {
			t.Errorf("got the warnings %q, want one about the duplicate", duplicate.log)
		}
	})
}
