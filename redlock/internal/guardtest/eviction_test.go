package guardtest

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/redlock"
)

func setPolicy(f *fixture.Fake, policy string) {
	for _, n := range f.Nodes {
		n.SetServerConfig(fakenode.ServerConfig{Evicts: policy})
	}
}

// evict removes every key with a TTL, as the volatile policies can.
func evict(f *fixture.Fake) {
	for _, n := range f.Nodes {
		n.Evict(func(k fakenode.Key) bool { return k.TTL != fakenode.NoExpiry })
	}
}

// connectedUser returns a user whose health checks recur, as on real nodes.
func connectedUser(f *fixture.Fake) *fixture.User {
	var nodes []redisnode.Node
	for _, n := range f.Nodes {
		f.Admit(n, "")
		nodes = append(nodes, n.Link())
	}
	cfg := redlock.Config{Logger: slog.New(slog.DiscardHandler)}
	return &fixture.User{Client: fixture.OpenOn(f.T, cfg, fakenode.Connected(nodes),
		&fixture.SteppedClock{})}
}

func sparesOf(f *fixture.Fake) (count int) {
	for field := range f.Nodes[0].Hash("ql:node") {
		if strings.HasPrefix(field, "spare:") {
			count++
		}
	}
	return count
}

func TestAnEvictedLockKeepsItsHolder(t *testing.T) {
	t.Parallel()
	for _, guardOff := range []bool{false, true} {
		fixture.InBubble(t, 1, func(f *fixture.Fake) {
			setPolicy(f, "volatile-lru")
			cfg := redlock.Config{DisableRestartGuard: guardOff}
			l, rival := f.MustLock(f.User(cfg), "k"), f.User(cfg)
			for range 5 {
				evict(f)
				f.WantErr(f.TryLock(rival, "k"), redlock.ErrHeld)
				evict(f)
				time.Sleep(redlock.DefaultTTL / 2)
			}
			f.WantHeld(l)
			evict(f)
			realclient.Must(f, l.Unlock(f.Context()))
			f.MustLock(rival, "k")
		})
	}
}

// The client has sent no INFO yet.
func TestTheFirstCallOfAClientSeesASpare(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		setPolicy(f, "volatile-lru")
		f.MustLock(f.User(redlock.Config{Identity: "holder"}), "k")
		evict(f)
		got, err := f.User(redlock.Config{}).Inspect(f.Context(), "k")
		if err != nil || got.Holder != "holder" {
			f.Errorf("got %+v, %v; want the holder", got, err)
		}
	})
}

func TestAClientKeepsSparesIfItsFirstInfoFails(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		setPolicy(f, "volatile-lru")
		f.Nodes[0].RefuseSomeInfos(func() bool { return true })
		cfg := redlock.Config{DisableRestartGuard: true} // so that the node votes without INFO
		f.MustLock(f.User(cfg), "k")
		evict(f)
		f.WantErr(f.TryLock(f.User(cfg), "k"), redlock.ErrHeld)
	})
}

func TestSparesFollowAPolicyThatChanges(t *testing.T) {
	t.Parallel()
	const noticed = 30 * time.Second
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		holder, rival := connectedUser(f), connectedUser(f)
		l := f.MustLock(holder, "k")
		if got := sparesOf(f); got != 0 {
			f.Errorf("got %d spares with noeviction, want none", got)
		}
		setPolicy(f, "volatile-lru")
		time.Sleep(noticed)
		evict(f)
		f.WantErr(f.TryLock(rival, "k"), redlock.ErrHeld)

		setPolicy(f, "")
		time.Sleep(noticed)
		realclient.Must(f, l.Unlock(f.Context()))
		f.MustLock(connectedUser(f), "k")
		if got := sparesOf(f); got != 0 {
			f.Errorf("got %d spares after the return to noeviction, want none", got)
		}
	})
}

