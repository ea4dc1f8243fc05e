package servertest

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// A backup connects as a Redis replica does, but acknowledges nothing.
func TestABackupBringsNoWarningOfRedisReplicas(t *testing.T) {
	t.Parallel()
	server := redisproc.ForTest(t, 1, redisproc.WithConfig("appendonly yes", "appendfsync always"))[0]
	backup, err := net.Dial("tcp", server.Addr())
	realclient.Must(t, err)
	defer backup.Close()
	_, err = io.WriteString(backup, "SYNC\r\n")
	realclient.Must(t, err)
	realclient.Eventually(t, "the backup is connected", func() error {
		info := realclient.Do(t, server, "INFO", "replication")
		return realclient.Equal(strings.Contains(info, "connected_slaves:1"), true)
	})
	for _, trustAOF := range []bool{true, false} {
		cfg := realclient.Config(fmt.Sprint(trustAOF), time.Minute, server.Addr())
		cfg.TrustAOF = trustAOF
		cfg.TrustReplicas = !trustAOF
		if got := realclient.Admitted(t, cfg).Nodes(t.Context())[0]; len(got.Warnings) > 0 {
			t.Errorf("TrustAOF %v: got the warnings %q, want none", trustAOF, got.Warnings)
		}
	}
}
