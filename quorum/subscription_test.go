package quorum_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// wokenWithin reports whether a subscription is woken within d.
func wokenWithin(sub *quorum.Subscription, d time.Duration) bool {
	select {
	case <-sub.Freed():
		return true
	case <-time.After(d):
		return false
	}
}

// subscribe opens a subscription, and waits until all nodes have confirmed it.
func (f *fixture) subscribe(name string) *quorum.Subscription {
	f.t.Helper()
	sub := f.Listen(name, time.Now())
	<-sub.Ready()
	synctest.Wait()
	return sub
}

// enqueue adds the subscription to the wait queue of every node.
func (f *fixture) enqueue(sub *quorum.Subscription, name string) {
	f.t.Helper()
	for _, n := range f.nodes { // otherwise a majority could answer before all are asked
		n.Faults().DelayReplies(fakenode.Fixed(time.Microsecond))
	}
	out := f.Acquire(f.t.Context(), quorum.Claim{Name: name, Token: vote.NewToken("waiter"), TTL: ttl,
		Deadline: time.Now().Add(time.Second), Subscription: sub})
	if out.Verdict != vote.Held {
		f.t.Fatalf("a waiter got %v, want held", out.Verdict)
	}
	synctest.Wait()
}

// newClient returns another client with its own connections.
func (f *fixture) newClient() *fixture {
	other := &fixture{t: f.t, nodes: f.nodes}
	var links []redisnode.Node
	for _, n := range f.nodes {
		links = append(links, n.Link())
	}
	other.start(links)
	time.Sleep(time.Millisecond) // it starts waiting after the earlier clients
	return other
}

// awaitWake returns how long it takes until a subscription is woken, and the absent client. It
// returns -1 after a second.
func awaitWake(sub *quorum.Subscription) (took time.Duration, absent string) {
	began := time.Now()
	select {
	case absent = <-sub.Freed():
		return time.Since(began).Round(time.Millisecond), absent
	case <-time.After(time.Second):
		return -1, ""
	}
}

func TestReleaseNotifiesTheFirstAndLastWaiters(t *testing.T) {
	withEngine(t, 5, func(f *fixture) {
		out := f.mustAcquire("k")
		var subscriptions []*quorum.Subscription
		for range 3 {
			w := f.newClient()
			defer w.stop()
			sub := w.subscribe("k")
			defer sub.Close()
			w.enqueue(sub, "k")
			subscriptions = append(subscriptions, sub)
		}
		f.release(out.Hold)
		for _, c := range []struct {
			waiter  int
			took    time.Duration
			instead bool
		}{{0, 0, false}, {2, 40 * time.Millisecond, true}, {1, -1, false}} {
			if took, absent := awaitWake(subscriptions[c.waiter]); took != c.took ||
				absent != "" != c.instead {
				t.Errorf("waiter %d woke after %v with absent client %q, want %v", c.waiter+1, took, absent,
					c.took)
			}
		}
	})
}

// Another client takes and releases the lock repeatedly. Each release notifies the first waiter,
// which is paused, and the last waiter. The last waiter must give the first a head start only once.
func TestFirstWaiterGetsOnlyOneHeadStart(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		out := f.mustAcquire("k")
		paused, w := f.newClient(), f.newClient()
		defer paused.stop()
		defer w.stop()
		first := paused.subscribe("k")
		defer first.Close()
		paused.enqueue(first, "k")
		sub := w.subscribe("k")
		defer sub.Close()
		w.enqueue(sub, "k")
		for i := range 4 {
			f.release(out.Hold)
			out = f.mustAcquire("k")
			took, absent := awaitWake(sub)
			want := time.Duration(0)
			if i == 0 {
				want = 40 * time.Millisecond
			}
			if took != want || absent == "" {
				t.Errorf("release %d: woke after %v with absent client %q, want %v", i+1, took, absent, want)
			}
		}
	})
}

// A bid that got some votes has removed the paused first waiter from some queues. The other
// waiters must not give a new head start at each release, or a client that is not waiting would
// always take the lock first.
func TestOnlyOneHeadStartIfTheQueuesDiffer(t *testing.T) {
	t.Parallel()
	t.Run("one", func(t *testing.T) { testSingleHeadStart(t, 1) })
	t.Run("two", func(t *testing.T) { testSingleHeadStart(t, 2) })
}

func testSingleHeadStart(t *testing.T, waiters int) {
	withEngine(t, 3, func(f *fixture) {
		out := f.mustAcquire("k")
		var all []*quorum.Subscription
		for i := range 1 + waiters {
			w := f.newClient()
			defer w.stop()
			all = append(all, w.subscribe("k"))
			defer all[i].Close()
			w.enqueue(all[i], "k")
			if i == 0 {
				f.nodes[0].Delete("ql:free:k")
			}
		}
		for i := range 3 {
			for at, n := range f.nodes {
				n.Faults().DelayRequests(fakenode.Fixed(time.Duration(at) * time.Microsecond))
			}
			f.release(out.Hold)
			out = f.mustAcquire("k")
			time.Sleep(time.Millisecond)
			for position, sub := range all[1:] {
				if i > 0 && len(sub.Freed()) == 0 {
					t.Errorf("release %d: waiter %d of %d was not woken at once", i+1, position+1, waiters)
				}
			}
			time.Sleep(50 * time.Millisecond)
			for _, sub := range all {
				wokenWithin(sub, time.Millisecond)
			}
		}
	})
}

