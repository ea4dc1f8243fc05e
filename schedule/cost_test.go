package schedule

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/door"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
)

// A tapped node notes the scripts of each batch.
type tapped struct {
	quorum.Node
	mu      sync.Mutex // guards batches
	batches []string
}

func (n *tapped) Exec(ctx context.Context, batch *quorum.Batch) error {
	var scripts []string
	for _, call := range batch.Calls {
		scripts = append(scripts, call.Command.Script.Name)
	}
	n.mu.Lock()
	n.batches = append(n.batches, strings.Join(scripts, " "))
	n.mu.Unlock()
	return n.Node.Exec(ctx, batch)
}

// take returns the batches since the last call.
func (n *tapped) take() (batches []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	batches, n.batches = n.batches, nil
	return batches
}

func TestTheClaimIsFreedWithTheRunLockOrSoonWithoutIt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		nodeTimeout, takes time.Duration
		want               []string // once the tick is granted
	}{
		{0, 4 * time.Millisecond, []string{"release release"}},
		{0, 6 * time.Millisecond, []string{"release", "release"}},
		{8 * time.Millisecond, 2 * time.Millisecond, []string{"release", "release"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := &tapped{Node: fakenode.New("node:6379").Link()}
			made, err := door.NewClient(redlock.Config{NodeTimeout: c.nodeTimeout, DisableRestartGuard: true,
				Logger: slog.New(slog.DiscardHandler)}, []quorum.Node{node}, clock.System{})
			if err != nil {
				t.Fatal(err)
			}
			defer made.(*redlock.Client).Close()
			access := door.Open(made)
			a := &claimer{access: access, job: "job", turns: newTurns(access.NodeTimeout), now: time.Now}
			g, err := a.claim(t.Context(), tickAt(time.Now()))
			if err != nil {
				t.Fatal(err)
			}
			node.take()
			time.Sleep(c.takes)
			if err := g.lock.Unlock(t.Context()); err != nil {
				t.Fatal(err)
			}
			if got := node.take(); !slices.Equal(got, c.want) {
				t.Errorf("NodeTimeout %v, a run of %v: got the batches %q, want %q", c.nodeTimeout, c.takes, got, c.want)
			}
		})
	}
}
