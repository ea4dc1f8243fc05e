package redlock_test

import (
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

func (f *fixture) setPolicy(policy string) {
	for _, n := range f.nodes {
		n.SetServerConfig(fakenode.ServerConfig{Evicts: policy})
	}
}

// evict removes every key with a TTL, as the volatile policies can.
func (f *fixture) evict() {
	for _, n := range f.nodes {
		n.Evict(func(k fakenode.Key) bool { return k.TTL != fakenode.NoExpiry })
	}
}

// connectedUser returns a user whose health checks recur, as on real nodes.
func (f *fixture) connectedUser() *user {
	var nodes []redisnode.Node
	for _, n := range f.nodes {
		f.admit(n, "")
		nodes = append(nodes, n.Link())
	}
	cfg := redlock.Config{Logger: slog.New(slog.DiscardHandler)}
	return &user{Client: openOn(f.T, cfg, fakenode.Connected(nodes), &steppedClock{})}
}

func (f *fixture) spares() (count int) {
	for field := range f.nodes[0].Hash("ql:node") {
		if strings.HasPrefix(field, "spare:") {
			count++
		}
	}
	return count
}

func TestAnEvictedLockKeepsItsHolder(t *testing.T) {
	t.Parallel()
	for _, guardOff := range []bool{false, true} {
		inBubble(t, 1, func(f *fixture) {
			f.setPolicy("volatile-lru")
			cfg := redlock.Config{DisableRestartGuard: guardOff}
			l, rival := f.mustLock(f.user(cfg), "k"), f.user(cfg)
			for range 5 {
				f.evict()
				f.wantErr(f.tryLock(rival, "k"), redlock.ErrHeld)
				f.evict()
				time.Sleep(redlock.DefaultTTL / 2)
			}
			f.wantHeld(l)
			f.evict()
			realclient.Must(f, l.Unlock(f.Context()))
			f.mustLock(rival, "k")
		})
	}
}

// The client has sent no INFO yet.
func TestTheFirstCallOfAClientSeesASpare(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		f.setPolicy("volatile-lru")
		f.mustLock(f.user(redlock.Config{Identity: "holder"}), "k")
		f.evict()
		got, err := f.user(redlock.Config{}).Inspect(f.Context(), "k")
		if err != nil || got.Holder != "holder" {
			f.Errorf("got %+v, %v; want the holder", got, err)
		}
	})
}

func TestAClientKeepsSparesIfItsFirstInfoFails(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		f.setPolicy("volatile-lru")
		f.nodes[0].RefuseSomeInfos(func() bool { return true })
		cfg := redlock.Config{DisableRestartGuard: true} // so that the node votes without INFO
		f.mustLock(f.user(cfg), "k")
		f.evict()
		f.wantErr(f.tryLock(f.user(cfg), "k"), redlock.ErrHeld)
	})
}

func TestSparesFollowAPolicyThatChanges(t *testing.T) {
	t.Parallel()
	const noticed = 30 * time.Second
	inBubble(t, 1, func(f *fixture) {
		holder, rival := f.connectedUser(), f.connectedUser()
		l := f.mustLock(holder, "k")
		if got := f.spares(); got != 0 {
			f.Errorf("got %d spares with noeviction, want none", got)
		}
		f.setPolicy("volatile-lru")
		time.Sleep(noticed)
		f.evict()
		f.wantErr(f.tryLock(rival, "k"), redlock.ErrHeld)

		f.setPolicy("")
		time.Sleep(noticed)
		realclient.Must(f, l.Unlock(f.Context()))
		f.mustLock(f.connectedUser(), "k")
		if got := f.spares(); got != 0 {
			f.Errorf("got %d spares after the return to noeviction, want none", got)
		}
	})
}

// The client's last description of the server is the denial, which shows no policy.
func TestAClientKeepsSparesAsSoonAsInfoIsAllowed(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		f.setPolicy("volatile-lru")
		f.nodes[0].Refuse("NOPERM this user has no permissions to run the 'info' command", "info")
		holder, rival := f.connectedUser(), f.connectedUser()
		time.Sleep(2 * time.Second)
		f.wantErr(f.tryLock(holder, "k"), redlock.ErrNoQuorum)
		f.nodes[0].Refuse("")
		time.Sleep(3 * time.Second)
		f.mustLock(holder, "k")
		f.evict()
		f.wantErr(f.tryLock(rival, "k"), redlock.ErrHeld)
	})
}

