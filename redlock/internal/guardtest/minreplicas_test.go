package guardtest

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// An empty server has no record of a promotion, and Redis accepts a Redis replica before the client
// counts it. Only the setting then shows that an old primary may still vote.
func TestMinReplicasLengthensTheQuarantineOfAnEmptyServer(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		setting   int
		trust     bool
		lag, want time.Duration
	}{
		"with the setting": {setting: 1, want: promotedQuarantine},
		"TrustReplicas":    {setting: 1, trust: true, want: promotedQuarantine},
		"a lag of 30 s": {setting: 1, trust: true, lag: 30 * time.Second,
			want: promotedQuarantine + 20*time.Second},
		"without the setting": {lag: 30 * time.Second, want: replicaTTL},
	} {
		fixture.InBubble(t, 1, func(f *fixture.Fake) {
			f.Nodes[0].SetServerConfig(fakenode.ServerConfig{Lag: c.lag})
			f.Nodes[0].ShowReplicas(0, c.setting)
			client := f.Process(redlock.Config{TTL: replicaTTL, TrustReplicas: c.trust})
			if got := time.Until(client.Nodes(f.Context())[0].VotesFrom); !fixture.Near(got, c.want) {
				f.Errorf("%s: the node votes in %v, want %v", name, got, c.want)
			}
		})
	}
}