// The client's last description of the server is the denial, which shows no policy.
func TestAClientKeepsSparesAsSoonAsInfoIsAllowed(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		setPolicy(f, "volatile-lru")
		f.Nodes[0].Refuse("NOPERM this user has no permissions to run the 'info' command", "info")
		holder, rival := connectedUser(f), connectedUser(f)
		time.Sleep(2 * time.Second)
		f.WantErr(f.TryLock(holder, "k"), redlock.ErrNoQuorum)
		f.Nodes[0].Refuse("")
		time.Sleep(3 * time.Second)
		f.MustLock(holder, "k")
		evict(f)
		f.WantErr(f.TryLock(rival, "k"), redlock.ErrHeld)
	})
}

// The holder still keeps spares, and the operator's client has never seen an evicting policy.
func TestFreeEndsALockAfterAReturnToNoeviction(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		setPolicy(f, "volatile-lru")
		l := f.MustLock(connectedUser(f), "k")
		setPolicy(f, "")
		operator := connectedUser(f)
		time.Sleep(time.Second)
		token, _ := f.Nodes[0].Get("k")
		freed, err := sealed.Open(operator.Client).Engine.Free(f.Context(), "k", token, 1)
		if err != nil || !freed[0].Freed {
			f.Fatalf("got %+v, %v; want a freed key", freed, err)
		}
		time.Sleep(redlock.DefaultTTL)
		if l.Context().Err() == nil {
			f.Error("the holder still has the lock")
		}
	})
}

func TestAnEvictionLetsNoLaterListGrantLocks(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		setPolicy(f, "volatile-ttl")
		fleet := f.Pod("fleet", "A")
		_, err := fleet.Lock(f.Context(), "k")
		realclient.Must(f, err)
		time.Sleep(35 * time.Second)
		evict(f)
		_, err = f.Pod("later", "ABC").TryLock(f.Context(), "k")
		if !errors.Is(err, fault.OtherList) {
			f.Errorf("got %v for a held lock, want the refusal of the later list", err)
		}
	})
}

// A backup of an unused node must not give its name to the servers that are restored from it.
func TestTheNameOfAnUnusedNodeLapsesWithoutATTL(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		setPolicy(f, "volatile-ttl")
		use := func() string {
			defer f.Pod("fleet", "A").Close()
			time.Sleep(35 * time.Second)
			return f.Letter('A').Hash(fixture.ListsKey)["node"]
		}
		first := use()
		if got := use(); got != first {
			f.Errorf("got the name %q while the node is in use, want %q", got, first)
		}
		time.Sleep(time.Minute)
		if got := use(); got == first {
			f.Errorf("got the name %q again after a minute without clients", got)
		}
	})
}

// Spares can fill a cache, which then refuses all locks.
func TestAnIdleClientSweepsAFullNode(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		setPolicy(f, "volatile-lru")
		u := connectedUser(f)
		f.MustLock(u, "held")
		node := f.Nodes[0].Hash("ql:node")
		for i := range 8000 { // more pages than the test has health checks
			node[fmt.Sprint("spare:crashed ", i)] = "1000 ql1:gone/1"
		}
		f.Nodes[0].SetHash("ql:node", node, 0)
		f.Nodes[0].SetFull(true)
		time.Sleep(time.Minute)
		if got := sparesOf(f); got != 1 {
			f.Errorf("got %d spares, want only that of the held lock", got)
		}
	})
}

func TestAClientWithoutTheGuardSweepsWhileItIsUsed(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		setPolicy(f, "volatile-lru")
		u := f.User(redlock.Config{DisableRestartGuard: true})
		f.WarmUp(u)
		const trip = 100 * time.Millisecond
		fixture.DelayReplies(trip, f.Nodes...)
		f.WantErr(f.MustLock(u, "message", redlock.WithMinHold(time.Second)).Unlock(f.Context()))
		if got := sparesOf(f); got != 1 {
			f.Fatalf("got %d spares, want that of the minimum hold", got)
		}
		for range 40 {
			time.Sleep(time.Second)
			began := time.Now()
			f.WantErr(f.MustLock(u, "other").Unlock(f.Context()))
			f.WantTook(began, 2*trip, 2*trip)
		}
		if spares, sweeps := sparesOf(f), f.Nodes[0].Count("sweep"); spares != 0 || sweeps != 2 {
			f.Errorf("got %d spares after %d sweeps, want none after 2", spares, sweeps)
		}
	})
}
