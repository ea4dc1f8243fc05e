//go:build unix

package proctest

import (
	"fmt"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/internal/testing/release"
)

// Redis counts a connection that has sent SYNC as a Redis replica, and no client does. The large
// lag makes that last for the whole test, and the quarantine too.
func TestAReleasedClientKeepsTheQuarantineOfMinReplicas(t *testing.T) {
	t.Parallel()
	const newTTL, oldTTL, extra = 10 * time.Second, 20 * time.Second, time.Hour + 3*time.Second
	server := redisproc.ForTest(t, 1,
		redisproc.WithConfig("min-replicas-to-write 1", "min-replicas-max-lag 3600"))[0]
	holder := release.Build(t, "testdata/holder/main.go")
	attachUncounted(t, server)

	client := realclient.Connect(t, realclient.Config("", newTTL, server.Addr()))
	realclient.Eventually(t, "the new client starts the quarantine", func() error {
		return realclient.Equal(client.Nodes(t.Context())[0].VotesFrom.IsZero(), false)
	})
	if got, want := quarantineOf(t, server), newTTL+extra; got != want {
		t.Fatalf("got a quarantine of %v, want %v", got, want)
	}

	// The larger TTL shows when the released client has arrived.
	old := exec.CommandContext(t.Context(), holder, "order", oldTTL.String(), server.Addr())
	realclient.Must(t, old.Start())
	t.Cleanup(func() { _ = old.Wait() })
	realclient.Eventually(t, "the released client stores its TTL", func() error {
		return realclient.Equal(nodeField(t, server, "max"), oldTTL.Milliseconds())
	})
	if got, want := quarantineOf(t, server), oldTTL+extra; got != want {
		t.Errorf("after the released client: got a quarantine of %v, want %v", got, want)
	}
}

// attachUncounted gives the server a Redis replica that never acknowledges anything.
func attachUncounted(t *testing.T, server *redisproc.Node) {
	conn, err := net.Dial("tcp", server.Addr())
	realclient.Must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	_, err = fmt.Fprint(conn, "SYNC\r\n")
	realclient.Must(t, err)
	realclient.Eventually(t, "Redis counts the replica", func() error {
		info := realclient.Do(t, server, "INFO", "replication")
		return realclient.Equal(strings.Contains(info, "min_slaves_good_slaves:1"), true)
	})
}

// quarantineOf returns the length of the server's last quarantine.
func quarantineOf(t *testing.T, server *redisproc.Node) time.Duration {
	micros := nodeField(t, server, "from") - nodeField(t, server, "since")
	return time.Duration(micros) * time.Microsecond
}

func nodeField(t *testing.T, server *redisproc.Node, field string) (value int64) {
	_, err := fmt.Sscan(realclient.Do(t, server, "HGET", keyspace.Node, field), &value)
	realclient.Must(t, err)
	return value
}
