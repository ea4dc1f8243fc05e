package guardtest

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestOneServerDoesNotRenewALockTwice(t *testing.T) {
	t.Parallel()
	for name, cfg := range map[string]redlock.Config{
		"default": {}, "TrustReplicas": {TrustReplicas: true},
	} {
		t.Run(name, func(t *testing.T) {
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				f.AdmitAll()
				p := f.Process(cfg)
				l := f.MustLock(&p.User, "k")
				time.Sleep(time.Second)
				f.Nodes[2].Faults().Down(true)
				p.Addrs[0].PointTo(f.Nodes[1])
				f.WantErr(l.Extend(f.Context()), redlock.ErrNoQuorum)
			})
		})
	}
}

// The rightful address answers and then fails, so the slower duplicate gets its server.
func TestAServerThatChangesItsNodeDuringARenewalCountsOnce(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ known, unguarded, restarts bool }{
		"new duplicate":                     {},
		"known duplicate":                   {known: true},
		"known duplicate without the guard": {known: true, unguarded: true},
		"known duplicate with a new run ID": {known: true, restarts: true},
	} {
		t.Run(name, func(t *testing.T) {
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				f.AdmitAll()
				p := f.Process(redlock.Config{DisableRestartGuard: tc.unguarded})
				l := f.MustLock(&p.User, "k")
				time.Sleep(time.Second)
				f.Nodes[2].Faults().Down(true)
				p.Addrs[0].PointTo(f.Nodes[1])
				if tc.known {
					wantRefused(f, p, "same server", 0)
					time.Sleep(700 * time.Millisecond) // the next request checks the address again
				}
				p.Addrs[0].To().Faults().DelayRequests(fakenode.Fixed(20 * time.Millisecond))
				time.AfterFunc(time.Millisecond, func() { cutOff(f, p, 1) })
				if tc.restarts {
					time.AfterFunc(2*time.Millisecond, f.Nodes[1].Restart)
				}
				wantCountedOnce(f, l.Extend(f.Context()))
			})
		})
	}
}

// The duplicate has never led to another server, so it gets no quarantine.
func TestAServerThatChangesItsNodeDuringABidCountsOnce(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		f.Nodes[2].Faults().Down(true)
		p := f.Process(redlock.Config{})
		p.Addrs[0].PointTo(f.Nodes[1])
		p.Addrs[0].To().Faults().DelayReplies(fakenode.Fixed(5 * time.Millisecond))
		time.AfterFunc(time.Millisecond, func() { cutOff(f, p, 1) })
		_, err := p.TryLock(f.Context(), "k")
		wantCountedOnce(f, err)
		time.Sleep(time.Second)
		if owner, ok := f.Nodes[1].Get("k"); ok {
			f.Errorf("the failed bid has left its key, with the owner %q", owner)
		}
	})
}

// cutOff breaks a process's link to a node, and makes its client notice that.
func cutOff(f *fixture.Fake, p *fixture.Process, node int) {
	p.Links[node].Faults().Down(true)
	_, _ = p.Inspect(f.Context(), "other")
}

// wantCountedOnce checks that a call has failed because another address leads to node1.
func wantCountedOnce(f *fixture.Fake, err error) {
	f.Helper()
	f.WantErr(err, redlock.ErrNoQuorum)
	if err != nil && !strings.Contains(err.Error(), "same server as node node1") {
		f.Errorf("the error does not name the other node: %v", err)
	}
}

// A backup changes the replication ID, and a renewal is the first to see that.
func TestANewIDOfTheSameServerCostsNoVote(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		p := f.Process(redlock.Config{TrustReplicas: true})
		l, err := p.Lock(f.Context(), "k")
		f.WantErr(err)
		time.Sleep(time.Second)
		for _, n := range f.Nodes {
			n.ChangeReplicationID()
		}
		f.WantErr(l.Extend(f.Context()))
		f.MustLock(&p.User, "other")
	})
}

// Without the restart guard, no health check would notice that the address is back.
func TestADuplicateAnswersNoReadUntilItsAddressIsBack(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		p := f.Process(redlock.Config{DisableRestartGuard: true})
		f.WarmUp(&p.User)
		p.Addrs[0].PointTo(f.Nodes[1])
		wantRefused(f, p, "same server", 0)
		f.Nodes[2].Faults().Down(true)
		_, err := p.Inspect(f.Context(), "k")
		f.WantErr(err, redlock.ErrNoQuorum)

		p.Addrs[0].PointTo(f.Nodes[0])
		time.Sleep(time.Second)
		_, err = p.Inspect(f.Context(), "k")
		f.WantErr(err)
	})
}

// A splitAddress can have connections to two servers: one describes itself, and the other gets the
// batches. Neither shows a master_replid, so an admission does not describe the server again.
type splitAddress struct {
	*fakenode.Link
	batches *fakenode.Node
}

func (a splitAddress) Describe(ctx context.Context) (redisinfo.ServerInfo, error) {
	server, err := a.Link.Describe(ctx)
	return redisinfo.ServerInfo{RunID: server.RunID, Role: server.Role}, err
}

func (a splitAddress) Exec(ctx context.Context, batch *redisnode.Batch) error {
	err := a.batches.Exec(ctx, batch)
	batch.Replication = "role:master\r\nrun_id:" + a.batches.RunID() + "\r\n"
	return err
}

func TestAnAddressThatMovesDuringTheHandshakeGetsNoVote(t *testing.T) {
	t.Parallel()
	for reached, want := range [][]error{nil, {redlock.ErrNoQuorum, context.DeadlineExceeded}} {
		fixture.InBubble(t, 2, func(f *fixture.Fake) {
			nodes := []redisnode.Node{splitAddress{f.Nodes[0].Link(), f.Nodes[reached]},
				splitAddress{f.Nodes[1].Link(), f.Nodes[1]}}
			c := fixture.OpenOn(f.T, redlock.Config{Logger: new(fixture.LogBuffer).Logger()},
				nodes, &fixture.Machine{})
			_, err := c.Lock(f.WithTimeout(time.Minute), "k")
			f.WantErr(err, want...)
		})
	}
}
