package claim

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/window"
	"github.com/quorumlock/quorumlock/redlock"
)

// A network has three nodes, whose clocks and distances can differ.
type network struct {
	*testing.T
	nodes []*fakenode.Node
}

func withNetwork(t *testing.T, test func(n *network)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		test(&network{t, []*fakenode.Node{fakenode.New("a:1"), fakenode.New("b:1"), fakenode.New("c:1")}})
	})
}

// replica returns a connected replica with the given round trip to each node.
func (n *network) replica(trips ...time.Duration) *Claimer {
	var links []redisnode.Node
	for i, node := range n.nodes {
		link := node.Link()
		link.Faults().DelayRequests(fakenode.Fixed(trips[i] / 2))
		link.Faults().DelayReplies(fakenode.Fixed(trips[i] / 2))
		links = append(links, link)
	}
	client := clientOn(n.T, redlock.Config{}, links...)
	n.Cleanup(func() {
		_ = client.Close()
		sealed.Open(client).Exit() // the tests release no run lock
	})
	if _, err := client.Lock(n.Context(), fmt.Sprint(time.Now()), redlock.WithoutRenewal()); err != nil {
		n.Fatal(err)
	}
	time.Sleep(time.Until(time.Now().Add(time.Minute).Round(time.Minute)))
	return newClaimer(client)
}

// interruptCommit returns a replica whose next commit, if it claims now, reaches only the first
// node. The second falls silent, and the third grants the claim too late. It then calls also.
func (n *network) interruptCommit(also func()) *Claimer {
	c := n.replica(4*ms, 4*ms, 8*ms)
	time.AfterFunc(5*ms, func() {
		n.nodes[1].Faults().Partition(true)
		also()
	})
	return c
}

func tickOfASecond() Tick { return NewTick(time.Now(), time.Now().Add(time.Second), 0) }

func TestClaimThatIsEarlyOnOneNodeDoesNotWaitForASlowNode(t *testing.T) {
	withNetwork(t, func(n *network) {
		n.nodes[0].StepClock(-3 * ms)
		n.replica(ms, ms, 2*time.Second).mustWin(n.T, tickOfASecond())
	})
}

func TestCommitDoesNotWaitForASilentNodeAfterItsClaimHasExpired(t *testing.T) {
	withNetwork(t, func(n *network) {
		c := n.interruptCommit(func() {})
		c.mustWin(n.T, tickOfASecond())
		if got, want := c.claimTTL(baseTTL(time.Second)), 500*ms; got > want {
			n.Errorf("the next claim has the TTL %v, want at most %v on a quick majority", got, want)
		}
	})
}

// The tick is not yet due on the third node, and the second falls silent after its vote. With a
// longer TTL, the next such commit would wait until its tick's time is up.
func TestNodeThatWasAskedTooEarlyDoesNotLengthenTheNextClaim(t *testing.T) {
	withNetwork(t, func(n *network) {
		n.nodes[2].StepClock(-20 * ms)
		c := n.replica(4*ms, 4*ms, 2*ms)
		time.AfterFunc(5*ms, func() { n.nodes[1].Faults().Partition(true) })
		c.mustWin(n.T, tickOfASecond())
		if got, want := c.claimTTL(baseTTL(time.Second)), 500*ms; got > want {
			n.Errorf("the next claim has the TTL %v, want at most %v on a quick majority", got, want)
		}
	})
}

// An earlier slow round has lengthened the claim, so the commit waits for most of the second.
func TestOwnerAwaitsTheVotesOfItsLastClaim(t *testing.T) {
	withNetwork(t, func(n *network) {
		c := n.replica(30*ms, 30*ms, 45*ms)
		c.mustWinNext(n.T)
		time.Sleep(time.Second)
		c.pace.record(129 * ms)
		time.AfterFunc(35*ms, func() { n.nodes[1].Faults().Partition(true) })
		c.mustWin(n.T, tickOfASecond())
	})
}

func TestCommitThatANodeInterruptsDoesNotShrinkTheWindow(t *testing.T) {
	withNetwork(t, func(n *network) {
		c := n.interruptCommit(func() {})
		r := c.try(n.Context(), tickAt(time.Now()), time.Time{}, yieldToRecord)
		if got := r.feedback(); got != window.Neutral {
			n.Errorf("got the feedback %v for %v, want Neutral", got, r.err)
		}
	})
}

