package guardtest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

const (
	slotPrefix = "{app}:"
	slotTTL    = 3 * time.Second
)

// A slotRoute is one client's route to the primary of a slot. It stands in for a ClusterNode, with
// in-memory nodes as the members.
type slotRoute struct {
	redisnode.Defaults

	mu      sync.Mutex // guards the fields below
	primary *fakenode.Node
	members string                 // the reply to CLUSTER NODES
	asked   int                    // for CLUSTER NODES
	before  func(*redisnode.Batch) // may change the route before a batch is sent
	plain   bool                   // the server is not a member of a cluster
}

func (r *slotRoute) change(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

// list sets CLUSTER NODES to the primary, its replicas and further lines.
func (r *slotRoute) list(replicas int, further string) {
	r.change(func() {
		r.members = "me :0@0 myself,master - 0 0 1 connected 0-16383\n" + further
		for i := range replicas {
			r.members += fmt.Sprintf("r%d :0@0 slave me 0 0 1 connected\n", i)
		}
	})
}

func (r *slotRoute) current() (primary *fakenode.Node) {
	r.change(func() { primary = r.primary })
	return primary
}

func (r *slotRoute) timesAsked() (asked int) {
	r.change(func() { asked = r.asked })
	return asked
}

func (r *slotRoute) Exec(ctx context.Context, batch *redisnode.Batch) error {
	r.change(func() {
		if r.before != nil {
			r.before(batch)
		}
		if batch.WantMembers {
			batch.Members, r.asked = r.members, r.asked+1
		}
	})
	primary := r.current()
	if batch.Server = primary.Name(); batch.OnlyAt != "" && batch.OnlyAt != batch.Server {
		calls := batch.Calls
		calls[0].Err, batch.Calls = errors.New("not sent"), nil
		defer func() { batch.Calls = calls }()
	}
	return primary.Exec(ctx, batch)
}

func (r *slotRoute) Describe(ctx context.Context) (redisinfo.ServerInfo, error) {
	primary := r.current()
	info, err := primary.Describe(ctx)
	info.Cluster, info.FollowsSlot, info.Server = !r.plain, !r.plain, primary.Name()
	return info, err
}

func (r *slotRoute) Listen(f func(redisnode.Event)) redisnode.Listener {
	return r.current().Listen(f)
}
func (r *slotRoute) Name() string { return "127.0.0.1:7000" }
func (r *slotRoute) Fresh() bool  { return false }
func (r *slotRoute) Close() error { return nil }

func slotClient(t *testing.T, node redisnode.Node, prefix string) *redlock.Client {
	t.Helper()
	cfg := redlock.Config{Prefix: prefix, TTL: slotTTL, Logger: slog.New(slog.DiscardHandler)}
	return fixture.OpenOn(t, cfg, []redisnode.Node{node}, clock.System{})
}

// votingShard returns a client of a primary that votes and has this many replicas.
func votingShard(t *testing.T, replicas int) (*redlock.Client, *slotRoute) {
	t.Helper()
	route := &slotRoute{primary: fakenode.New("primary")}
	route.primary.ShowReplicas(replicas, 0)
	route.list(replicas, "")
	client := slotClient(t, route, slotPrefix)
	if err := client.Admit(t.Context()); err != nil {
		t.Fatal(err)
	}
	return client, route
}

// tryFor takes and releases a lock every 100 ms. It returns how often it got the lock, and the last
// error.
func tryFor(t *testing.T, client *redlock.Client, d time.Duration) (grants int, last error) {
	for range d / (100 * time.Millisecond) {
		lock, err := client.TryLock(t.Context(), "probe")
		if last = err; err == nil {
			grants++
			lock.Unlock(t.Context())
		}
		time.Sleep(100 * time.Millisecond)
	}
	return grants, last
}

func TestAbandonedMigrationRestartsTheQuarantine(t *testing.T) {
	t.Parallel()
	for _, reply := range []string{"ASK 0 127.0.0.1:7001", "TRYAGAIN rehashing"} {
		synctest.Test(t, func(t *testing.T) {
			client, route := votingShard(t, 0)
			route.primary.Refuse(reply, "acquire")
			_, err := tryFor(t, client, 2*time.Second)
			if !strings.Contains(fmt.Sprint(err), "being moved") {
				t.Errorf("during the migration: %v", err)
			}
			route.primary.Refuse("", "acquire")
			if grants, _ := tryFor(t, client, slotTTL-200*time.Millisecond); grants != 0 {
				t.Errorf("%s: %d grants within MaxTTL, want none", reply, grants)
			}
			if _, err := tryFor(t, client, time.Second); err != nil {
				t.Errorf("after MaxTTL: %v", err)
			}
		})
	}
}

func TestAdmissionStaysWithTheServerThatItQuotes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		client, owner := votingShard(t, 0)
		route := &slotRoute{primary: fakenode.New("other member")}
		route.before = func(batch *redisnode.Batch) {
			if len(batch.Calls) > 0 { // the admission
				route.primary = owner.primary
			}
		}
		for _, c := range []*redlock.Client{slotClient(t, route, slotPrefix), client} {
			if grants, err := tryFor(t, c, time.Second); grants != 10 {
				t.Errorf("%d of 10 grants, and %v; want no new quarantine", grants, err)
			}
		}
	})
}

