package redlock_test

import (
	"context"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestOneServerDoesNotRenewALockTwice(t *testing.T) {
	t.Parallel()
	for name, cfg := range map[string]redlock.Config{
		"default": {}, "TrustReplicas": {TrustReplicas: true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 3, func(f *fixture) {
				f.admitAll()
				p := f.process(cfg)
				l := f.mustLock(&p.user, "k")
				time.Sleep(time.Second)
				f.nodes[2].Faults().Down(true)
				p.addrs[0].pointTo(f.nodes[1])
				f.wantErr(l.Extend(f.Context()), redlock.ErrNoQuorum)
			})
		})
	}
}

// Without the restart guard, no health check would notice that the address is back.
func TestADuplicateAnswersNoReadUntilItsAddressIsBack(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		p := f.process(redlock.Config{DisableRestartGuard: true})
		f.warmUp(&p.user)
		p.addrs[0].pointTo(f.nodes[1])
		f.wantRefused(p, "same server", 0)
		f.nodes[2].Faults().Down(true)
		_, err := p.Inspect(f.Context(), "k")
		f.wantErr(err, redlock.ErrNoQuorum)

		p.addrs[0].pointTo(f.nodes[0])
		time.Sleep(time.Second)
		_, err = p.Inspect(f.Context(), "k")
		f.wantErr(err)
	})
}

// A splitAddress has connections to two servers. One describes itself, and the other gets batches.
type splitAddress struct {
	redisnode.Node
	batches *fakenode.Link
}

func (a splitAddress) Exec(ctx context.Context, batch *redisnode.Batch) error {
	return a.batches.Exec(ctx, batch)
}

func TestAnAddressThatMovesDuringTheHandshakeGetsNoVote(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		f.nodes[2].Faults().Down(true)
		split := splitAddress{Node: f.nodes[0].Link(), batches: f.nodes[1].Link()}
		nodes := []redisnode.Node{split, f.nodes[1].Link(), f.nodes[2].Link()}
		c := openOn(f.T, redlock.Config{Logger: new(logBuffer).logger()}, nodes, &machine{})
		_, err := c.TryLock(f.Context(), "k")
		f.wantErr(err, redlock.ErrNoQuorum)
	})
}
