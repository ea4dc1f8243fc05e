package integration

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/quorumlock/quorumlock/integration/internal/monotonic"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
)

// Each scenario is a sequence of faults in which one safety rule alone prevents two holders. The
// mutants in mutants/table_history.go remove those rules, and so show that the history checker
// notices a bug in the product.
func TestScenariosHaveLegalHistories(t *testing.T) {
	t.Parallel()
	long.Test(t)
	for name, tc := range map[string]struct {
		nodes            int
		ttl, nodeTimeout time.Duration
		scenario         func(r *recorder, cfg redlock.Config)
	}{
		"disjoint nodes":     {5, 30 * time.Second, time.Second, disjointNodesScenario},
		"foreign release":    {5, 30 * time.Second, time.Second, foreignReleaseScenario},
		"extend after flush": {5, 6 * time.Second, time.Second, extendAfterFlushScenario},
		"repair race":        {3, 80 * time.Second, 20 * time.Second, repairRaceScenario},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &recorder{fixture: newFixture(t, tc.nodes)}
			r.admittedClient(redlock.Config{TTL: tc.ttl})
			// With this DriftFactor, a lock WithoutRenewal sends no extend that the scenario lacks.
			tc.scenario(r, redlock.Config{TTL: tc.ttl, NodeTimeout: tc.nodeTimeout, DriftFactor: 0.01})
			file := "scenario-" + strings.ReplaceAll(name, " ", "-")
			result, htmlPath, err := r.history.check(file)
			r.must(err)
			if result != porcupine.Ok {
				t.Errorf("porcupine says %v, want Ok; see %s", result, htmlPath)
			}
		})
	}
}

// A recorder builds a history from the steps of a test, all on the lock "k".
type recorder struct {
	*fixture
	history history
}

// tryLock makes one attempt, records it, and reports whether it succeeded.
func (r *recorder) tryLock(
	client int, c *redlock.Client, opts ...redlock.LockOption,
) (*redlock.Lock, bool) {
	e := entry{Client: client, Kind: kindAcquired, Name: "k", Call: monotonic.Now()}
	l, err := c.TryLock(r.Context(), "k", opts...)
	e.Return = monotonic.Now()
	if err != nil {
		e.Kind = kindFailed
	} else {
		e.Token = l.Token()
	}
	r.history.entries = append(r.history.entries, e)
	return l, err == nil
}

// observe records that the lock is still held, if it is.
func (r *recorder) observe(client int, l *redlock.Lock) {
	e := entry{Client: client, Kind: kindHeld, Name: "k", Token: l.Token(), Call: monotonic.Now()}
	if l.Remaining() > 0 {
		e.Return = monotonic.Now()
		r.history.entries = append(r.history.entries, e)
	}
}

// disjointNodesScenario lets two clients reach disjoint sets of nodes.
func disjointNodesScenario(r *recorder, cfg redlock.Config) {
	a, toA := r.isolatedClient(cfg)
	b, toB := r.isolatedClient(cfg)
	each(r.fixture, 3, toA, (*Proxy).Cut)
	each(r.fixture, 2, toB[3:], (*Proxy).Cut)
	first, ok := r.tryLock(0, a, redlock.WithoutRenewal())
	r.tryLock(1, b, redlock.WithoutRenewal())
	if ok {
		r.observe(0, first)
	}
}

// foreignReleaseScenario lets a contender try a held lock and lose the replies. The contender then
// releases the keys that it might have acquired.
func foreignReleaseScenario(r *recorder, cfg redlock.Config) {
	a := r.newClient(cfg)
	b, toB := r.isolatedClient(cfg)
	first, ok := r.tryLock(0, a, redlock.WithoutRenewal())
	if !ok {
		r.Fatal("the first client did not get the lock")
	}
	each(r.fixture, 3, toB, (*Proxy).LoseReplies)
	r.tryLock(1, b)
	each(r.fixture, 3, toB, (*Proxy).Heal)
	for end := time.Now().Add(10 * time.Second); time.Now().Before(end); {
		if _, ok := r.tryLock(2, a, redlock.WithoutRenewal()); ok {
			break
		}
	}
	r.observe(0, first)
}