// The holder still keeps spares, and the operator's client has never seen an evicting policy.
func TestFreeEndsALockAfterAReturnToNoeviction(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		f.setPolicy("volatile-lru")
		l := f.mustLock(f.connectedUser(), "k")
		f.setPolicy("")
		operator := f.connectedUser()
		time.Sleep(time.Second)
		token, _ := f.nodes[0].Get("k")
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
	onVotingNodes(t, func(f *fixture) {
		f.setPolicy("volatile-ttl")
		fleet := f.pod("fleet", "A")
		_, err := fleet.Lock(f.Context(), "k")
		realclient.Must(f, err)
		time.Sleep(35 * time.Second)
		f.evict()
		_, err = f.pod("later", "ABC").TryLock(f.Context(), "k")
		if !errors.Is(err, fault.OtherList) {
			f.Errorf("got %v for a held lock, want the refusal of the later list", err)
		}
	})
}

// A backup of an unused node must not give its name to the servers that are restored from it.
func TestTheNameOfAnUnusedNodeLapsesWithoutATTL(t *testing.T) {
	t.Parallel()
	onVotingNodes(t, func(f *fixture) {
		f.setPolicy("volatile-ttl")
		use := func() string {
			defer f.pod("fleet", "A").Close()
			time.Sleep(35 * time.Second)
			return f.letter('A').Hash(listsKey)["node"]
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
	inBubble(t, 1, func(f *fixture) {
		f.setPolicy("volatile-lru")
		u := f.connectedUser()
		f.mustLock(u, "held")
		node := f.nodes[0].Hash("ql:node")
		for i := range 8000 { // more pages than the test has health checks
			node[fmt.Sprint("spare:crashed ", i)] = "1000 ql1:gone/1"
		}
		f.nodes[0].SetHash("ql:node", node, 0)
		f.nodes[0].SetFull(true)
		time.Sleep(time.Minute)
		if got := f.spares(); got != 1 {
			f.Errorf("got %d spares, want only that of the held lock", got)
		}
	})
}

func TestAClientWithoutTheGuardSweepsWhileItIsUsed(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		f.setPolicy("volatile-lru")
		u := f.user(redlock.Config{DisableRestartGuard: true})
		f.warmUp(u)
		const trip = 100 * time.Millisecond
		delayReplies(trip, f.nodes...)
		f.wantErr(f.mustLock(u, "message", redlock.WithMinHold(time.Second)).Unlock(f.Context()))
		if got := f.spares(); got != 1 {
			f.Fatalf("got %d spares, want that of the minimum hold", got)
		}
		for range 40 {
			time.Sleep(time.Second)
			began := time.Now()
			f.wantErr(f.mustLock(u, "other").Unlock(f.Context()))
			f.wantTook(began, 2*trip, 2*trip)
		}
		if spares, sweeps := f.spares(), f.nodes[0].Count("sweep"); spares != 0 || sweeps != 2 {
			f.Errorf("got %d spares after %d sweeps, want none after 2", spares, sweeps)
		}
	})
}

func TestRealNodeWithNoevictionPaysNothingForSpares(t *testing.T) {
	t.Parallel()
	const locks = 200
	line := regexp.MustCompile(`cmdstat_(\w+):calls=(\d+)`)
	for policy, want := range map[string]int{"noeviction": 9, "volatile-lru": 12} {
		f := onRealNodes(t, 1, redisproc.WithConfig("maxmemory-policy "+policy))
		c := f.admitted(redlock.Config{})
		f.mustUnlock(f.mustLock(c, "k"))
		realclient.Do(t, f.servers[0], "CONFIG", "RESETSTAT")
		for range locks {
			f.mustUnlock(f.mustLock(c, "k"))
		}
		stats, commands := realclient.Do(t, f.servers[0], "INFO", "commandstats"), 0
		for _, m := range line.FindAllStringSubmatch(stats, -1) {
			if calls, _ := strconv.Atoi(m[2]); m[1] != "evalsha" && m[1] != "info" {
				commands += calls
			}
		}
		if got := commands / locks; got != want {
			t.Errorf("%s: got %d commands for a lock, want %d:\n%s", policy, got, want, stats)
		}
	}
}
