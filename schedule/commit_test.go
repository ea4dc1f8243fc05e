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

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/clock"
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

// releases returns the batches with a release.
func (n *tapped) releases() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(n.batches), func(b string) bool { return !strings.Contains(b, "release") })
}

func TestTheClaimIsFreedWithTheRunLockOrSoonWithoutIt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		overlap            Overlap
		nodeTimeout, takes time.Duration
		want               []string
	}{
		{OverlapAllow, 0, time.Microsecond, []string{"release"}}, // the process may end with the run
		{OverlapSkip, 0, 4 * time.Millisecond, []string{"release release"}},
		{OverlapSkip, 0, 6 * time.Millisecond, []string{"release", "release"}},
		{OverlapSkip, 8 * time.Millisecond, 2 * time.Millisecond, []string{"release", "release"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := &tapped{Node: fakenode.New("node:6379").Link()}
			made, err := bridge.NewClient(redlock.Config{NodeTimeout: c.nodeTimeout, DisableRestartGuard: true,
				Logger: slog.New(slog.DiscardHandler)}, []quorum.Node{node}, clock.System{})
			if err != nil {
				t.Fatal(err)
			}
			defer made.(*redlock.Client).Close()
			access := bridge.Open(made)
			a := &claimer{access: access, job: "job", overlap: c.overlap, turns: newTurns(access.NodeTimeout), now: time.Now}
			g, err := a.claim(t.Context(), tickAt(time.Now()))
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(c.takes)
			if g.lock != nil {
				if err := g.lock.Unlock(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			if got := node.releases(); !slices.Equal(got, c.want) {
				t.Errorf("%+v: got the batches %q", c, got)
			}
		})
	}
}
