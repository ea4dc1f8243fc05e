package member

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard"
)

// Nodes take different times to answer a health check. Their next checks still start together.
func TestHealthChecksStayInStep(t *testing.T) {
	t.Parallel()
	for maxTTL, interval := range map[time.Duration]time.Duration{
		time.Millisecond: 2500 * time.Millisecond,
		6 * time.Second:  5 * time.Second,
		10 * time.Second: 10 * time.Second,
		24 * time.Hour:   10 * time.Second,
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newOfflineGroup(1, guard.Settings{MaxTTL: maxTTL})
			for i, latency := range []time.Duration{0, time.Millisecond, 0, 2 * time.Second} {
				time.Sleep(latency)
				time.Sleep(g.members[0].health.untilNext())
				if got, want := time.Since(g.created), time.Duration(i+1)*interval; got != want {
					t.Fatalf("MaxTTL %v: check %d after %v, want %v", maxTTL, i+1, got, want)
				}
			}
		})
	}
}
