package guardtest

import (
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// These tests check that a client rechecks everything it has learned about a server. They break no
// connection and avoid Nodes, which always asks again.

func TestARefusedServerVotesOnceTheReasonIsGone(t *testing.T) {
	t.Parallel()
	set := func(nature fakenode.ServerConfig) func(*fakenode.Node) {
		return func(n *fakenode.Node) { n.SetServerConfig(nature) }
	}
	demote := func(n *fakenode.Node) { n.Demote(fakenode.New("primary:6379")) }
	for reason, change := range map[string]struct{ begin, end func(*fakenode.Node) }{
		"it is a replica": {demote, (*fakenode.Node).Promote},
		"Redis Cluster":   {set(fakenode.ServerConfig{Cluster: true}), set(fakenode.ServerConfig{})},
		"same server":     {set(fakenode.ServerConfig{RunID: "one"}), set(fakenode.ServerConfig{})},
	} {
		for _, unguarded := range []bool{false, true} {
			fixture.InBubble(t, 2, func(f *fixture.Fake) {
				f.AdmitAll()
				for _, n := range f.Nodes {
					change.begin(n)
				}
				a := f.Process(redlock.Config{DisableRestartGuard: unguarded})
				if err := f.TryLock(&a.User, "k"); err == nil || !strings.Contains(err.Error(), reason) {
					f.Fatalf("got %v, want %q", err, reason)
				}
				time.Sleep(2 * time.Second)
				f.WantNoVote(f.TryLock(&a.User, "k"))
				for _, n := range f.Nodes {
					change.end(n)
				}
				if _, err := a.Lock(f.WithTimeout(time.Minute), "k"); err != nil {
					f.Errorf("after %q, DisableRestartGuard %v: %v", reason, unguarded, err)
				}
			})
		}
	}
}

func TestInfoErrorDoesNotLetARefusedServerVote(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		f.Nodes[0].SetServerConfig(fakenode.ServerConfig{Cluster: true})
		a := f.Process(redlock.Config{})
		f.WantNoVote(f.TryLock(&a.User, "k"))
		f.Nodes[0].Refuse("ERR backend is not ready", "info")
		time.Sleep(2 * time.Second)
		f.WantNoVote(f.TryLock(&a.User, "k"))
	})
}

func TestAServerThatWasLoadingIsCheckedBeforeItVotes(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		f.AdmitAll()
		f.Nodes[0].SetServerConfig(fakenode.ServerConfig{Cluster: true})
		f.Nodes[0].Refuse("LOADING Redis is loading the dataset in memory", "info")
		a := f.Process(redlock.Config{})
		f.WantNoVote(f.TryLock(&a.User, "k"))
		f.Nodes[0].Refuse("", "info")
		time.Sleep(2 * time.Second)
		f.WantNoVote(f.TryLock(&a.User, "k"))
	})
}

func TestAServerThatMovedToAnotherAddressVotesThere(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		a := f.Process(redlock.Config{})
		f.WarmUp(&a.User)
		a.Cut(0)
		a.Addrs[1].PointTo(f.Nodes[0])
		if _, err := a.Lock(f.WithTimeout(time.Minute), "k"); err != nil {
			f.Error(err)
		}
	})
}

func TestAServerWithTwoAddressesHasOneVoteAfterAnOutage(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 2, func(f *fixture.Fake) {
		f.AdmitAll()
		a := f.Process(redlock.Config{})
		a.Addrs[1].PointTo(f.Nodes[0])
		for _, down := range []bool{false, true, false} {
			f.Nodes[0].Faults().Down(down)
			for range 3 {
				f.WantNoVote(f.TryLock(&a.User, "k"))
				time.Sleep(time.Second)
			}
		}
	})
}

func TestReplacedReplicaWarnsAndFailsOverAfterAdmit(t *testing.T) {
	t.Parallel()
	const warning = "had 2 Redis replicas and has 1"
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		primary, replica := f.Nodes[0], fakenode.New("replica:6379")
		primary.ShowReplicas(2, 0)
		a := f.Process(redlock.Config{})
		f.WantErr(a.Admit(f.Context()))
		want := func(replicas, logged, shown int) {
			f.Helper()
			primary.ShowReplicas(replicas, 0)
			triggerHealthCheck(primary)
			if got := strings.Count(a.Log.String(), warning); got != logged {
				f.Errorf("%d replicas: logged %d times, want %d:\n%s", replicas, got, logged, a.Log)
			}
			if got := a.Nodes(f.Context())[0].Warnings; len(got) != shown {
				f.Errorf("%d replicas: got warnings %q, want %d", replicas, got, shown)
			}
		}
		want(2, 0, 0)
		want(1, 1, 1) // a replica restarts
		want(2, 1, 0)
		want(1, 2, 1) // and is removed later
		want(1, 2, 1)
		f.WantErr(a.Admit(f.Context()))
		want(1, 2, 0)

		replica.Demote(primary)
		replica.Promote()
		a.Addrs[0].PointTo(replica)
		if _, err := a.Lock(f.WithTimeout(time.Minute), "k"); err != nil {
			f.Errorf("after the failover: %v", err)
		}
	})
}
