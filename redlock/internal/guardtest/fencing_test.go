package guardtest

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/nodetest"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/redlock"
)

// A legacyClient simulates the first release, which assumes that fencing counters live for a week.
type legacyClient struct {
	*fixture.Fake
	late time.Duration // how far its clock is behind
}

// token takes and releases the lock, and returns its fencing token, or 0 without a quorum.
func (e *legacyClient) token(name string) (token uint64) {
	keys, owner := nodetest.KeysOf("", name), vote.NewToken("earlier")
	var granted []uint64
	for _, n := range e.Nodes {
		const week = 7 * 24 * time.Hour
		proposed := uint64(time.Now().Add(-e.late).UnixMicro())
		got := e.send(n, nodetest.Acquire{Keys: keys, Token: owner, TTL: redlock.DefaultTTL,
			Proposed: proposed, Allowance: redlock.DefaultTTL / 2, FloorAge: week / 2,
			CounterTTL: week + 1e10*time.Microsecond, Identity: n.ReplicationID(), MaxTTL: redlock.DefaultTTL,
			Largest: redlock.DefaultTTL}.Command())
		if reply, err := script.ParseAcquire(got); err == nil && reply.Letter == script.Done {
			granted = append(granted, cmp.Or(reply.Counter, proposed))
		}
	}
	if len(granted) >= 2 {
		token = slices.Max(granted)
	}
	for _, n := range e.Nodes {
		if token != 0 && token != slices.Min(granted) {
			e.send(n, nodetest.Raise(keys, owner, token, 7*24*time.Hour))
		}
		e.send(n, nodetest.Release(keys, owner, 0))
	}
	return token
}

func (e *legacyClient) send(n *fakenode.Node, c *script.Command) string {
	batch := redisnode.Batch{Calls: []redisnode.Call{{Command: c}}}
	if err := n.Link().Exec(e.Context(), &batch); err != nil {
		e.Fatal(err)
	}
	return batch.Calls[0].Reply
}

// Clients of the first release do not know that fencing counters now expire within hours, and
// rarely extend them.
func TestTokensIncreaseForLegacyClientsWithSlowClocks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		pauses []time.Duration // before each later use; the last use has the slow clock
		late   time.Duration
	}{
		"after the fencing counter has expired": {[]time.Duration{4 * time.Hour}, 5 * time.Hour},
		"while only legacy clients use the name": {[]time.Duration{50 * time.Minute,
			15 * time.Minute}, 20 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				f.AdmitAll()
				for _, n := range f.Nodes {
					n.Refuse("ERR not now", "forget") // so the counter is left to expire
				}
				l := f.MustLock(&f.Process(redlock.Config{}).User, "k")
				f.WantErr(l.Unlock(f.Context()))
				last := l.Token()
				for i, pause := range c.pauses {
					time.Sleep(pause)
					for _, n := range f.Nodes {
						n.BreakListeners() // triggers the health check on fake nodes
					}
					synctest.Wait()
					old := legacyClient{Fake: f}
					if i == len(c.pauses)-1 {
						old.late = c.late
					}
					token := old.token("k")
					if token <= last {
						f.Errorf("token %d after %d", token, last)
					}
					last = token
				}
			})
		})
	}
}

// The counter of a name expires within four hours. A client whose clock is twelve hours behind then
// proposes a smaller token than the last one, and only the floor raises it.
func TestTheFloorIsAboveTheTokensOfAnExpiredCounter(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		for _, n := range f.Nodes {
			n.Refuse("ERR not now", "forget") // that script would raise the floor itself
		}
		tokenAt := func(skew time.Duration) uint64 {
			p := f.Process(redlock.Config{})
			p.Machine.Step(skew)
			l, err := p.TryLock(f.Context(), "order")
			f.WantErr(err)
			f.WantErr(p.Close())
			return l.Token()
		}
		first := tokenAt(0)
		time.Sleep(4 * time.Hour)
		if second := tokenAt(-12 * time.Hour); second <= first {
			f.Errorf("got the token %d after %d, want a larger one", second, first)
		}
	})
}

