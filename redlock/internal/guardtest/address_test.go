package guardtest

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

const (
	movedWarning = `WARN msg="redlock: node has moved: its address now leads to another primary`
	leftError    = "a primary that the node's address has left"
)

// A stuckClient keeps its connections to a primary that the address has left.
type stuckClient struct{ *fakenode.Address }

func (stuckClient) Leave(context.Context, string) {}

// restartWith replaces the process by one that uses this client, and lets it connect.
func (r *replicated) restartWith(client redisnode.Node) {
	r.Process = processAt(r.Fake, client, redlock.Config{Prefix: "{shop}:"})
	time.Sleep(time.Second)
}

// newAddress stops the process, which closes its address, and returns another one.
func (r *replicated) newAddress() *fakenode.Address {
	r.Close()
	r.address = r.primary.Address()
	return r.address
}

// promoteChainedPair promotes one of two Redis replicas, which has a Redis replica of its own.
func (r *replicated) promoteChainedPair() *fakenode.Node {
	successor := r.promote(1)
	r.primary.ShowReplicas(1, 0)
	return successor
}

// wantOneHolder lets a rival take the lock on the successor as early as it can. By then, the
// process must have lost the lock, and must not get it again.
func (r *replicated) wantOneHolder(held *redlock.Lock, successor *fakenode.Node) {
	r.Helper()
	rival := processAt(r.Fake, successor.Address(), redlock.Config{Prefix: "{shop}:"})
	ctx, cancel := context.WithTimeout(r.Context(), time.Minute)
	defer cancel()
	won, err := rival.Lock(ctx, "k")
	r.WantErr(err)
	if held.Context().Err() == nil {
		r.Fatal("the lock has two holders, because the old primary still renews it")
	}
	for range 20 {
		if r.try() == nil && won.Context().Err() == nil {
			r.Fatal("the lock has two holders, because the old primary still grants it")
		}
		time.Sleep(time.Second)
	}
	r.WantErr(won.Unlock(r.Context()))
}

func TestTwoPrimariesWithAMajorityGiveOneHolder(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name     string
		replicas int
		failOver func(*replicated) (successor *fakenode.Node)
	}{
		{"a chained pair is promoted", 2, (*replicated).promoteChainedPair},
		{"the replaced primary gets a new Redis replica", 1, func(r *replicated) *fakenode.Node {
			time.AfterFunc(5*time.Second, func() { r.primary.ShowReplicas(1, 0) })
			return r.primary.FailOver()
		}},
		{"the demoted primary is detached", 1, func(r *replicated) *fakenode.Node {
			successor := r.primary.FailOver()
			r.primary.Promote()
			return successor
		}},
	} {
		play := func(r *replicated) {
			time.Sleep(3 * time.Minute) // by now, the checks are a minute apart
			held, err := r.Client.TryLock(r.Context(), "k")
			r.WantErr(err)
			successor := c.failOver(r)
			r.address.MoveTo(successor)
			r.wantOneHolder(held, successor)
			r.wantLogged(movedWarning, 1)
		}
		t.Run(c.name+", and the client reconnects", func(t *testing.T) {
			withReplicas(t, c.replicas, func(r *replicated) {
				play(r)
				r.WantErr(r.try())
			})
		})
		t.Run(c.name+", and the connections stay", func(t *testing.T) {
			withReplicas(t, c.replicas, func(r *replicated) {
				r.restartWith(stuckClient{r.newAddress()})
				play(r)
				r.wantStop(leftError)
				if r.Client.Admit(r.Context()) == nil {
					r.Error("Admit succeeded on the old primary, want an error")
				}
			})
		})
	}
}

// This client has never seen a server missing.
func TestClientThatStartsDuringAFailoverFollowsTheAddress(t *testing.T) {
	withReplicas(t, 1, func(r *replicated) {
		successor := r.primary.FailOver()
		r.primary.ShowReplicas(1, 0)
		r.restartWith(r.newAddress())
		held, err := r.Client.TryLock(r.Context(), "k")
		r.WantErr(err)
		r.address.MoveTo(successor)
		r.wantOneHolder(held, successor)
	})
}

func TestAddressIsStillCheckedAfterAnEmptyRestart(t *testing.T) {
	withReplicas(t, 1, func(r *replicated) {
		successor := r.primary.FailOver()
		r.primary.RestartEmpty()
		time.Sleep(time.Second)
		r.address.MoveTo(successor)
		time.Sleep(10 * time.Second)
		r.wantLogged(movedWarning, 1)
	})
}

// A renamingClient lets its server get a new replication ID just before each check of the address.
type renamingClient struct {
	*fakenode.Address
	server *fakenode.Node
}

func (c renamingClient) Redial(
	ctx context.Context, use func(context.Context, redisnode.Node) error,
) error {
	c.server.ChangeReplicationID()
	return c.Address.Redial(ctx, use)
}

// A restarted primary gets another ID when its first Redis replica returns.
func TestNewReplicationIDOfTheSameProcessIsNoMove(t *testing.T) {
	withReplicas(t, 1, func(r *replicated) {
		r.restartWith(renamingClient{r.newAddress(), r.primary})
		time.Sleep(time.Minute)
		r.wantLogged(movedWarning, 0)
		r.wantLogged(leftError, 0)
	})
}