// The next ticks would otherwise find a small window that grows only slowly.
func TestClaimThatItsTickCutsOffDoesNotShrinkTheWindow(t *testing.T) {
	withNetwork(t, func(n *network) {
		const trip = 300 * ms
		c := n.replica(trip, trip, trip)
		c.mustWinNext(n.T)
		time.Sleep(time.Second)
		for i := range initialClaims {
			if _, err := c.Window.Enter(n.Context(), window.Wait{Deadline: time.Now()}); err != nil {
				n.Fatalf("got %d permits, want %d", i, initialClaims)
			}
			if i == 0 { // the permit in use keeps the window from starting over
				c.mustLose(n.T, NewTick(time.Now(), time.Time{}, trip/2), undecided)
			}
		}
	})
}

func TestStoppingReplicaFinishesACommitThatOnlyItCanFinish(t *testing.T) {
	withNetwork(t, func(n *network) {
		ctx, cancel := context.WithCancel(n.Context())
		c := n.interruptCommit(cancel)
		if _, err := c.Claim(ctx, tickAt(time.Now())); err != nil {
			n.Errorf("got %v, want the tick", err)
		}
	})
}

// The deadline is the time until which the job's row is known to be current.
func TestStoppingReplicaBeginsNoCommitAfterTheDeadline(t *testing.T) {
	withNetwork(t, func(n *network) {
		ctx, cancel := context.WithCancel(n.Context())
		c := n.interruptCommit(cancel)
		ctx, stop := context.WithTimeout(ctx, 100*ms)
		defer stop()
		_, err := c.Claim(ctx, tickAt(time.Now()))
		wantError(n.T, err, undecided)
	})
}

func TestStoppingReplicaDoesNotWaitForAFailedMajority(t *testing.T) {
	withNetwork(t, func(n *network) {
		ctx, cancel := context.WithCancel(n.Context())
		c := n.interruptCommit(func() {
			cancel()
			n.nodes[0].Faults().Down(true)
			n.nodes[2].Faults().Down(true)
		})
		tick := tickAt(time.Now())
		_, err := c.Claim(ctx, tick)
		wantError(n.T, err, undecided)
		if took := time.Since(tick.At); took > 100*ms {
			n.Errorf("the claim ended after %v, want a few round trips", took)
		}
	})
}

func TestFiveReplicasOnSlowNodesSettleASplitVoteInAFewRounds(t *testing.T) {
	withNetwork(t, func(n *network) {
		const trip = 300 * ms
		var replicas []*Claimer
		for i := range time.Duration(5) {
			replicas = append(replicas, n.replica(trip+i*20*ms, trip+(4-i)*20*ms, trip))
		}
		n.nodes[2].Faults().Down(true)
		for i := range 10 {
			tick, wonAfter := tickAt(time.Now()), time.Hour
			var claims sync.WaitGroup
			for _, c := range replicas {
				c.Job, c.peers = fmt.Sprint("job ", i), peers{}
				claims.Go(func() {
					if g, err := c.Claim(n.Context(), tick); err == nil {
						wonAfter = time.Since(tick.At)
						_ = g.Lock.Unlock(n.Context())
					}
				})
			}
			claims.Wait()
			if i > 0 && wonAfter > 9*trip { // the first tick finds out that the nodes are slow
				n.Errorf("tick %d was won after %v, want at most %v", i, wonAfter, 9*trip)
			}
		}
	})
}

func TestOneJobFindsSlowNodesForAll(t *testing.T) {
	withNetwork(t, func(n *network) {
		const trip = 600 * ms
		first := n.replica(trip, trip, trip)
		first.mustWinNext(n.T)
		second := &Claimer{Replica: first.Replica, Job: "second"}
		if took := second.mustWinNext(n.T); took > 3*trip {
			n.Errorf("the claim took %v, want three round trips", took)
		}
	})
}

