package member

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

func TestJoiningNodeHasNoPendingWork(t *testing.T) {
	t.Parallel()
	commands := command.NewBuilder("", time.Second)
	for range 50 { // the preferred nodes are random
		nodes := []redisnode.Node{offlineNode{}, offlineNode{}, NewJoiningNode("c")}
		g := NewGroup(nodes, guard.Settings{Joining: 0b100, Clock: clock.System{}})
		g.RetryRelease(2, commands.Ping(), time.Now().Add(time.Hour), true)
		g.RetryResultWrite(2, commands.Ping(), time.Now().Add(time.Hour))
		m := g.members[2]
		m.breaker.probeIfOpen()
		if len(m.pending.queue) > 0 || m.pending.timer != nil || m.breaker.timer != nil {
			t.Fatalf("got %d pending releases or a timer, want none", len(m.pending.queue))
		}
		if got := g.preferred.nodes.Load(); got != 0b011 {
			t.Fatalf("got the preferred nodes %03b, want 011", got)
		}
	}
}