// extendAfterFlushScenario flushes a majority while the lock is held. The holder extends the lock
// once, before those nodes vote again. A later extend could repair its key on some of them before
// the contender has all their votes.
func extendAfterFlushScenario(r *recorder, cfg redlock.Config) {
	a, b := r.newClient(cfg), r.newClient(cfg)
	first, ok := r.tryLock(0, a, redlock.WithoutRenewal())
	if !ok {
		r.Fatal("the first client did not get the lock")
	}
	r.sendToNodes(3, "FLUSHALL")
	flushedAt, extended := time.Now(), false
	r.waitFor(4*cfg.TTL, "the contender got the lock", func() bool {
		if !extended && time.Since(flushedAt) > cfg.TTL*2/3 {
			extended = true
			_ = first.Extend(r.Context())
		}
		_, ok := r.tryLock(1, b, redlock.WithoutRenewal())
		return ok
	})
	r.observe(0, first)
}

// repairRaceScenario lets a node vote for the contender and then lose its data, before the
// contender has its other votes. An extend from the first holder then reaches that node. All of
// this must happen within NodeTimeout, because the contender waits no longer than that for its
// votes.
func repairRaceScenario(r *recorder, cfg redlock.Config) {
	a, toA := r.isolatedClient(cfg)
	b := r.newClient(cfg)
	for _, c := range []*redlock.Client{a, b} { // so that both clients know the nodes
		l := r.lockWithin(cfg.NodeTimeout, c, "k")
		r.unlock(l)
		r.waitKeyGone(cfg.NodeTimeout, "k")
	}
	// Set the fencing counter to the same value on all nodes. The counters start slightly apart, at
	// the times when the nodes were admitted. If they differed, the contender would need to raise
	// the counter on the node that lost its key, and would fail.
	ahead := time.Now().Add(2 * cfg.TTL).UnixMicro()
	r.sendToNodes(3, "HSET", "ql:h:k", "token", ahead)
	first, ok := r.tryLock(0, a, redlock.WithoutRenewal(),
		redlock.WithTTL(cfg.NodeTimeout+2*time.Second))
	if !ok {
		r.Fatal("the first client did not get the lock")
	}
	r.waitOnAllNodes(b, "k")
	r.must(toA[2].Cut())
	r.sendToNodes(1, "DEL", "k") // a minority may lose the key

	// Freeze the last node while it still has the first holder's key, so that it answers the
	// contender only after that key has expired.
	left, err := r.Nodes[2].Do(r.Context(), "PTTL", "k")
	r.must(err)
	ends := time.Now().Add(time.Duration(left.(int64)) * time.Millisecond)
	r.waitFor(cfg.TTL, "the key is about to expire", func() bool {
		return time.Until(ends) < cfg.NodeTimeout-time.Second
	})
	r.must(r.Nodes[2].Pause())
	contenderDone := make(chan struct{})
	go func() { // nothing else is recorded until this returns
		defer close(contenderDone)
		r.tryLock(1, b, redlock.WithoutRenewal())
	}()
	r.waitFor(cfg.NodeTimeout, "the contender has a vote", func() bool {
		owner, err := r.Nodes[0].Do(r.Context(), "GET", "k")
		return err == nil && owner != nil
	})
	// Once this call is answered, the contender has received the vote. A retry would come too late.
	_, err = b.TryLock(r.Context(), "barrier")
	r.must(err)
	each(r.fixture, 1, r.Nodes, (*Node).Kill)
	each(r.fixture, 1, r.Nodes, (*Node).StartEmpty)
	for first.Remaining() > 0 {
		ctx, cancel := context.WithTimeout(r.Context(), 200*time.Millisecond)
		err := first.Extend(ctx)
		cancel()
		if err == nil {
			break
		}
	}
	r.waitFor(cfg.NodeTimeout, "the first holder's key has expired",
		func() bool { return time.Until(ends) < 0 })
	r.must(r.Nodes[2].Unpause())
	<-contenderDone
	r.observe(0, first)
}
