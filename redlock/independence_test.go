package redlock_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

// wantRefused fails the test unless Nodes shows the reason for exactly these nodes, counted from 0.
func (r *fixture) wantRefused(p *process, reason string, nodes ...int) {
	r.Helper()
	for i, n := range p.Nodes(r.Context()) {
		want := false
		for _, j := range nodes {
			want = want || i == j
		}
		if got := n.Err != nil && strings.Contains(n.Err.Error(), reason); got != want {
			r.Errorf("node %d: %v; want %q: %v", i+1, n.Err, reason, want)
		}
	}
}

func TestIndependenceOneServerBehindTwoAddresses(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		r.admitAll()
		a := r.process(redlock.Config{})
		a.addrs[1].pointTo(r.nodes[0])
		l := r.mustLock(&a.user, "k") // node 3, and the address contacted first
		refused := 0
		for _, n := range a.Nodes(r.Context()) {
			if n.Err != nil && strings.Contains(n.Err.Error(), "same server as node node") {
				refused++
			}
		}
		if refused != 1 {
			r.Errorf("%d addresses are refused, want one", refused)
		}
		r.wantErr(l.Unlock(r.Context()))
		r.nodes[2].Faults().Down(true)
		round := r.wantNoVote(r.tryLock(&a.user, "k"))
		if round.Votes > 1 {
			r.Errorf("%d votes from one server", round.Votes)
		}
	})
}

func TestIndependenceReplicas(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(r *fixture) {
		r.admitAll()
		r.nodes[0].Demote(fakenode.New("elsewhere:6379"))
		r.nodes[1].Demote(r.nodes[2])
		r.nodes[1].SetNature(fakenode.Nature{Primary: "node2:6379"})
		a := r.process(redlock.Config{})
		l := r.mustLock(&a.user, "k")
		r.wantRefused(a, "it is a replica", 0, 1)
		r.wantRefused(a, "of another node, node2:6379", 1)
		r.wantErr(l.Unlock(r.Context()))
		r.nodes[2].Faults().Down(true)
		r.wantNoVote(r.tryLock(&a.user, "k"))
	})
}

func TestIndependenceClusterMode(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		r.admitAll()
		r.nodes[1].SetNature(fakenode.Nature{Cluster: true})
		a := r.process(redlock.Config{})
		r.mustLock(&a.user, "k")
		r.wantKeys("k", 2)
		r.wantRefused(a, "Redis Cluster", 1)
	})
}

func TestIndependenceEvictionWarnsOnce(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		r.admitAll()
		r.nodes[1].SetNature(fakenode.Nature{Evicts: "allkeys-lru"})
		a := r.process(redlock.Config{})
		for range 3 {
			r.warmUp(&a.user)
			for i, n := range a.Nodes(r.Context()) {
				if n.Err != nil || len(n.Warnings) != i%2 {
					r.Errorf("node %d: %v, warnings %q; want %d", i+1, n.Err, n.Warnings, i%2)
				}
			}
		}
		if n := strings.Count(a.log.String(), "may evict locks"); n != 1 {
			r.Errorf("warned %d times, want once:\n%s", n, a.log)
		}
	})
}

// After an outage, an address may point to another server.
func TestIndependenceIsRecheckedAfterAnOutage(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		r.admitAll()
		a := r.process(redlock.Config{})
		r.warmUp(&a.user)
		r.nodes[1].Faults().Down(true)
		r.wantErr(r.mustLock(&a.user, "k").Unlock(r.Context()))
		time.Sleep(time.Second)
		r.nodes[1].SetNature(fakenode.Nature{Cluster: true})
		r.nodes[1].Faults().Down(false)
		time.Sleep(time.Second)
		before := r.nodes[1].Count("acquire")
		r.wantErr(r.mustLock(&a.user, "k").Unlock(r.Context()))
		synctest.Wait()
		if got := r.nodes[1].Count("acquire") - before; got != 0 {
			r.Errorf("a member of a cluster was asked for a vote %d times", got)
		}
		r.nodes[1].SetNature(fakenode.Nature{})
		r.wantRefused(a, "Redis Cluster")
	})
}