func TestOwedClaimIsNotOutdatedByAnotherClaim(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tick := tickAt(time.Now())
		f.a.acquire(t.Context(), f.a.newRequest(tick, time.Second, time.Time{}))
		const late = true
		if _, err := f.b.ClaimOwed(t.Context(), tick, 1, ledger.Runs{}, late); err != nil {
			t.Errorf("got %v, want the tick once the other claim has expired", err)
		}
	})
}

// The first claim lock expires during the commit, which leaves a record on the nodes.
func TestOwedTickIsNotTakenByItsOwnLateCommit(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.connect(t)
		f.delay(400 * ms)
		f.a.HasCheckpoint = true
		const late = false
		if _, err := f.a.ClaimOwed(t.Context(), tickAt(time.Now()), 1, ledger.Runs{}, late); err != nil {
			t.Errorf("got %v, want the tick", err)
		}
	})
}

// The first node does not vote within Grace, so each claim and each commit needs the distant one.
func TestClaimUsesADistantNodeIfAnotherClockIsFarBehind(t *testing.T) {
	for _, scene := range []struct{ behind, trip, interval time.Duration }{
		{behind: 2 * time.Second, trip: 150 * ms, interval: time.Second},
		{behind: time.Minute, trip: 400 * ms, interval: time.Minute},
	} {
		t.Run(scene.behind.String(), func(t *testing.T) {
			withNetwork(t, func(n *network) {
				n.nodes[0].StepClock(-scene.behind)
				c := n.replica(ms, ms, scene.trip)
				for range 5 {
					next := time.Now().Add(scene.interval)
					g, err := c.Claim(n.Context(), NewTick(time.Now(), next, 0))
					if err != nil {
						n.Fatalf("got %v, want the tick", err)
					}
					_ = g.Lock.Unlock(n.Context())
					time.Sleep(time.Until(next))
				}
			})
		})
	}
}

// The tick is not yet due on the first node, so the claim is won with the distant one.
func TestClaimThatNeededADistantNodeLastsForItsCommit(t *testing.T) {
	withNetwork(t, func(n *network) {
		const trip = 150 * ms
		c := n.replica(ms, ms, trip)
		n.nodes[0].StepClock(-20 * ms)
		for range 5 {
			next := time.Now().Add(time.Second)
			g, err := c.Claim(n.Context(), tickOfASecond())
			if err != nil {
				n.Fatalf("got %v, want the tick", err)
			}
			_ = g.Lock.Unlock(n.Context())
			time.Sleep(time.Until(next))
		}
		if got := n.nodes[1].Count("commit"); got != 5 {
			n.Errorf("got %d commits for 5 ticks, want one each", got)
		}
	})
}

// refuse makes all nodes refuse a script, until the returned function is called.
func (n *network) refuse(script string) (accept func()) {
	set := func(text string) {
		for _, node := range n.nodes {
			node.Refuse(text, script)
		}
	}
	set("ERR refused")
	return func() { set("") }
}

// The third node's clock is a minute behind, so each commit needs the second, which becomes slow.
func TestNodeWhoseClockIsFarBehindLengthensTheNextClaim(t *testing.T) {
	withNetwork(t, func(n *network) {
		n.nodes[2].StepClock(-time.Minute)
		c := n.replica(4*ms, 4*ms, 2*ms)
		time.AfterFunc(5*ms, func() { slowNode(n.nodes[1]) })
		c.try(n.Context(), tickOfASecond(), time.Time{}, yieldToRecord)
		if got, want := c.claimTTL(baseTTL(time.Second)), 800*ms; got <= want {
			n.Errorf("the next claim has the TTL %v, want more than the slow node's %v", got, want)
		}
	})
}

// The replica's clock is ahead, so each node caps the fencing token by its own clock. The first
// claim lock expires before the round that settles the token.
func TestClaimOnSlowNodesLastsUntilItsFencingTokenIsSettled(t *testing.T) {
	withNetwork(t, func(n *network) {
		const trip, ahead = 1200 * ms, time.Hour
		for i, node := range n.nodes {
			node.StepClock(-ahead + time.Duration(i)*ms)
		}
		c := n.replica(trip, trip, trip)
		c.Now = func() time.Time { return time.Now().Add(-ahead) }
		c.mustWin(n.T, tickAt(c.Now()))
	})
}
