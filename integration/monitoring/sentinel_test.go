package monitoring

import (
	"fmt"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// A group is one node: three real servers under a sentinel, which starts no failover by itself.
type group struct {
	*testing.T
	sentinel *redisproc.Node
	servers  redisproc.Nodes // the primary comes first
}

var needsAReplica = redisproc.WithConfig("min-replicas-to-write 1")

func startGroup(t *testing.T) *group {
	g := &group{T: t, sentinel: redisproc.ForTest(t, 1, redisproc.AsSentinel())[0],
		servers: redisproc.ForTest(t, 3, needsAReplica)}
	for _, server := range g.servers[1:] {
		must(t, server.ReplicaOf(g.servers[0]))
	}
	host, port, _ := net.SplitHostPort(g.servers[0].Addr())
	realclient.Do(t, g.sentinel, "SENTINEL", "MONITOR", "main", host, port, 1)
	realclient.Do(t, g.sentinel, "SENTINEL", "SET", "main", "down-after-milliseconds", 600_000,
		"failover-timeout", 30_000)
	return g
}

func (g *group) connect() *redlock.Client {
	return connect(g.T, redlock.Config{
		Addrs: []string{"redis://" + g.sentinel.Addr() + "?master_name=main"}})
}

const configOfGroup = `
  - job_name: %s
    static_configs:
      - targets: [%q]
      - targets: [%q]
        labels: { source: otel }`

// serve starts two replicas, of which one uses OpenTelemetry. It returns their element of
// scrape_configs.
func (g *group) serve(name string) string {
	handlers := httptest.NewServer(status.ForElector(startElector(g.T, g.connect())).Metrics())
	g.Cleanup(handlers.Close)
	telemetry, exported := newTelemetry(g.T)
	_, err := telemetry.Watch(g.connect())
	must(g, err)
	otel := httptest.NewServer(exported)
	g.Cleanup(otel.Close)
	return fmt.Sprintf(configOfGroup, name, handlers.Listener.Addr(), otel.Listener.Addr())
}

// addAndRemoveAServer scales the group to four servers until a client has counted them, and back.
func (g *group) addAndRemoveAServer(client *redlock.Client) {
	fourth := redisproc.ForTest(g, 1, needsAReplica)[0]
	must(g, fourth.ReplicaOf(g.servers[0]))
	realclient.Eventually(g, "count four servers", func() error {
		client.Nodes(g.Context())
		record := realclient.Do(g, g.servers[0], "HGET", "ql:node", "servers")
		_, count, _ := strings.Cut(record, " ")
		return realclient.Equal(count, "4")
	})
	must(g, fourth.Stop())
	realclient.Do(g, g.sentinel, "SENTINEL", "RESET", "main")
}

// crashPrimary kills the primary and lets the sentinel replace it. It returns the dead server.
func (g *group) crashPrimary() *redisproc.Node {
	realclient.Eventually(g, "the sentinel knows both Redis replicas", func() error {
		known := realclient.Do(g, g.sentinel, "SENTINEL", "REPLICAS", "main")
		return realclient.Equal(strings.Count(known, "master-link-status ok"), 2)
	})
	old := g.servers[0]
	must(g, old.Kill())
	realclient.Eventually(g, "start a failover", func() error {
		_, err := g.sentinel.Do(g.Context(), "SENTINEL", "FAILOVER", "main")
		return err
	})
	realclient.Eventually(g, "finish the failover", func() error {
		for i, server := range g.servers {
			info, _ := server.Do(g.Context(), "INFO", "replication") // Sentinel closes connections
			if strings.Contains(fmt.Sprint(info), "state=online") {
				g.servers[0] = server
				g.servers[i] = old
				return nil
			}
		}
		return fmt.Errorf("no successor of %s has a Redis replica", old.Addr())
	})
	return old
}

func (g *group) restore(server *redisproc.Node) {
	must(g, server.Restart(true), server.ReplicaOf(g.servers[0]))
}

// The test waits only until the alert is pending. alerts_test.yml shows that it fires after 15
// minutes of that.
func TestTheAlertOfAMissingServerOnSentinel(t *testing.T) {
	t.Parallel()
	require(t, "prometheus")
	g := startGroup(t)
	operator := g.connect()
	realclient.Admit(t, operator)
	p := startPrometheus(t, g.serve("shop"))
	const alerts = `count(ALERTS{alertname="FailoverWouldStopNode"})`
	const warns = `count(quorumlock_node_stops_after_failover == 1) == 2 and ` + alerts + ` == 1`
	const silent = `count(quorumlock_node_stops_after_failover == 0) == 2 unless ` + alerts
	p.await(t, silent)

	g.addAndRemoveAServer(operator)
	p.await(t, warns)
	realclient.Admit(t, operator)
	p.await(t, silent)

	for _, server := range g.servers[1:] { // a rolling restart
		must(t, server.Stop())
		p.await(t, warns)
		g.restore(server)
		p.await(t, silent)
	}
	old := g.crashPrimary()
	p.await(t, warns) // so the node votes again, which it would not without the admission
	g.restore(old)
	p.await(t, silent)
}
