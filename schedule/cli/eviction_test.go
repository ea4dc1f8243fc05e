package cli

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

func TestInspectAndFreeFindAnEvictedLock(t *testing.T) {
	t.Parallel()
	server := redisproc.ForTest(t, 1, redisproc.WithConfig("maxmemory-policy volatile-lru"))[0]
	addrs := []string{server.Addr()}
	cfg := realclient.Config("", 10*time.Minute, addrs...)
	cfg.Identity = "worker"
	client := realclient.Admitted(t, cfg)
	mustLock(t, client, "order")
	realclient.Do(t, server, "DEL", "order", "ql:h:order")

	call(t, addrs, "inspect", "order").want(t, exitOK, "worker")
	call(t, addrs, "free", "order", "-yes").want(t, exitOK)
	mustLock(t, realclient.Connect(t, cfg), "order")
}
