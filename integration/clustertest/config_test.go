package clustertest

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/internal/testing/relay"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestPrefixWithoutTagIsExplained(t *testing.T) {
	t.Parallel()
	s := threePrimaries.slot(t)
	for prefix, advice := range map[string]string{
		"": `Prefix: "{myapp}:"`, "billing:": `Prefix: "{billing}:"`,
		"{}": "hash tag", "{a": "hash tag", "{}{a}": "hash tag",
	} {
		cfg := s.byAddr(0)
		cfg.Prefix = prefix
		wantRefusal(t, connect(t, cfg), "report", redlock.ErrNoQuorum, advice)

		cfg = s.byClient(0)
		cfg.Prefix = prefix
		if _, err := redlock.New(cfg); !errors.Is(err, redlock.ErrInvalid) ||
			!strings.Contains(err.Error(), advice) {
			t.Errorf("a ClusterClient with Prefix %q: got %v, want ErrInvalid and %s", prefix, err, advice)
		}
	}
}

func TestClientOfOneMemberIsExplained(t *testing.T) {
	t.Parallel()
	s := threePrimaries.slot(t)
	member := redis.NewClient(&redis.Options{Addr: s.primary.Addr()})
	defer member.Close()
	cfg := realclient.Config(s.prefix, ttl)
	cfg.Redis = []redis.UniversalClient{member}
	wantRefusal(t, connect(t, cfg), "report", redlock.ErrNoQuorum, "ClusterClient in Redis")
}

// The configured address answers, and the announced one never does, as with a cluster in Docker.
func TestUnreachableAnnouncedAddressIsExplained(t *testing.T) {
	t.Parallel()
	s := newSlot(t, redisproc.ClusterForTest(t, 1, 0))
	silent, err := net.Listen("tcp4", "127.0.0.1:0")
	must(t, err)
	defer silent.Close()
	announced := silent.Addr().String()
	_, port, _ := net.SplitHostPort(announced)
	do(t, s.primary, "CONFIG", "SET", "cluster-announce-port", port)
	explanation := "(at " + announced + ", which the Redis Cluster announces as the primary." +
		" If clients cannot reach that address, set cluster-announce-ip"
	for _, cfg := range []redlock.Config{s.byAddr(0), s.byClient(0)} {
		cfg.NodeTimeout = 200 * time.Millisecond
		client := connect(t, cfg)
		wantRefusal(t, client, "report", redlock.ErrNoQuorum, explanation)
		eventually(t, "Nodes explains the failure", func() error {
			return contains(fmt.Sprint(client.Nodes(t.Context())[0].Err), explanation)
		})
	}
}

func TestClusterThatIsListedThriceHasOneVote(t *testing.T) {
	t.Parallel()
	s := withReplicas.slot(t)
	admitted(t, s.byAddr(0))
	byAddrs, byClients := s.byAddr(1), s.byClient(1)
	for _, member := range []int{0, 2} {
		byAddrs.Addrs = append(byAddrs.Addrs, s.Nodes[member].Addr())
		byClients.Redis = append(byClients.Redis, s.byClient(member).Redis...)
	}
	for i, cfg := range []redlock.Config{byAddrs, byClients} {
		wantRefusal(t, connect(t, cfg), fmt.Sprint("report", i), redlock.ErrNoQuorum, "one node")
	}
}

// A hash tag must change nothing for a server that is no cluster, not even after failures.
func TestOtherServersAreNeverSentCluster(t *testing.T) {
	t.Parallel()
	const prefix = "{billing}:"
	servers := redisproc.ForTest(t, 2)
	replica := servers[1]
	must(t, replica.ReplicaOf(servers[0]))
	client := connect(t, realclient.Config(prefix, ttl, replica.Addr()))
	wantRefusal(t, client, "report", redlock.ErrNoQuorum, "replica")

	must(t, replica.ReplicaOf(nil)) // promoted after the first contact
	realclient.Admit(t, client)
	do(t, replica, "CLIENT", "KILL", "TYPE", "normal")
	lock(t, client, "report")

	must(t, realclient.Equal(do(t, replica, "EXISTS", prefix+"report",
		prefix+keyspace.Hash+"report", prefix+keyspace.Node), "3"))
	for _, server := range servers {
		stats := do(t, server, "INFO", "commandstats")
		if strings.Contains(stats, "cmdstat_cluster") {
			t.Errorf("%s was sent CLUSTER:\n%s", server.Addr(), stats)
		}
	}
}

func TestThousandsOfSlotRanges(t *testing.T) {
	t.Parallel()
	s := newSlot(t, redisproc.ClusterForTest(t, 1, 0,
		redisproc.WithConfig("cluster-require-full-coverage no")))
	gaps := []any{"CLUSTER", "DELSLOTS"}
	for slot := 1 - redisproc.Slot(s.prefix)%2; slot < 16384; slot += 2 {
		gaps = append(gaps, slot)
	}
	do(t, s.primary, gaps...) // leaves 8,192 ranges
	clients := s.twoClients()
	lock(t, clients[0], "report")
	wantRefusal(t, clients[1], "report", redlock.ErrHeld, "")
}

// Some proxies and managed services leave master_replid out of INFO.
func TestRestartIsNoticedWithoutReplicationID(t *testing.T) {
	t.Parallel()
	front, err := net.Listen("tcp4", "127.0.0.1:0")
	must(t, err)
	defer front.Close()
	s := newSlot(t, redisproc.ClusterForTest(t, 1, 0, redisproc.WithConfig(
		fmt.Sprint("cluster-announce-port ", front.Addr().(*net.TCPAddr).Port))))
	relay.Serve(t, front, func(net.Conn) relay.Route {
		return relay.Route{Network: "tcp4", Addr: s.primary.Addr(), Replies: hideReplicationID}
	})
	cfg := realclient.Config(s.prefix, ttl, front.Addr().String())
	held := lock(t, admitted(t, cfg), "report", redlock.WithoutRenewal())
	id := do(t, s.primary, "HGET", s.prefix+keyspace.Node, "id")
	must(t, contains(do(t, s.primary, "INFO", "server"), "run_id:"+id))

	must(t, s.primary.Restart(true), s.Settle(t.Context()))
	rival := connect(t, cfg)
	eventually(t, "a new quarantine", func() error {
		if l, err := rival.TryLock(t.Context(), "report"); err == nil && held.Remaining() > 0 {
			t.Fatalf("got %v beside %v", l, held)
		}
		return realclient.Equal(do(t, s.primary, "EXISTS", s.prefix+keyspace.Node), "1")
	})
}

func hideReplicationID(reply []byte) []byte {
	return bytes.ReplaceAll(reply, []byte("master_replid"), []byte("hidden_replid"))
}