func TestRemovedReplicasStopCounting(t *testing.T) {
	t.Parallel()
	for _, busy := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			client, route := votingShard(t, 3)
			held, err := client.TryLock(t.Context(), "held")
			if err != nil {
				t.Fatal(err)
			}
			route.primary.ShowReplicas(1, 0)
			route.list(1, "empty :0@0 master - 0 0 0 connected\n")
			if !busy {
				time.Sleep(20 * time.Second)
			} else if grants, err := tryFor(t, client, 20*time.Second); grants != 200 {
				t.Errorf("%d of 200 grants, and %v", grants, err)
			}
			if held.Remaining() <= 0 {
				t.Errorf("with other callers: %t; the held lock was lost", busy)
			}
		})
	}
}

func TestListedReplicaStillCounts(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*slotRoute){
		"listed":    func(*slotRoute) {},
		"malformed": func(r *slotRoute) { r.change(func() { r.members = "me myself,master\n" }) },
		"refused":   func(r *slotRoute) { r.change(func() { r.members = "" }) },
	} {
		synctest.Test(t, func(t *testing.T) {
			client, route := votingShard(t, 1)
			change(route)
			route.primary.ShowReplicas(0, 0)
			_, err := tryFor(t, client, 15*time.Second)
			want, resumesIn := "denies CLUSTER NODES", 7*time.Second
			if name == "listed" {
				want, resumesIn = "replica does not answer", 3*time.Second
			}
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: got %v, want %q", name, err, want)
			}
			if asked := route.timesAsked() - 1; asked > 16 { // apart from the first admission
				t.Errorf("%s: CLUSTER NODES was sent %d times in 15 s", name, asked)
			}
			route.list(0, "")
			if _, err := tryFor(t, client, resumesIn); err != nil {
				t.Errorf("%s: after the replica's removal: %v", name, err)
			}
		})
	}
}

func TestPlainServerKeepsItsServerCount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		route := &slotRoute{primary: fakenode.New("primary"), plain: true}
		route.primary.ShowReplicas(1, 0)
		route.list(0, "")
		client := slotClient(t, route, slotPrefix)
		if err := client.Admit(t.Context()); err != nil {
			t.Fatal(err)
		}
		route.primary.ShowReplicas(0, 0)
		_, err := tryFor(t, client, 15*time.Second)
		if asked := route.timesAsked(); err == nil || asked != 0 {
			t.Errorf("got %v after %d times CLUSTER NODES, want no vote and none", err, asked)
		}
	})
}

// The old primary and its other replica may still be a majority of the three servers.
func TestPromotedOneOfThreeDoesNotVoteAlone(t *testing.T) {
	t.Parallel()
	for _, restarted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			_, old := votingShard(t, 2)
			route := &slotRoute{primary: fakenode.New("promoted")}
			route.primary.Demote(old.primary)
			route.primary.Promote()
			route.list(0, "") // the operator has made it forget the others
			if restarted {
				route.primary.Restart()
				route.list(0, "old :0@0 master - 0 0 1 connected\n"+
					"r :0@0 slave old 0 0 1 connected\n")
			}
			client := slotClient(t, route, slotPrefix)
			if grants, _ := tryFor(t, client, 25*time.Second); grants != 0 {
				t.Errorf("restarted: %t; %d grants, want none", restarted, grants)
			}
		})
	}
}

