package guardtest

import (
	"context"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestRebootOfAReplacedPrimaryGivesOneHolder(t *testing.T) {
	withReplicas(t, 1, func(r *replicated) {
		held, err := r.Client.TryLock(r.Context(), "k")
		r.WantErr(err)
		successor := r.primary.FailOver()
		r.primary.Reboot()
		r.wantOneHolder(held, successor)
		r.address.MoveTo(successor)
		r.awaitVote()
		r.WantErr(r.try())
	})
}

// A busyClient gets a temporary error whenever it asks for the whole of INFO.
type busyClient struct{ *fakenode.Link }

func (busyClient) Describe(context.Context) (redisinfo.ServerInfo, error) {
	return redisinfo.ServerInfo{}, busyReply{}
}

type busyReply struct{}

func (busyReply) Error() string { return "BUSY Redis is busy running a script" }
func (busyReply) RedisError()   {}

// The client that resumes is new, so it must first read how much the server has replicated.
func TestFirstRequestOfAClientDoesNotTakeARebootForAPromotion(t *testing.T) {
	t.Parallel()
	for name, connect := range map[string]func(*fakenode.Node) redisnode.Node{
		"INFO works": func(n *fakenode.Node) redisnode.Node { return n.Link() },
		"INFO fails": func(n *fakenode.Node) redisnode.Node { return busyClient{n.Link()} },
	} {
		t.Run(name, func(t *testing.T) {
			withReplicas(t, 1, func(r *replicated) {
				held, err := r.Client.TryLock(r.Context(), "k")
				r.WantErr(err)
				handle, err := held.Detach()
				r.WantErr(err)
				r.Close()
				r.primary.FailOver()
				r.primary.Reboot()

				r.Process = processAt(r.Fake, connect(r.primary), redlock.Config{Prefix: "{shop}:"})
				_, err = r.Resume(r.Context(), handle)
				r.WantErr(err, redlock.ErrNoQuorum)
				r.restartAt(r.primary)
				time.Sleep(time.Minute)
				r.wantStop("may have been promoted")
			})
		})
	}
}

func TestRebootedPrimaryWaitsForItsRedisReplica(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name           string
		away, min, max time.Duration
	}{
		{"until it returns", 30 * time.Second, 30*time.Second + promotedQuarantine, time.Minute},
		{"or for two minutes", time.Hour, minRecount, maxRecount},
	} {
		t.Run(c.name, func(t *testing.T) {
			withReplicas(t, 1, func(r *replicated) {
				began := time.Now()
				r.primary.ShowReplicas(0, 0)
				r.primary.Reboot()
				returns := time.AfterFunc(c.away, func() { r.primary.ShowReplicas(1, 0) })
				defer returns.Stop()
				r.awaitVote()
				r.WantTook(began, c.min, c.max)
			})
		})
	}
}
