package servertest

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"weak"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/sealed"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestRealUnsafeListsAreNoticedWithTheDocumentedACL(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 3, redisproc.WithACL(documentedRule(t)))
	addrs := f.asUser()
	addrs[0] += "?max_retries=1"
	var oldLog, newLog, otherLog fixture.LogBuffer
	f.open(redlock.Config{Addrs: addrs[:1], Identity: "old", Logger: oldLog.Logger()})
	f.open(redlock.Config{Addrs: addrs, Identity: "new", Logger: newLog.Logger()})
	f.open(redlock.Config{Addrs: []string{f.asUser()[0] + "/1"}, Logger: otherLog.Logger()})
	waitUntil(t, "both clients log the other", func() bool {
		return strings.Contains(oldLog.String(), `\"new\" `+fixture.OtherList) &&
			strings.Contains(newLog.String(), `\"old\" `+fixture.OtherList)
	})
	if strings.Contains(otherLog.String(), fixture.OtherList) {
		t.Errorf("the client of another database has logged:\n%s", otherLog.String())
	}
	record := fmt.Sprint(f.do([]int{0}, "HGETALL", fixture.ListsKey))
	if !strings.Contains(record, f.servers[0].Addr()) || strings.Contains(record, "secret") ||
		strings.Contains(record, "max_retries") {
		t.Errorf("got the record %q, want addresses without passwords and options", record)
	}
	if denied := f.denied(); len(denied) > 0 {
		t.Errorf("refused by the servers: %q", denied)
	}
}

// The lists have the same servers, but share only the first node.
func TestRealAListWithOtherDatabasesIsRefused(t *testing.T) {
	t.Parallel()
	for name, add := range map[string]func(*testing.T, *redlock.Config, string, int){
		"the option db": func(_ *testing.T, cfg *redlock.Config, addr string, db int) {
			cfg.Addrs = append(cfg.Addrs, fmt.Sprintf("redis://%s?db=%d", addr, db))
		},
		"own clients": func(t *testing.T, cfg *redlock.Config, addr string, db int) {
			own := redis.NewClient(&redis.Options{Addr: addr, DB: db})
			t.Cleanup(func() { own.Close() })
			cfg.Redis = append(cfg.Redis, own)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := onRealNodes(t, 3)
			on := func(databases ...int) redlock.Config {
				cfg := redlock.Config{Addrs: []string{}}
				for i, db := range databases {
					add(t, &cfg, f.servers[i].Addr(), db)
				}
				return cfg
			}
			f.mustLock(f.admitted(on(0, 0, 0)), "k")
			later := f.open(on(0, 3, 3))
			waitUntil(t, "the later list is refused, with the advice on Prefix", func() bool {
				_, err := later.TryLock(t.Context(), "k")
				return errors.Is(err, fault.OtherList) && strings.Contains(err.Error(), "own Prefix")
			})
		})
	}
}

func TestRealUnsafeListsAreNoticedOnACluster(t *testing.T) {
	t.Parallel()
	f, cluster := onRealNodes(t, 1), redisproc.ClusterForTest(t, 2, 0)
	prefix, seed := cluster.Prefix(1), cluster.Nodes[0].Addr() // the seed does not have the slot
	own := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{seed}})
	t.Cleanup(func() { own.Close() })
	old := f.open(redlock.Config{Redis: []redis.UniversalClient{own}, Prefix: prefix,
		Addrs: []string{}, Identity: "old"})
	added := f.open(redlock.Config{Addrs: []string{seed, f.servers[0].Addr()}, Prefix: prefix})
	waitUntil(t, "the old list is unsafe", func() bool {
		old.Lists(t.Context())
		all, _ := added.Lists(t.Context())
		return slices.ContainsFunc(all, func(l redlock.NodeList) bool {
			return l.Client == "old" && l.Unsafe && l.Shared == 1 && l.Addrs[0] == seed
		})
	})
	waitUntil(t, "the record is found", func() bool {
		return slices.Contains(sealed.Open(old).Nodes.FindData(t.Context())[0].Keys, fixture.ListsKey)
	})
}

func TestRealACLWithoutTheListRecord(t *testing.T) {
	t.Parallel()
	for name, rule := range map[string]string{
		"key":     strings.Replace(documentedRule(t), "~*", "~k ~ql:node ~ql:h:* ~ql:free:*", 1),
		"command": strings.Replace(documentedRule(t), "+hkeys", "", 1),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := onRealNodes(t, 1, redisproc.WithACL(rule))
			var log fixture.LogBuffer
			c := f.admitted(redlock.Config{Addrs: f.asUser(),
				Logger: log.Logger()})
			const warning = "cannot record the list of nodes"
			waitUntil(t, "the refusal is logged",
				func() bool { return strings.Contains(log.String(), warning) })
			_, err := c.Lists(t.Context())
			fixture.WantErr(t, err, redlock.ErrNoQuorum)
			f.mustUnlock(f.mustLock(c, "k"))
			if got := strings.Count(log.String(), warning); got != 1 {
				t.Errorf("got %d warnings, want one:\n%s", got, log.String())
			}
			if f.do([]int{0}, "EXISTS", fixture.ListsKey) != int64(0) {
				t.Error("the refused script has left a key")
			}
		})
	}
}

func TestUnclosedClientIsGarbageCollected(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	isSubscribed := func() bool {
		return strings.Contains(fmt.Sprint(f.do([]int{0}, "PUBSUB", "CHANNELS")), "ql:free:")
	}
	client := func() weak.Pointer[redlock.Client] {
		c, err := redlock.New(redlock.Config{Addrs: f.servers.Addrs(), NodeTimeout: 2 * time.Second,
			Logger: slog.New(slog.DiscardHandler)})
		f.must(err)
		waitUntil(t, "the client has recorded its list and subscribed", func() bool {
			return f.do([]int{0}, "HLEN", fixture.ListsKey) == int64(2) && isSubscribed()
		})
		return weak.Make(c)
	}()
	waitUntil(t, "the client is collected, and its connection is closed", func() bool {
		runtime.GC()
		return client.Value() == nil && !isSubscribed()
	})
}
