package redlock_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

// These tests check that a client rechecks everything it has learned about a server. They break no
// connection and avoid Nodes, which always asks again.

func TestARefusedServerVotesOnceTheReasonIsGone(t *testing.T) {
	t.Parallel()
	set := func(nature fakenode.Nature) func(*fakenode.Node) {
		return func(n *fakenode.Node) { n.SetNature(nature) }
	}
	demote := func(n *fakenode.Node) { n.Demote(fakenode.New("primary:6379")) }
	for reason, change := range map[string]struct{ begin, end func(*fakenode.Node) }{
		"it is a replica": {demote, (*fakenode.Node).Promote},
		"Redis Cluster":   {set(fakenode.Nature{Cluster: true}), set(fakenode.Nature{})},
		"same server":     {set(fakenode.Nature{RunID: "one"}), set(fakenode.Nature{})},
	} {
		for _, unguarded := range []bool{false, true} {
			inBubble(t, 2, func(r *fixture) {
				r.admitAll()
				for _, n := range r.nodes {
					change.begin(n)
				}
				a := r.process(redlock.Config{DisableRestartGuard: unguarded})
				if err := r.tryLock(&a.user, "k"); err == nil || !strings.Contains(err.Error(), reason) {
					r.Fatalf("got %v, want %q", err, reason)
				}
				time.Sleep(2 * time.Second)
				r.wantNoVote(r.tryLock(&a.user, "k"))
				for _, n := range r.nodes {
					change.end(n)
				}
				if _, err := a.Lock(r.withTimeout(time.Minute), "k"); err != nil {
					r.Errorf("after %q, DisableRestartGuard %v: %v", reason, unguarded, err)
				}
			})
		}
	}
}

func TestInfoErrorDoesNotLetARefusedServerVote(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(r *fixture) {
		r.nodes[0].SetNature(fakenode.Nature{Cluster: true})
		a := r.process(redlock.Config{})
		r.wantNoVote(r.tryLock(&a.user, "k"))
		r.nodes[0].Refuse("ERR backend is not ready", "info")
		time.Sleep(2 * time.Second)
		r.wantNoVote(r.tryLock(&a.user, "k"))
	})
}

func TestAServerThatWasLoadingIsCheckedBeforeItVotes(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(r *fixture) {
		r.admitAll()
		r.nodes[0].SetNature(fakenode.Nature{Cluster: true})
		r.nodes[0].Refuse("LOADING Redis is loading the dataset in memory", "info")
		a := r.process(redlock.Config{})
		r.wantNoVote(r.tryLock(&a.user, "k"))
		r.nodes[0].Refuse("", "info")
		time.Sleep(2 * time.Second)
		r.wantNoVote(r.tryLock(&a.user, "k"))
	})
}

func TestAServerThatMovedToAnotherAddressVotesThere(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		r.admitAll()
		a := r.process(redlock.Config{})
		r.warmUp(&a.user)
		a.cut(true, 0)
		a.addrs[1].pointTo(r.nodes[0])
		if _, err := a.Lock(r.withTimeout(time.Minute), "k"); err != nil {
			r.Error(err)
		}
	})
}

func TestAServerWithTwoAddressesHasOneVoteAfterAnOutage(t *testing.T) {
	t.Parallel()
	inBubble(t, 2, func(r *fixture) {
		r.admitAll()
		a := r.process(redlock.Config{})
		a.addrs[1].pointTo(r.nodes[0])
		for _, down := range []bool{false, true, false} {
			r.nodes[0].Faults().Down(down)
			for range 3 {
				r.wantNoVote(r.tryLock(&a.user, "k"))
				time.Sleep(time.Second)
			}
		}
	})
}

func TestReplacedReplicaWarnsAndFailsOverAfterAdmit(t *testing.T) {
	t.Parallel()
	const warning = "had 2 Redis replicas and has 1"
	inBubble(t, 1, func(r *fixture) {
		primary, replica := r.nodes[0], fakenode.New("replica:6379")
		primary.ShowReplicas(2, 0)
		a := r.process(redlock.Config{})
		r.wantErr(a.Admit(r.Context()))
		want := func(replicas, logged, shown int) {
			r.Helper()
			primary.ShowReplicas(replicas, 0)
			triggerHealthCheck(primary)
			if got := strings.Count(a.log.String(), warning); got != logged {
				r.Errorf("%d replicas: logged %d times, want %d:\n%s", replicas, got, logged, a.log)
			}
			if got := a.Nodes(r.Context())[0].Warnings; len(got) != shown {
				r.Errorf("%d replicas: got warnings %q, want %d", replicas, got, shown)
			}
		}
		want(2, 0, 0)
		want(1, 1, 1) // a replica restarts
		want(2, 1, 0)
		want(1, 2, 1) // and is removed later
		want(1, 2, 1)
		r.wantErr(a.Admit(r.Context()))
		want(1, 2, 0)

		replica.Demote(primary)
		replica.Promote()
		a.addrs[0].pointTo(replica)
		if _, err := a.Lock(r.withTimeout(time.Minute), "k"); err != nil {
			r.Errorf("after the failover: %v", err)
		}
	})
}