// A slow waiter loses its position when another client takes its turn. It must try again to rejoin
// the queue.
func TestRemovedWaiterTriesAgain(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		f.mustAcquire("k")
		w, other := f.newClient(), f.newClient()
		defer w.stop()
		defer other.stop()
		sub := w.subscribe("k")
		defer sub.Close()
		w.enqueue(sub, "k")
		for _, n := range f.nodes {
			n.Delete("k")
		}
		instead := other.subscribe("k")
		defer instead.Close()
		out := other.Acquire(f.t.Context(), quorum.Claim{Name: "k", Token: vote.NewToken("other"),
			TTL:      ttl,
			Deadline: time.Now().Add(time.Second), Subscription: instead, Absent: quorum.Anybody})
		if out.Verdict != vote.Won {
			t.Fatalf("%v, want won", out.Verdict)
		}
		if took, absent := awaitWake(sub); took < 0 || took > 10*time.Millisecond || absent != "" {
			t.Errorf("woke after %v with absent client %q, want a few ms", took, absent)
		}
	})
}

// A notification from a single node wakes the waiter after a short delay.
func TestOneNodesNotificationWakesAWaiter(t *testing.T) {
	withEngine(t, 5, func(f *fixture) {
		sub := f.subscribe("k")
		defer sub.Close()
		out := f.mustAcquire("k")
		f.enqueue(sub, "k")
		for _, n := range f.nodes[1:] {
			n.Faults().LosePublished(func() bool { return true })
		}
		f.release(out.Hold)
		if took, _ := awaitWake(sub); took < time.Millisecond || took > 5*time.Millisecond {
			t.Errorf("woke after %v, want a few ms of waiting for other nodes", took)
		}
	})
}

// A closing client first shortens its keys, and deletes them when its work has returned.
func TestEachReleaseOfOneLockWakesAWaiter(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		sub := f.subscribe("k")
		defer sub.Close()
		out := f.mustAcquire("k")
		for _, keep := range []time.Duration{ttl / 2, 0} {
			f.enqueue(sub, "k")
			out.Hold.Release(keep, nil)
			if took, _ := awaitWake(sub); took != 0 {
				t.Errorf("woke %v after the release that keeps the keys for %v, want at once", took, keep)
			}
			time.Sleep(time.Millisecond) // until all nodes have notified
		}
	})
}

// A waiter may have missed a notification while the connection was down.
func TestReconnectWakesAWaiter(t *testing.T) {
	withEngine(t, 1, func(f *fixture) {
		sub := f.subscribe("k")
		defer sub.Close()
		f.nodes[0].BreakListeners()
		if took, _ := awaitWake(sub); took < 0 || took > 10*time.Millisecond {
			t.Errorf("woke after %v, want within 10 ms: it is first in the queue", took)
		}
	})
}

// All waiters notice a node's return at the same time. They must not all try at once.
func TestReconnectWakesWaitersWithJitter(t *testing.T) {
	withEngine(t, 1, func(f *fixture) {
		f.mustAcquire("k")
		var subscriptions []*quorum.Subscription
		for range 60 {
			w := f.newClient()
			defer w.stop()
			sub := w.subscribe("k")
			defer sub.Close()
			w.enqueue(sub, "k")
			subscriptions = append(subscriptions, sub)
		}
		f.nodes[0].BreakListeners()
		wokenAfter := func(d time.Duration) (n int) {
			time.Sleep(d)
			for _, sub := range subscriptions {
				n += len(sub.Freed())
			}
			return n
		}
		if n := wokenAfter(11 * time.Millisecond); n == 0 || n > 30 {
			t.Errorf("%d of 60 woke at once, want a few", n)
		}
		if n := wokenAfter(time.Second); n != 60 {
			t.Errorf("%d of 60 woke within a second, want all", n)
		}
	})
}

func TestReconnectDoesNotDelayAPendingWake(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		sub := f.subscribe("k")
		defer sub.Close()
		out := f.mustAcquire("k")
		f.enqueue(sub, "k")
		for _, n := range f.nodes[1:] {
			n.Faults().LosePublished(func() bool { return true })
		}
		f.release(out.Hold)
		time.Sleep(2 * time.Millisecond)
		f.nodes[1].BreakListeners()
		if took, _ := awaitWake(sub); took != time.Millisecond {
			t.Errorf("woke after another %v, want 3 ms after the notification", took)
		}
	})
}

