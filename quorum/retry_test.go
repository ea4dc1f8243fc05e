package quorum_test

import (
	"context"
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum"
)

// A breaking node fails its next tries.
type breaking struct {
	quorum.Node
	mu   sync.Mutex // guards next
	next []error
}

func (n *breaking) Exec(ctx context.Context, batch *quorum.Batch) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.next) == 0 {
		return n.Node.Exec(ctx, batch)
	}
	err := n.next[0]
	n.next = n.next[1:]
	return err
}

func TestANodeDoesNotFailByConnectionsFromThePool(t *testing.T) {
	t.Parallel()
	var stale error = &redisnode.StaleError{Err: io.EOF}
	for _, c := range []struct {
		tries []error
		fails bool
	}{
		{[]error{io.EOF}, false},
		{[]error{io.EOF, io.EOF}, true},
		{slices.Repeat([]error{stale}, redisnode.MaxBatches), false},
		{[]error{stale, stale, io.EOF}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &lab{t: t, nodes: []*fakenode.Node{fakenode.New("a:1")}}
			node := &breaking{Node: l.nodes[0]}
			l.start([]quorum.Node{node})
			defer l.stop()
			l.won("first")
			node.mu.Lock()
			node.next = c.tries
			node.mu.Unlock()
			l.acquire("second")
			synctest.Wait()
			if told := l.told(); (len(told) > 0) != c.fails {
				t.Errorf("after %v: of the node was told %q, want a failure: %v", c.tries, told, c.fails)
			}
		})
	}
}
