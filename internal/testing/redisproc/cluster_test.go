package redisproc_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

func wantPrimary(t *testing.T, c *redisproc.Cluster, key string, want *redisproc.Node) {
	t.Helper()
	got, err := c.Primary(t.Context(), key)
	must(t, err)
	if got != want {
		t.Fatalf("primary of %s: got %s, want %s", key, got.Addr(), want.Addr())
	}
}

func wantValue(t *testing.T, n *redisproc.Node, key string, want any) {
	t.Helper()
	if got := do(t, n, "GET", key); got != want {
		t.Fatalf("%s at %s: got %v, want %v", key, n.Addr(), got, want)
	}
}

func TestClusterMovesSlots(t *testing.T) {
	t.Parallel()
	c := redisproc.ClusterForTest(t, 2, 0, redisproc.WithPassword("secret"),
		redisproc.WithTLS("127.0.0.1"))
	from, to, prefix := c.Nodes[0], c.Nodes[1], c.Prefix(0)
	for _, key := range []string{"", "a", "{a}b", "{}{a}", "{a", "x{{a}}", prefix} {
		want := do(t, to, "CLUSTER", "KEYSLOT", key)
		if got := int64(redisproc.Slot(key)); got != want {
			t.Errorf("slot of %q: got %d, want %d", key, got, want)
		}
	}
	do(t, from, "MSET", prefix+"a", "1", prefix+"b", "2")

	m, err := c.BeginMove(t.Context(), prefix, to)
	must(t, err)
	must(t, m.MoveKey(t.Context(), prefix+"a"))
	if _, err := from.Do(t.Context(), "GET", prefix+"a"); !strings.HasPrefix(errText(err), "ASK") {
		t.Errorf("a key that was moved: got %v, want ASK", err)
	}
	must(t, m.Abandon(t.Context()))
	wantValue(t, from, prefix+"a", nil)

	must(t, c.MoveSlot(t.Context(), prefix, to))
	wantPrimary(t, c, prefix, to)
	wantValue(t, to, prefix+"b", "2")
}

func errText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func TestClusterChangesRoles(t *testing.T) {
	t.Parallel()
	c := redisproc.ClusterForTest(t, 2, 1, redisproc.WithPartitions(),
		redisproc.WithACL("user default off"))
	first, second, key := c.Nodes[0], c.Nodes[2], c.Prefix(0)
	do(t, first, "SET", key, "1")
	must(t, c.Failover(t.Context(), second))
	wantPrimary(t, c, key, second)
	wantValue(t, second, key, "1")

	must(t, c.Partition(second), c.Takeover(t.Context(), first))
	do(t, first, "SET", key, "2")
	wantValue(t, second, key, "1") // it still believes that it has the slot
	must(t, c.Partition(), second.Restart(true), c.Settle(t.Context()))
	wantPrimary(t, c, key, first)

	other := c.Prefix(1)
	do(t, c.Nodes[1], "SET", other, "3")
	must(t, c.Drain(t.Context(), c.Nodes[1], first), c.Remove(t.Context(), c.Nodes[1], c.Nodes[3]))
	wantValue(t, first, other, "3")
	got, err := c.Replicas(t.Context(), first)
	if err != nil || !slices.Equal(got, redisproc.Nodes{second}) {
		t.Errorf("replicas: got %v, %v, want %s", got.Addrs(), err, second.Addr())
	}
}
