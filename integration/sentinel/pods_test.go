package sentinel

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	_ "github.com/quorumlock/quorumlock/internal/testing/quiet" // disables the go-redis log
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// A group has three sentinels, and servers that need no Redis replica to write.
type group struct {
	*testing.T
	sentinels, servers redisproc.Nodes
}

func startGroup(t *testing.T, servers int, opts ...redisproc.Option) *group {
	g := &group{T: t, sentinels: redisproc.ForTest(t, 3, redisproc.AsSentinel()),
		servers: redisproc.ForTest(t, servers, opts...)}
	for _, server := range g.servers[1:] {
		realclient.Must(t, server.ReplicaOf(g.servers[0]))
	}
	for _, server := range g.servers {
		realclient.Do(t, server, "CONFIG", "SET", "min-replicas-to-write", 0)
	}
	host, port, _ := net.SplitHostPort(g.servers[0].Addr())
	for _, s := range g.sentinels {
		// This only saves time, and needs Redis 7.
		_, _ = s.Do(t.Context(), "SENTINEL", "DEBUG", "info-period", 1000)
		realclient.Do(t, s, "SENTINEL", "MONITOR", "main", host, port, 2)
		realclient.Do(t, s, "SENTINEL", "SET", "main", "down-after-milliseconds", 6000,
			"failover-timeout", 10_000)
	}
	g.awaitEach("two other sentinels", "SENTINELS", "runid", 2)
	g.awaitReplicas()
	return g
}

// awaitEach waits until each sentinel's list has the text n times.
func (g *group) awaitEach(what, list, text string, n int) {
	g.Helper()
	for _, s := range g.sentinels {
		realclient.Eventually(g, "each sentinel lists "+what, func() error {
			return realclient.Equal(strings.Count(realclient.Do(g, s, "SENTINEL", list, "main"), text), n)
		})
	}
}

// awaitReplicas waits until each sentinel could promote each Redis replica.
func (g *group) awaitReplicas() {
	g.Helper()
	g.awaitEach("the connected Redis replicas", "REPLICAS", " flags slave link-pending",
		len(g.servers)-1)
}

// primary waits until all sentinels name the same running server, and returns its index.
func (g *group) primary() (index int) {
	g.Helper()
	realclient.Eventually(g, "agree on a primary", func() error {
		var named []string
		for _, s := range g.sentinels {
			reply := realclient.Do(g, s, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "main")
			named = append(named, strings.Replace(strings.Trim(reply, "[]"), " ", ":", 1))
		}
		index = slices.Index(g.servers.Addrs(), named[0])
		if index < 0 || len(slices.Compact(named)) > 1 {
			return fmt.Errorf("the sentinels name %v", named)
		}
		role, err := g.servers[index].Do(g.Context(), "ROLE")
		return errors.Join(err, realclient.Equal(strings.HasPrefix(fmt.Sprint(role), "[master"), true))
	})
	return index
}

// replace lets a server return under a new address, as a pod does.
func (g *group) replace(i int) {
	g.Helper()
	realclient.Must(g, g.servers[i].Kill())
	primary := g.servers[g.primary()]
	g.servers[i] = redisproc.ForTest(g, 1)[0]
	realclient.Must(g, g.servers[i].ReplicaOf(primary))
	g.awaitEach("the new server", "REPLICAS", "name "+g.servers[i].Addr()+" ", 1)
	g.awaitReplicas()
}

func (g *group) connect() *redlock.Client {
	addr := "redis://" + strings.Replace(strings.Join(g.sentinels.Addrs(), "&addr="), "&", "?", 1)
	return realclient.Connect(g.T, realclient.Config("", 4*time.Second, addr+"&master_name=main"))
}

// The sentinels list nine servers, of which six are dead. No operator resets them.
func TestAGroupWhosePodsWereAllReplacedTwiceGrantsLocks(t *testing.T) {
	t.Parallel()
	long.Test(t)
	g := startGroup(t, 3)
	for i := range 2 * len(g.servers) {
		g.replace(i % len(g.servers))
	}
	g.awaitEach("six dead servers", "REPLICAS", "s_down", 6)

	client := g.connect()
	realclient.Lock(t, client, "at the first start")

	realclient.Must(t, g.servers[g.primary()].Restart(true))
	realclient.Lock(t, client, "after a restart")

	g.awaitReplicas()
	realclient.Must(t, g.servers[g.primary()].Kill())
	realclient.Lock(t, client, "after a failover")
}
