package guardtest

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestLogAndNodesNameTheNewPrimaryOfTheSlot(t *testing.T) {
	t.Parallel()
	for _, plain := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var logs fixture.LogBuffer
			route := &slotRoute{primary: fakenode.New("source"), plain: plain}
			cfg := redlock.Config{Prefix: slotPrefix, TTL: slotTTL, Logger: logs.Logger()}
			client := fixture.OpenOn(t, cfg, []redisnode.Node{route}, clock.System{})
			tryFor(t, client, 2*slotTTL)
			route.change(func() { route.primary = fakenode.New("target") })
			tryFor(t, client, time.Second)
			const want = `primary=target hint="on a Redis Cluster, a failover or a moved slot`
			if strings.Contains(logs.String(), want) == plain {
				t.Errorf("plain server: %v; got log %s", plain, logs.String())
			}
			if got := client.Nodes(t.Context())[0].Primary; (got == "target") == plain {
				t.Errorf("plain server: %v; got Primary %q", plain, got)
			}
		})
	}
}
