package sentinel

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// restartSentinel starts a sentinel with what it has saved about the group and one dead entry.
func (g *group) restartSentinel(i int, ids []string, dead string) {
	g.Helper()
	spaced := strings.NewReplacer(":", " ").Replace
	saved := []string{"myid " + ids[i], "monitor main " + spaced(g.servers[0].Addr()) + " 2"}
	for _, addr := range append(g.servers[1:].Addrs(), dead) {
		saved = append(saved, "known-replica main "+spaced(addr))
	}
	for k, other := range g.sentinels {
		if k != i {
			saved = append(saved, "known-sentinel main "+spaced(other.Addr())+" "+ids[k])
		}
	}
	opts := []redisproc.Option{redisproc.AsSentinel()}
	for _, line := range saved {
		opts = append(opts, redisproc.WithConfig("sentinel "+line))
	}
	g.sentinels[i] = redisproc.ForTest(g, 1, opts...)[0]
}

func TestADeadEntryIsNotStoredAfterTheSentinelsRestart(t *testing.T) {
	t.Parallel()
	long.Test(t)
	g := startGroup(t, 3)
	dead := g.servers[2].Addr()
	g.replace(2)
	var ids []string
	for i, s := range g.sentinels {
		ids = append(ids, strings.Repeat(fmt.Sprint(i+1), 40))
		realclient.Must(t, s.Kill())
	}
	for i := range ids {
		g.restartSentinel(i, ids, dead)
	}
	realclient.Lock(t, g.connect(), "at the first start")

	record := realclient.Do(t, g.servers[0], "HGET", "ql:node", "servers")
	if !strings.HasSuffix(record, " 3") {
		t.Errorf("got the record %q, want three servers", record)
	}
}
