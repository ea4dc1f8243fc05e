package redlock_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

// pooled returns a process that has used the fixture's only node through a pool.
func (f *fixture) pooled() (*process, *fakenode.Pool) {
	f.Helper()
	p, pool := &process{machine: &machine{}, log: &logBuffer{}}, fakenode.NewPool(f.nodes[0])
	p.Client = openOn(f.T, redlock.Config{TTL: replicaTTL, Logger: p.log.logger()},
		[]redisnode.Node{pool}, p.machine)
	f.warmUp(&p.user)
	return p, pool
}

// outwaitQuarantine keeps the processes asking for longer than a quarantine.
func (f *fixture) outwaitQuarantine(all ...*process) {
	for range 8 {
		for _, p := range all {
			_, _ = p.TryLock(f.Context(), "probe", redlock.WithoutRenewal())
		}
		time.Sleep(promotedQuarantine / 4)
	}
}

// inPair runs a test on one node with a Redis replica.
func inPair(t *testing.T, test func(f *fixture, primary *fakenode.Node)) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		f.admitAll()
		f.nodes[0].ShowReplicas(1, 0)
		test(f, f.nodes[0])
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
				inPair(t, func(f *fixture, old *fakenode.Node) {
					stays, _ := f.pooled()
					moves, pool := f.pooled()
					promoted := old.FailOver()
					var sent atomic.Int32
					pool.Route(func() *fakenode.Node {
						return []*fakenode.Node{promoted, old}[route>>(sent.Add(1)-1)&1]
					})
					f.contest(time.Second, stays, moves)
					later(old)
					f.outwaitQuarantine(stays, moves)
					f.mustLock(&moves.user, "later")
					_, err := stays.TryLock(f.Context(), "later")
					f.wantNoVote(err)
				})
			})
		}
	}
}

func TestReplacedPrimaryIsReportedAndCostsNoQuarantine(t *testing.T) {
	inPair(t, func(f *fixture, old *fakenode.Node) {
		p, pool := f.pooled()
		promoted := old.FailOver()
		pool.PointTo(promoted)
		f.outwaitQuarantine(p)
		pool.PointTo(old)
		_, err := p.TryLock(f.Context(), "k")
		f.wantNoVote(err)
		if log := p.log.String(); !strings.Contains(log, "ConnMaxLifetime") {
			f.Errorf("got the log %q, want a warning about the replaced primary", log)
		}
		pool.PointTo(promoted)
		time.Sleep(time.Second)
		f.mustLock(&p.user, "k", redlock.WithoutRenewal())

		pool.PointTo(old) // the failover is undone, and the replica follows again
		old.ShowReplicas(1, 0)
		f.outwaitQuarantine(p)
		f.mustLock(&p.user, "k")
	})
}

func TestBackupOfAPromotedServerCostsNoPause(t *testing.T) {
	inPair(t, func(f *fixture, old *fakenode.Node) {
		p, pool := f.pooled()
		promoted := old.FailOver()
		pool.PointTo(promoted)
		f.outwaitQuarantine(p)
		held := f.mustLock(&p.user, "held")
		for _, event := range []string{"expired backlog", "backup"} {
			promoted.ChangeReplicationID()
			if err := held.Extend(f.Context()); err != nil {
				f.Errorf("%s: Extend: %v", event, err)
			}
			f.mustLock(&p.user, event)
		}
	})
}
