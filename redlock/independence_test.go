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
func (f *fixture) wantRefused(p *process, reason string, nodes ...int) {
	f.Helper()
	for i, n := range p.Nodes(f.Context()) {
		want := false
		for _, j := range nodes {
			want = want || i == j
		}
		if got := n.Err != nil && strings.Contains(n.Err.Error(), reason); got != want {
			f.Errorf("node %d: %v; want %q: %v", i+1, n.Err, reason, want)
		}
	}
}

func TestIndependenceOneServerBehindTwoAddresses(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		a := f.process(redlock.Config{})
		a.addrs[1].pointTo(f.nodes[0])
		l := f.mustLock(&a.user, "k") // node 3, and the address contacted first
		refused := 0
		for _, n := range a.Nodes(f.Context()) {
			if n.Err != nil && strings.Contains(n.Err.Error(), "same server as node node") {
				refused++
			}
		}
		if refused != 1 {
			f.Errorf("%d addresses are refused, want one", refused)
		}
		f.wantErr(l.Unlock(f.Context()))
		f.nodes[2].Faults().Down(true)
		round := f.wantNoVote(f.tryLock(&a.user, "k"))
		if round.Votes > 1 {
			f.Errorf("%d votes from one server", round.Votes)
		}
	})
}

func TestIndependenceReplicas(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(f *fixture) {
		f.admitAll()
		f.nodes[0].Demote(fakenode.New("elsewhere:6379"))
		f.nodes[1].Demote(f.nodes[2])
		f.nodes[1].SetServerConfig(fakenode.ServerConfig{Primary: "node2:6379"})
		a := f.process(redlock.Config{})
		l := f.mustLock(&a.user, "k")
		f.wantRefused(a, "it is a replica", 0, 1)
		f.wantRefused(a, "of another node, node2:6379", 1)
		f.wantErr(l.Unlock(f.Context()))
		f.nodes[2].Faults().Down(true)
		f.wantNoVote(f.tryLock(&a.user, "k"))
	})
}

func TestIndependenceClusterMode(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		f.nodes[1].SetServerConfig(fakenode.ServerConfig{Cluster: true})
		a := f.process(redlock.Config{})
		f.mustLock(&a.user, "k")
		f.wantKeys("k", 2)
		f.wantRefused(a, "Redis Cluster", 1)
	})
}

func TestIndependenceEvictionWarnsOnce(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		f.nodes[1].SetServerConfig(fakenode.ServerConfig{Evicts: "allkeys-lru"})
		a := f.process(redlock.Config{})
		for range 3 {
			f.warmUp(&a.user)
			for i, n := range a.Nodes(f.Context()) {
				if n.Err != nil || len(n.Warnings) != i%2 {
					f.Errorf("node %d: %v, warnings %q; want %d", i+1, n.Err, n.Warnings, i%2)
				}
			}
		}
		if n := strings.Count(a.log.String(), "may evict any key"); n != 1 {
			f.Errorf("warned %d times, want once:\n%s", n, a.log)
		}
	})
}

// After an outage, an address may point to another server.
func TestIndependenceIsRecheckedAfterAnOutage(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		a := f.process(redlock.Config{})
		f.warmUp(&a.user)
		f.nodes[1].Faults().Down(true)
		f.wantErr(f.mustLock(&a.user, "k").Unlock(f.Context()))
		time.Sleep(time.Second)
		f.nodes[1].SetServerConfig(fakenode.ServerConfig{Cluster: true})
		f.nodes[1].Faults().Down(false)
		time.Sleep(time.Second)
		before := f.nodes[1].Count("acquire")
		f.wantErr(f.mustLock(&a.user, "k").Unlock(f.Context()))
		synctest.Wait()
		if got := f.nodes[1].Count("acquire") - before; got != 0 {
			f.Errorf("a member of a cluster was asked for a vote %d times", got)
		}
		f.nodes[1].SetServerConfig(fakenode.ServerConfig{})
		f.wantRefused(a, "Redis Cluster")
	})
}
