package member_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/nodes/timing"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// CONFIG SET breaks no connection, so only the age of the server information causes a refresh.
func TestHealthCheckRefreshesOldServerInfo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node := fakenode.New("a:1")
		settings := guard.Settings{Limits: timing.Fixed(100 * time.Millisecond), MaxTTL: 10 * time.Second,
			DriftFactor: 0.01, Clock: clock.System{}, Guard: true}
		g := member.NewGroup([]redisnode.Node{node}, settings)
		defer func() {
			g.Stop()
			if err := g.Close(context.Background()); err != nil {
				t.Errorf("Close: %v", err)
			}
		}()
		g.StartHealthChecks()
		if errs := g.Admit(t.Context(), 1); errs != nil {
			t.Fatalf("Admit: %v", errs)
		}
		for _, step := range []struct {
			policy   string
			after    time.Duration
			warnings int
		}{
			{"allkeys-lru", 10 * time.Second, 0},
			{"allkeys-lru", 10 * time.Second, 1},
			{"", 20 * time.Second, 0},
		} {
			node.SetServerConfig(fakenode.ServerConfig{Evicts: step.policy})
			time.Sleep(step.after)
			g.RunHealthCheck(0)
			if got := g.CachedReport(0).Warnings; len(got) != step.warnings {
				t.Errorf("%+v: got warnings %q", step, got)
			}
		}
	})
}