func TestSlotMovesToAShardWithoutReplicas(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		client, route := votingShard(t, 2)
		target := fakenode.New("target")
		target.RestartFromSnapshot(route.primary.Snapshot())
		route.change(func() { route.primary = target })
		route.list(0, "source :0@0 master - 0 0 1 connected 5\n")
		if grants, _ := tryFor(t, client, slotTTL+13*time.Second); grants != 0 {
			t.Errorf("%d grants during the quarantine", grants)
		}
		if _, err := tryFor(t, client, time.Second); err != nil {
			t.Errorf("after the quarantine: %v", err)
		}
	})
}

// A cut-off primary answers, and the admission that checks its replicas reaches its successor.
func TestSuccessorDoesNotVouchForTheOldPrimary(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		client, route := votingShard(t, 1)
		old := route.primary
		tryFor(t, client, time.Second)
		next := &slotRoute{primary: fakenode.New("successor")}
		next.primary.Demote(old)
		next.primary.Promote()
		old.ShowReplicas(0, 0)
		if _, err := tryFor(t, slotClient(t, next, slotPrefix), 20*time.Second); err != nil {
			t.Fatal(err)
		}
		route.change(func() {
			route.before = func(batch *redisnode.Batch) {
				if batch.OnlyAt != "" { // an admission
					route.primary = next.primary
				}
			}
		})
		if _, err := slotClient(t, next, slotPrefix).TryLock(t.Context(), "report"); err != nil {
			t.Fatal(err)
		}
		if _, err := client.TryLock(t.Context(), "report"); err == nil {
			t.Error("two holders")
		}
	})
}

func TestMemberThatWasAReplicaVotesAfterItsPromotion(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		route := &slotRoute{primary: fakenode.New("replica")}
		route.primary.Demote(fakenode.New("primary"))
		client := slotClient(t, route, slotPrefix)
		if grants, _ := tryFor(t, client, time.Second); grants != 0 {
			t.Errorf("%d grants from a replica", grants)
		}
		route.primary.Promote()
		if _, err := tryFor(t, client, 20*time.Second); err != nil {
			t.Errorf("after the promotion: %v", err)
		}
	})
}

func TestClusterMemberErrorSaysWhatToSet(t *testing.T) {
	t.Parallel()
	for prefix, want := range map[string]string{
		"billing:": `Set Prefix: "{billing}:" in redlock.Config`,
		"{}:":      `(empty braces do not count). Set Prefix: "{myapp}:"`,
		slotPrefix: "Pass a *redis.ClusterClient in Redis",
	} {
		synctest.Test(t, func(t *testing.T) {
			member := fakenode.New("127.0.0.1:7000")
			member.SetServerConfig(fakenode.ServerConfig{Cluster: true})
			_, err := slotClient(t, member, prefix).TryLock(t.Context(), "report")
			if !errors.Is(err, redlock.ErrNoQuorum) || !strings.Contains(err.Error(), want) {
				t.Errorf("Prefix %q: got %v, want %q", prefix, err, want)
			}
		})
	}
}

func TestInvalidClustersAreRejected(t *testing.T) {
	t.Parallel()
	own := redis.NewClusterClient(&redis.ClusterOptions{})
	defer own.Close()
	type clusters = []redis.UniversalClient
	for want, cfg := range map[string]redlock.Config{
		`set Prefix: "{app}:"`:  {Redis: clusters{own}, Prefix: "app:"},
		"empty braces do not":   {Redis: clusters{own}, Prefix: "{}:"},
		"the same client twice": {Redis: clusters{own, own}, Prefix: slotPrefix},
		"nodes, at most":        {Redis: make(clusters, 1000), Prefix: slotPrefix},
	} {
		_, err := redlock.New(cfg)
		if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want ErrInvalid with %q", err, want)
		}
	}
}
