package nodetest

import (
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/embedded"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

func TestFakeNode(t *testing.T) {
	t.Parallel()
	node := fakenode.New("fake")
	Run(t, func(*testing.T) Subject { return Subject{Node: node, Data: node} })
}

func TestFakeNodeOverLinks(t *testing.T) {
	t.Parallel()
	node := fakenode.New("fake")
	Run(t, func(t *testing.T) Subject {
		link := node.Link()
		t.Cleanup(func() { _ = link.Close() })
		return Subject{Node: link, Data: node, BreakListeners: node.BreakListeners}
	})
}

func TestMiniredis(t *testing.T) {
	t.Parallel()
	Run(t, startMiniredis)
}

func TestSmokeRedis(t *testing.T) {
	t.Parallel()
	Run(t, startRedis(t))
}

func TestMiniredisIsLikeTheFakeNode(t *testing.T) {
	t.Parallel()
	compareWithFake(t, startMiniredis(t))
}

func TestRedisIsLikeTheFakeNode(t *testing.T) {
	t.Parallel()
	compareWithFake(t, startRedis(t)(t))
}

// startMiniredis starts a server for one test case. On a shared one, each command would wait for
// the scripts of all other cases, and some of those run for seconds.
func startMiniredis(t *testing.T) Subject {
	t.Helper()
	s, client := overRedis(t, embedded.ForTest(t, 1)[0].Addr())
	s.NoReplication = true
	s.FlushScripts = func() { _ = client.ScriptFlush(t.Context()).Err() }
	return s
}

func startRedis(t *testing.T) func(t *testing.T) Subject {
	t.Helper()
	redisproc.Require(t)
	server := redisproc.ForTest(t, 1)[0]
	return func(t *testing.T) Subject {
		s, client := overRedis(t, server.Addr())
		s.FlushScripts = func() { _ = client.ScriptFlush(t.Context()).Err() }
		s.BreakListeners = func() {
			_ = client.Do(t.Context(), "CLIENT", "KILL", "TYPE",
				"pubsub").Err()
		}
		return s
	}
}