// A load balancer can lead to a replaced primary that has just booted.
func TestLogDoesNotSayWhichOfTwoPrimariesToStop(t *testing.T) {
	withReplicas(t, 1, func(r *replicated) {
		r.restartWith(stuckClient{r.newAddress()})
		r.address.MoveTo(fakenode.New("replaced:6379"))
		time.Sleep(time.Minute)
		r.wantLogged(movedWarning, 1)
		r.wantStop(leftError, "only one of its servers is a primary")
		r.wantLogged("stop", 0)
	})
}

func TestPrimaryVotesAgainWhenItsAddressReturns(t *testing.T) {
	withReplicas(t, 1, func(r *replicated) {
		r.address.MoveTo(fakenode.New("never-had-a-replica:6379"))
		time.Sleep(2 * time.Minute)
		r.wantLogged(movedWarning, 1)

		began := time.Now()
		r.address.MoveTo(r.primary)
		r.address.Reconnect()
		r.awaitVote()
		r.WantTook(began, promotedQuarantine, promotedQuarantine+11*time.Second)
	})
}

func TestAddressThatLeadsToNoPrimaryChangesNothing(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(other, primary *fakenode.Node){
		"a Redis replica":  (*fakenode.Node).Demote,
		"a stopped server": func(other, _ *fakenode.Node) { other.Faults().Down(true) },
	} {
		t.Run(name, func(t *testing.T) {
			withReplicas(t, 2, func(r *replicated) {
				held, err := r.Client.TryLock(r.Context(), "k")
				r.WantErr(err)
				other := fakenode.New("other:6379")
				prepare(other, r.primary)
				r.primary.ShowReplicas(1, 0)
				r.address.MoveTo(other)
				time.Sleep(time.Minute)
				r.WantErr(held.Context().Err())
				r.wantLogged(movedWarning, 0)
			})
		})
	}
}

// A countingClient counts its round trips, and the connections that check its address.
type countingClient struct {
	*fakenode.Address
	roundTrips, checks atomic.Int64
}

func (c *countingClient) Exec(ctx context.Context, batch *redisnode.Batch) error {
	c.roundTrips.Add(1)
	return c.Address.Exec(ctx, batch)
}

func (c *countingClient) Describe(ctx context.Context) (redisinfo.ServerInfo, error) {
	c.roundTrips.Add(1)
	return c.Address.Describe(ctx)
}

func (c *countingClient) Redial(
	ctx context.Context, use func(context.Context, redisnode.Node) error,
) error {
	c.checks.Add(1)
	return c.Address.Redial(ctx, use)
}

func TestAddressIsCheckedOftenOnlyWhileItMayMove(t *testing.T) {
	withReplicas(t, 2, func(r *replicated) {
		client := &countingClient{Address: r.newAddress()}
		r.restartWith(client)
		for _, phase := range []struct {
			name     string
			replicas int
			want     int64
		}{
			{"the client has just started", 2, 11},
			{"all servers are connected", 2, 2},
			{"a server is missing", 1, 12},
			{"that server has just returned", 2, 11},
			{"that server has been back for two minutes", 2, 2},
		} {
			client.checks.Store(0)
			r.primary.ShowReplicas(phase.replicas, 0)
			time.Sleep(2 * time.Minute)
			if got := client.checks.Load(); got != phase.want {
				r.Errorf("%s: %d checks in two minutes, want %d", phase.name, got, phase.want)
			}
		}
	})
}

// A broken connection starts a check 4 s before the regular one. If that replaced the regular one,
// the gap would be 14 s, and the successor's quarantine allows for only 13 s.
func TestAnExtraHealthCheckDoesNotDelayTheNextCheckOfTheAddress(t *testing.T) {
	withReplicas(t, 1, func(r *replicated) {
		time.Sleep(3 * time.Minute) // by now, the checks are a minute apart
		time.Sleep(5 * time.Second)
		r.primary.Restart()
		time.Sleep(time.Second)
		r.address.MoveTo(r.promote(1))
		time.Sleep(10 * time.Second)
		r.wantLogged(movedWarning, 1)
	})
}

// TrustReplicas turns all checks of the address off, so such a client is the measure.
func TestAddressOfALoneServerIsNeverChecked(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 2, func(f *fixture.Fake) {
		ordinary := &countingClient{Address: f.Nodes[0].Address()}
		trusting := &countingClient{Address: f.Nodes[1].Address()}
		processAt(f, ordinary, redlock.Config{})
		processAt(f, trusting, redlock.Config{TrustReplicas: true})
		time.Sleep(time.Minute + time.Second)
		for _, node := range f.Nodes {
			node.Restart()
		}
		time.Sleep(5 * time.Second) // the number of handshakes after a restart varies
		ordinary.roundTrips.Store(0)
		trusting.roundTrips.Store(0)
		time.Sleep(3 * time.Minute)
		if got := ordinary.checks.Load(); got != 0 {
			f.Errorf("got %d further connections, want none", got)
		}
		if got, want := ordinary.roundTrips.Load(), trusting.roundTrips.Load(); got != want {
			f.Errorf("got %d round trips, want %d", got, want)
		}
	})
}