// A contender without a majority never held the lock. Deleting its keys does not count as a
// release.
func TestReleaseOfAMinorityWakesNoWaiter(t *testing.T) {
	for had, want := range map[int]bool{2: false, 3: true} {
		t.Run(fmt.Sprint(had), func(t *testing.T) {
			withEngine(t, 5, func(f *fixture) {
				sub := f.subscribe("k")
				defer sub.Close()
				f.mustAcquire("k")
				f.enqueue(sub, "k")
				for _, n := range f.nodes[:had] { // these nodes grant the lock, but their replies are lost
					n.Delete("k")
					n.Faults().LoseReplies(fakenode.Next(1))
				}
				ctx, cancel := context.WithTimeout(f.t.Context(), 10*time.Millisecond)
				defer cancel()
				if out := f.acquireAs(ctx, "k", "ql1:contender/1"); out.Votes != 0 {
					t.Fatalf("%d votes, want none", out.Votes)
				}
				if got := wokenWithin(sub, 10*time.Second); got != want {
					t.Errorf("woken: %v, want %v", got, want)
				}
			})
		})
	}
}

// A closed subscription stays active briefly, in case the client waits again.
func TestClosedSubscriptionLingers(t *testing.T) {
	withEngine(t, 5, func(f *fixture) {
		if sub := f.Resubscribe("k", time.Now()); sub != nil {
			t.Error("reused a subscription that never existed")
		}
		sub := f.subscribe("k")
		if f.Resubscribe("k", time.Now()) != nil {
			t.Error("reused a subscription that is still open")
		}
		sub.Close()
		again := f.Resubscribe("k", time.Now())
		if again == nil {
			t.Fatal("the closed subscription did not linger")
		}
		again.Close()
		time.Sleep(3 * time.Second)
		if f.Resubscribe("k", time.Now()) != nil {
			t.Error("the closed subscription still lingers after 3 s")
		}
	})
}

// A client that gives up and returns always uses the same channel, and so has only one position in
// the queue.
func TestAClientWaitsForANameOnOneChannel(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		defer f.subscribe("other").Close() // keeps the connections open
		out := f.mustAcquire("k")
		for range 5 {
			sub := f.subscribe("k")
			f.enqueue(sub, "k")
			sub.GiveUp()
			f.Listen("k", time.Now()).Close() // closed before the nodes confirm it
		}
		synctest.Wait()
		if got := len(f.nodes[0].Listeners()); got != 2 {
			t.Errorf("%d channels are listened to, want one for each name", got)
		}
		for _, n := range f.nodes {
			if got := len(n.Hash("ql:free:k")); got > 1 {
				t.Errorf("%d entries in the queue of %v, want one", got, n)
			}
		}
		time.Sleep(3 * time.Second)
		if got := len(f.nodes[0].Listeners()); got != 1 {
			t.Errorf("%d channels are listened to, want that of the other name", got)
		}
		f.release(out.Hold)
	})
}

// A manualNode confirms subscriptions only when the test says so.
type manualNode struct {
	redisnode.Node
	handlers []func(redisnode.Event)
	channel  string // the last one subscribed
}

func (n *manualNode) Listen(onEvent func(redisnode.Event)) redisnode.Listener {
	n.handlers = append(n.handlers, onEvent)
	return manualListener{n}
}

type manualListener struct{ node *manualNode }

func (l manualListener) Subscribe(channel string) { l.node.channel = channel }
func (manualListener) Unsubscribe(string)         {}
func (manualListener) Close()                     {}

// Events that were in transit when their listener was closed are ignored, even if the engine has
// been closed or a new listener has been opened since.
func TestEventsOfClosedListenersAreIgnored(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t}
		var nodes []redisnode.Node
		var late []*manualNode
		for i := range 3 {
			n := &manualNode{Node: fakenode.New(fmt.Sprintf("n%d", i+1))}
			nodes, late = append(nodes, n), append(late, n)
			f.nodes = append(f.nodes, n.Node.(*fakenode.Node))
		}
		f.start(nodes)
		confirm := func(n *manualNode, listener int) { // confirms the last subscription
			n.handlers[listener](redisnode.Event{Kind: redisnode.Subscribed, Channel: n.channel})
		}
		isReady := func(sub *quorum.Subscription) bool {
			select {
			case <-sub.Ready():
				return true
			default:
				return false
			}
		}

		f.Listen("k", time.Now()).Close()
		time.Sleep(3 * time.Second) // the listeners are closed
		sub := f.Listen("k", time.Now())
		for _, n := range late {
			confirm(n, 0)
		}
		if isReady(sub) {
			t.Error("ready because of events from closed listeners")
		}
		for _, n := range late[:2] {
			confirm(n, 1)
		}
		if !isReady(sub) {
			t.Error("not ready, although a majority has confirmed")
		}
		sub.Close()

		other := f.Listen("other", time.Now())
		f.stop()
		for _, n := range late {
			confirm(n, 1)
		}
		if isReady(other) {
			t.Error("ready, although the engine is closed")
		}
	})
}
