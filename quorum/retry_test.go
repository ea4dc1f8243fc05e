package quorum_test

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum"
)

// A breaking node loses its connection at so many tries.
type breaking struct {
	quorum.Node
	warm   bool
	breaks atomic.Int32
}

func (n *breaking) Exec(ctx context.Context, batch *quorum.Batch) error {
	batch.Unchecked = n.warm && batch.FirstTry
	if n.breaks.Add(-1) >= 0 {
		return io.EOF
	}
	return n.Node.Exec(ctx, batch)
}

func TestABatchHasTwoTriesOverConnectionsThatWereChecked(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		warm   bool
		breaks int32
		fails  bool
	}{{false, 1, false}, {false, 2, true}, {true, 2, false}, {true, 3, true}} {
		synctest.Test(t, func(t *testing.T) {
			l := &lab{t: t, nodes: []*fakenode.Node{fakenode.New("a:1")}}
			node := &breaking{Node: l.nodes[0], warm: c.warm}
			l.start([]quorum.Node{node})
			defer l.stop()
			l.won("first")
			node.breaks.Store(c.breaks)
			l.acquire("second")
			synctest.Wait()
			if told := l.told(); (len(told) > 0) != c.fails {
				t.Errorf("%+v: of the node was told %q", c, told)
			}
		})
	}
}
