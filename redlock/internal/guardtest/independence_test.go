package guardtest

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// wantRefused fails the test unless Nodes shows the reason for exactly these nodes, counted from 0.
func wantRefused(f *fixture.Fake, p *fixture.Process, reason string, nodes ...int) {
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
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		a := f.Process(redlock.Config{})
		a.Addrs[1].PointTo(f.Nodes[0])
		l := f.MustLock(&a.User, "k") // node 3, and the address contacted first
		refused := 0
		for _, n := range a.Nodes(f.Context()) {
			if n.Err != nil && strings.Contains(n.Err.Error(), "same server as node node") {
				refused++
			}
		}
		if refused != 1 {
			f.Errorf("%d addresses are refused, want one", refused)
		}
		f.WantErr(l.Unlock(f.Context()))
		f.Nodes[2].Faults().Down(true)
		round := f.WantNoVote(f.TryLock(&a.User, "k"))
		if round.Votes > 1 {
			f.Errorf("%d votes from one server", round.Votes)
		}
	})
}

func TestIndependenceReplicas(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		f.AdmitAll()
		f.Nodes[0].Demote(fakenode.New("elsewhere:6379"))
		f.Nodes[1].Demote(f.Nodes[2])
		f.Nodes[1].SetServerConfig(fakenode.ServerConfig{Primary: "node2:6379"})
		a := f.Process(redlock.Config{})
		l := f.MustLock(&a.User, "k")
		wantRefused(f, a, "it is a replica", 0, 1)
		wantRefused(f, a, "of another node, node2:6379", 1)
		f.WantErr(l.Unlock(f.Context()))
		f.Nodes[2].Faults().Down(true)
		f.WantNoVote(f.TryLock(&a.User, "k"))
	})
}

func TestIndependenceClusterMode(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		f.Nodes[1].SetServerConfig(fakenode.ServerConfig{Cluster: true})
		a := f.Process(redlock.Config{})
		f.MustLock(&a.User, "k")
		f.WantKeys("k", 2)
		wantRefused(f, a, "Redis Cluster", 1)
	})
}

func TestIndependenceEvictionWarnsOnce(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		f.Nodes[1].SetServerConfig(fakenode.ServerConfig{Evicts: "allkeys-lru"})
		a := f.Process(redlock.Config{})
		for range 3 {
			f.WarmUp(&a.User)
			for i, n := range a.Nodes(f.Context()) {
				if n.Err != nil || len(n.Warnings) != i%2 {
					f.Errorf("node %d: %v, warnings %q; want %d", i+1, n.Err, n.Warnings, i%2)
				}
			}
		}
		if n := strings.Count(a.Log.String(), "may evict any key"); n != 1 {
			f.Errorf("warned %d times, want once:\n%s", n, a.Log)
		}
	})
}

// After an outage, an address may point to another server.
func TestIndependenceIsRecheckedAfterAnOutage(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		a := f.Process(redlock.Config{})
		f.WarmUp(&a.User)
		f.Nodes[1].Faults().Down(true)
		f.WantErr(f.MustLock(&a.User, "k").Unlock(f.Context()))
		time.Sleep(time.Second)
		f.Nodes[1].SetServerConfig(fakenode.ServerConfig{Cluster: true})
		f.Nodes[1].Faults().Down(false)
		time.Sleep(time.Second)
		before := f.Nodes[1].Count("acquire")
		f.WantErr(f.MustLock(&a.User, "k").Unlock(f.Context()))
		synctest.Wait()
		if got := f.Nodes[1].Count("acquire") - before; got != 0 {
			f.Errorf("a member of a cluster was asked for a vote %d times", got)
		}
		f.Nodes[1].SetServerConfig(fakenode.ServerConfig{})
		wantRefused(f, a, "Redis Cluster")
	})
}
