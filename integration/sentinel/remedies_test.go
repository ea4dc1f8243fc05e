package sentinel

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// Each test stops a node by dead entries, follows a remedy that the error names, and checks that
// the remedy lasts through the next restart of the primary.

// awaitText waits until the node's error or one of its warnings has this text.
func (g *group) awaitText(client *redlock.Client, text string) {
	g.Helper()
	realclient.Eventually(g, "the node says "+text, func() error {
		node := client.Nodes(g.Context())[0]
		if said := fmt.Sprint(node.Err, node.Warnings); !strings.Contains(said, text) {
			return fmt.Errorf("it says %s", said)
		}
		return nil
	})
}

// restartPrimary restarts the primary empty, and waits until it has so many Redis replicas again.
func (g *group) restartPrimary(replicas int) {
	g.Helper()
	primary := g.servers[g.primary()]
	realclient.Must(g, primary.Restart(true))
	realclient.Eventually(g, "the Redis replicas return", func() error {
		info := realclient.Do(g, primary, "INFO", "replication")
		return realclient.Equal(strings.Count(info, "state=online"), replicas)
	})
}

func TestAPairBesideDeadEntriesIsWarnedAndNeedsASentinelReset(t *testing.T) {
	t.Parallel()
	long.Test(t)
	g := startGroup(t, 2)
	client := g.connect()
	realclient.Lock(t, client, "at the first start")
	g.replace(1)
	g.replace(1)
	g.awaitText(client, "is a pair whose sentinels list further servers")
	realclient.Lock(t, client, "beside dead entries")

	g.restartPrimary(1)
	g.awaitText(client, "2 of its 3 Redis replicas do not answer")
	g.awaitText(client, "run SENTINEL RESET on each sentinel")
	for _, s := range g.sentinels {
		realclient.Do(t, s, "SENTINEL", "RESET", "main")
		g.awaitEach("two other sentinels", "SENTINELS", "runid", 2)
	}
	realclient.Lock(t, client, "after the reset")
	g.restartPrimary(1)
	realclient.Lock(t, client, "after the next restart")
}

// stoppedPods returns three pods beside a dead entry, whose client starts while the third is away.
func stoppedPods(t *testing.T, opts ...redisproc.Option) (*group, *redlock.Client) {
	g := startGroup(t, 3, opts...)
	g.replace(2)
	realclient.Must(t, g.servers[2].Kill())
	g.awaitEach("two silent servers", "REPLICAS", "s_down", 2)
	client := g.connect()
	g.awaitText(client, "2 of its 3 Redis replicas do not answer")
	return g, client
}

func TestTwoOfThreePodsBesideADeadEntryWaitForTheThird(t *testing.T) {
	t.Parallel()
	long.Test(t)
	g, client := stoppedPods(t)
	g.awaitText(client, "unless replicas return")
	realclient.Must(t, g.servers[2].Restart(true))
	realclient.Lock(t, client, "with the third")
	g.restartPrimary(2)
	realclient.Lock(t, client, "after the next restart")
}

func TestTwoOfThreePodsBesideADeadEntryVoteWithMinReplicasToWrite(t *testing.T) {
	t.Parallel()
	long.Test(t)
	g, client := stoppedPods(t, redisproc.WithConfig("min-replicas-to-write 1")) // for the restart
	g.awaitText(client, "can set min-replicas-to-write")
	for _, server := range g.servers[:2] {
		realclient.Do(t, server, "CONFIG", "SET", "min-replicas-to-write", 1)
	}
	realclient.Lock(t, client, "with the setting")
	g.restartPrimary(1)
	realclient.Lock(t, client, "after the next restart")
}
