package redlock_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestOneServerDoesNotRenewALockTwice(t *testing.T) {
	t.Parallel()
	for name, cfg := range map[string]redlock.Config{
		"default": {}, "TrustReplicas": {TrustReplicas: true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 3, func(f *fixture) {
				f.admitAll()
				p := f.process(cfg)
				l := f.mustLock(&p.user, "k")
				time.Sleep(time.Second)
				f.nodes[2].Faults().Down(true)
				p.addrs[0].pointTo(f.nodes[1])
				f.wantErr(l.Extend(f.Context()), redlock.ErrNoQuorum)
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
			inBubble(t, 3, func(f *fixture) {
				f.admitAll()
				p := f.process(redlock.Config{DisableRestartGuard: tc.unguarded})
				l := f.mustLock(&p.user, "k")
				time.Sleep(time.Second)
				f.nodes[2].Faults().Down(true)
				p.addrs[0].pointTo(f.nodes[1])
				if tc.known {
					f.wantRefused(p, "same server", 0)
					time.Sleep(700 * time.Millisecond) // the next request checks the address again
				}
				p.addrs[0].to().Faults().DelayRequests(fakenode.Fixed(20 * time.Millisecond))
				time.AfterFunc(time.Millisecond, func() { f.cutOff(p, 1) })
				if tc.restarts {
					time.AfterFunc(2*time.Millisecond, f.nodes[1].Restart)
				}
				f.wantCountedOnce(l.Extend(f.Context()))
			})
		})
	}
}

// The duplicate has never led to another server, so it gets no quarantine.
func TestAServerThatChangesItsNodeDuringABidCountsOnce(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.admitAll()
		f.nodes[2].Faults().Down(true)
		p := f.process(redlock.Config{})
		p.addrs[0].pointTo(f.nodes[1])
		p.addrs[0].to().Faults().DelayReplies(fakenode.Fixed(5 * time.Millisecond))
		time.AfterFunc(time.Millisecond, func() { f.cutOff(p, 1) })
		_, err := p.TryLock(f.Context(), "k")
		f.wantCountedOnce(err)
		time.Sleep(time.Second)
		if owner, ok := f.nodes[1].Get("k"); ok {
			f.Errorf("the failed bid has left its key, with the owner %q", owner)
		}
	})
}

// cutOff breaks a process's link to a node, and makes its client notice that.
func (f *fixture) cutOff(p *process, node int) {
	p.links[node].Faults().Down(true)
	_, _ = p.Inspect(f.Context(), "other")
}

// wantCountedOnce checks that a call has failed because another address leads to node1.
func (f *fixture) wantCountedOnce(err error) {
	f.Helper()
	f.wantErr(err, redlock.ErrNoQuorum)
	if err != nil && !strings.Contains(err.Error(), "same server as node node1") {
		f.Errorf("the error does not name the other node: %v", err)
	}
}

// A backup changes the replication ID, and a renewal is the first to see that.
func TestANewIDOfTheSameServerCostsNoVote(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		p := f.process(redlock.Config{TrustReplicas: true})
		l, err := p.Lock(f.Context(), "k")
		f.wantErr(err)
		time.Sleep(time.Second)
		for _, n := range f.nodes {
			n.ChangeReplicationID()
		}
		f.wantErr(l.Extend(f.Context()))
		f.mustLock(&p.user, "other")
	})
}

// Without the restart guard, no health check would notice that the address is back.
func TestADuplicateAnswersNoReadUntilItsAddressIsBack(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		p := f.process(redlock.Config{DisableRestartGuard: true})
		f.warmUp(&p.user)
		p.addrs[0].pointTo(f.nodes[1])
		f.wantRefused(p, "same server", 0)
		f.nodes[2].Faults().Down(true)
		_, err := p.Inspect(f.Context(), "k")
		f.wantErr(err, redlock.ErrNoQuorum)

		p.addrs[0].pointTo(f.nodes[0])
		time.Sleep(time.Second)
		_, err = p.Inspect(f.Context(), "k")
		f.wantErr(err)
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
		inBubble(t, 2, func(f *fixture) {
			nodes := []redisnode.Node{splitAddress{f.nodes[0].Link(), f.nodes[reached]},
				splitAddress{f.nodes[1].Link(), f.nodes[1]}}
			c := openOn(f.T, redlock.Config{Logger: new(logBuffer).logger()}, nodes, &machine{})
			_, err := c.Lock(f.withTimeout(time.Minute), "k")
			f.wantErr(err, want...)
		})
	}
}