// Clients of two releases, with wrong clocks, use each name a few times. The nodes restart, and
// their clocks differ. The clients delete most counters, so for every second name the nodes refuse
// that, and the counter expires.
func TestTokensIncreaseAfterFencingCountersExpire(t *testing.T) {
	t.Parallel()
	const names, uses = 30, 4
	for seed := range long.Size[uint64](100, 2) {
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			random := rand.New(rand.NewPCG(seed, 0))
			upTo := func(d time.Duration) time.Duration { return time.Duration(random.Int64N(int64(d))) }
			f.AdmitAll()
			for _, n := range f.Nodes {
				n.StepClock(upTo(redlock.DefaultTTL / 2))
			}
			var clients []func(name string) uint64
			for range 2 {
				p := f.Process(redlock.Config{})
				p.Machine.Step(upTo(12*time.Hour) - 6*time.Hour)
				clients = append(clients, func(name string) uint64 {
					l, err := p.TryLock(f.Context(), name)
					if err != nil {
						return 0
					}
					f.WantErr(l.Unlock(f.Context()))
					return l.Token()
				})
				old := legacyClient{f, upTo(12*time.Hour) - 6*time.Hour}
				if seed%2 == 0 {
					old.late = upTo(10 * time.Minute)
				}
				clients = append(clients, old.token)
			}
			var last uint64
			for i := range names * uses {
				if i%uses == 0 {
					last = 0
					for _, n := range f.Nodes {
						n.Refuse([]string{"", "ERR not now"}[i/uses%2], "forget")
					}
				}
				pause := upTo(time.Hour)
				if random.IntN(4) == 0 {
					pause = upTo(8 * time.Hour)
				}
				time.Sleep(pause)
				if random.IntN(10) == 0 {
					f.Nodes[random.IntN(3)].RestartEmpty()
				}
				for _, n := range f.Nodes {
					n.BreakListeners() // triggers the health check on fake nodes
				}
				synctest.Wait()
				token := clients[random.IntN(len(clients))](fmt.Sprint("order ", i/uses))
				if token != 0 && token <= last {
					f.Fatalf("seed %d: token %d after %d", seed, token, last)
				}
				last = max(last, token)
			}
		})
	}
}

func TestNamesLeaveNothingOnTheNodes(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		for i := range long.Size(10_000, 100) {
			l, err := u.TryLock(f.Context(), fmt.Sprint("order ", i))
			f.WantErr(err)
			f.WantErr(l.Unlock(f.Context()))
		}
		synctest.Wait()
		time.Sleep(4 * time.Hour)
		for _, n := range f.Nodes {
			if left := len(n.Keys()); left != 1 {
				f.Errorf("%d keys are left, want only ql:node", left)
			}
		}
	})
}

// Fencing tokens increase, whichever fencing counters were lost and however wrong the clients'
// clocks are.
func TestTokensIncrease(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		cfg := redlock.Config{TTL: 10 * time.Second}
		ahead, right, behind := f.Process(cfg), f.Process(cfg), f.Process(cfg)
		ahead.Machine.Step(time.Hour)
		behind.Machine.Step(-time.Hour)
		last, lastHolder := uint64(0), ""
		take := func(p *fixture.Process, name string) {
			t.Helper()
			l, err := p.Lock(f.WithTimeout(time.Minute), "k")
			if err != nil {
				f.Fatalf("%s: %v", name, err)
			}
			if l.Token() <= last {
				f.Errorf("%s: token %d after %s's %d", name, l.Token(), lastHolder, last)
			}
			last, lastHolder = l.Token(), name
			f.WantErr(l.Unlock(f.Context()))
			time.Sleep(time.Millisecond)
		}
		all := func(when string) {
			t.Helper()
			for range 2 {
				take(behind, "behind, "+when)
				take(ahead, "ahead, "+when)
				take(behind, "behind, "+when)
				take(right, "right, "+when)
			}
			take(ahead, "ahead, "+when)
		}
		all("at first")
		for i, n := range f.Nodes {
			n.RestartEmpty()
			all(fmt.Sprintf("after node %d lost its data", i+1))
		}
		kept := f.Nodes[0].Snapshot()
		all("later")
		for _, n := range f.Nodes {
			n.RestartEmpty()
		}
		take(behind, "behind, after all lost their data")
		all("after all lost their data")
		for _, n := range f.Nodes {
			n.RestartFromSnapshot(kept)
		}
		take(behind, "behind, after all were restored from a snapshot")
		all("after all were restored from a snapshot")
		for _, n := range f.Nodes {
			n.RestartEmpty()
		}
		f.WantErr(behind.Admit(f.Context()))
		take(behind, "behind, after Admit")
		all("after Admit")
		for _, n := range f.Nodes {
			n.Flush()
		}
		take(behind, "behind, after FLUSHALL")
		all("after FLUSHALL")
		time.Sleep(4 * time.Hour) // the fencing counters expire
		for _, n := range f.Nodes {
			if _, there := n.HGet("ql:h:k", "token"); there {
				f.Fatal("a fencing counter is still there after four hours")
			}
		}
		take(behind, "behind, after the counters expired")
		all("after the counters expired")
	})
}

func TestRenewalsKeepTheFencingCounter(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		f.MustLock(f.User(redlock.Config{TTL: 10 * time.Minute}), "k")
		time.Sleep(4 * time.Hour)
		if left := f.Nodes[0].TTL("ql:h:k"); left < 30*time.Minute {
			f.Errorf("the fencing counter of a held lock expires in %v, want at least 30m", left)
		}
	})
}
