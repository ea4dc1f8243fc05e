package guardtest

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// pooled returns a process that has used the fixture's only node through a pool.
func pooled(f *fixture.Fake) (*fixture.Process, *fakenode.Pool) {
	f.Helper()
	p, pool := &fixture.Process{Machine: &fixture.Machine{}, Log: &fixture.LogBuffer{}},
		fakenode.NewPool(f.Nodes[0])
	p.Client = fixture.OpenOn(f.T, redlock.Config{TTL: replicaTTL, Logger: p.Log.Logger()},
		[]redisnode.Node{pool}, p.Machine)
	f.WarmUp(&p.User)
	return p, pool
}

// outwaitQuarantine keeps the processes asking for longer than a quarantine.
func outwaitQuarantine(f *fixture.Fake, all ...*fixture.Process) {
	for range 8 {
		for _, p := range all {
			_, _ = p.TryLock(f.Context(), "probe", redlock.WithoutRenewal())
		}
		time.Sleep(promotedQuarantine / 4)
	}
}

// inPair runs a test on one node with a Redis replica.
func inPair(t *testing.T, test func(f *fixture.Fake, primary *fakenode.Node)) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		f.AdmitAll()
		f.Nodes[0].ShowReplicas(1, 0)
		test(f, f.Nodes[0])
	})
}

// Each bit of a route sends one of the first messages after a failover to the old primary.
func TestMixedPoolLeavesOnePrimary(t *testing.T) {
	t.Parallel()
	for name, later := range map[string]func(*fakenode.Node){
		"keeps running":     func(*fakenode.Node) {},
		"frees its backlog": (*fakenode.Node).ChangeReplicationID,
		"restarts":          (*fakenode.Node).Restart,
	} {
		for route := range 32 {
			t.Run(fmt.Sprintf("the old primary %s, route %05b", name, route), func(t *testing.T) {
				inPair(t, func(f *fixture.Fake, old *fakenode.Node) {
					stays, _ := pooled(f)
					moves, pool := pooled(f)
					promoted := old.FailOver()
					var sent atomic.Int32
					pool.Route(func() *fakenode.Node {
						return []*fakenode.Node{promoted, old}[route>>(sent.Add(1)-1)&1]
					})
					runContest(f, time.Second, stays, moves)
					later(old)
					outwaitQuarantine(f, stays, moves)
					f.MustLock(&moves.User, "later")
					_, err := stays.TryLock(f.Context(), "later")
					f.WantNoVote(err)
				})
			})
		}
	}
}

func TestReplacedPrimaryIsReportedAndCostsNoQuarantine(t *testing.T) {
	inPair(t, func(f *fixture.Fake, old *fakenode.Node) {
		p, pool := pooled(f)
		promoted := old.FailOver()
		pool.PointTo(promoted)
		outwaitQuarantine(f, p)
		pool.PointTo(old)
		_, err := p.TryLock(f.Context(), "k")
		f.WantNoVote(err)
		if log := p.Log.String(); !strings.Contains(log, "ConnMaxLifetime") {
			f.Errorf("got the log %q, want a warning about the replaced primary", log)
		}
		pool.PointTo(promoted)
		time.Sleep(time.Second)
		f.MustLock(&p.User, "k", redlock.WithoutRenewal())

		pool.PointTo(old) // the failover is undone, and the replica follows again
		old.ShowReplicas(1, 0)
		outwaitQuarantine(f, p)
		f.MustLock(&p.User, "k")
	})
}

func TestBackupOfAPromotedServerCostsNoPause(t *testing.T) {
	inPair(t, func(f *fixture.Fake, old *fakenode.Node) {
		p, pool := pooled(f)
		promoted := old.FailOver()
		pool.PointTo(promoted)
		outwaitQuarantine(f, p)
		held := f.MustLock(&p.User, "held")
		for _, event := range []string{"expired backlog", "backup"} {
			promoted.ChangeReplicationID()
			if err := held.Extend(f.Context()); err != nil {
				f.Errorf("%s: Extend: %v", event, err)
			}
			f.MustLock(&p.User, event)
		}
	})
}
