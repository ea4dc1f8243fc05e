package quorum_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum"
)

// heard reports whether a subscription was told of a release within d.
func heard(sub *quorum.Subscription, d time.Duration) bool {
	select {
	case <-sub.Freed():
		return true
	case <-time.After(d):
		return false
	}
}

// listening makes a subscription, and waits until all nodes have confirmed it.
func (l *lab) listening(name string) *quorum.Subscription {
	l.t.Helper()
	sub := l.Listen(name, time.Now())
	<-sub.Ready()
	synctest.Wait()
	return sub
}

// waits gives the subscription a place in the queue, at all nodes that are asked first.
func (l *lab) waits(sub *quorum.Subscription, name string) {
	l.t.Helper()
	for _, n := range l.nodes { // else some need not be asked any more, once a majority has answered
		n.Faults().DelayReplies(fakenode.Fixed(time.Microsecond))
	}
	out := l.Acquire(l.t.Context(), quorum.Claim{Name: name, Token: quorum.NewToken("waiter"), TTL: ttl,
		Until: time.Now().Add(time.Second), Subscription: sub})
	if out.Verdict != quorum.Held {
		l.t.Fatalf("a waiter is told %v, want held", out.Verdict)
	}
	synctest.Wait()
}

// another makes one more client, with connections of its own.
func (l *lab) another() *lab {
	other := &lab{t: l.t, nodes: l.nodes}
	var links []quorum.Node
	for _, n := range l.nodes {
		links = append(links, n.Link())
	}
	other.start(links)
	time.Sleep(time.Millisecond) // it waits for less long than those before it
	return other
}

// told reports after what time a subscription is told to ask, and who did not come; -1 if it is not within
// a second.
func told(sub *quorum.Subscription) (took time.Duration, gone string) {
	began := time.Now()
	select {
	case gone = <-sub.Freed():
		return time.Since(began).Round(time.Millisecond), gone
	case <-time.After(time.Second):
		return -1, ""
	}
}

func TestAReleaseCallsTheFirstAndTellsTheLast(t *testing.T) {
	inBubble(t, 5, func(l *lab) {
		out := l.won("k")
		var subscriptions []*quorum.Subscription
		for range 3 {
			w := l.another()
			defer w.stop()
			sub := w.listening("k")
			defer sub.Close()
			w.waits(sub, "k")
			subscriptions = append(subscriptions, sub)
		}
		l.release(out.Hold)
		for _, c := range []struct {
			waiter  int
			took    time.Duration
			instead bool
		}{{0, 0, false}, {2, 40 * time.Millisecond, true}, {1, -1, false}} {
			if took, gone := told(subscriptions[c.waiter]); took != c.took || gone != "" != c.instead {
				t.Errorf("waiter %d is to ask after %v, instead of %q, want %v", c.waiter+1, took, gone, c.took)
			}
		}
	})
}

// Another client can take the lock and free it again and again. Each release calls the first
// client, which is frozen, and tells the last one. That one must not wait for the first anew each
// time.
func TestTheLastWaitsForTheFirstOnlyOnce(t *testing.T) {
	inBubble(t, 3, func(l *lab) {
		out := l.won("k")
		frozen, w := l.another(), l.another()
		defer frozen.stop()
		defer w.stop()
		first := frozen.listening("k")
		defer first.Close()
		frozen.waits(first, "k")
		sub := w.listening("k")
		defer sub.Close()
		w.waits(sub, "k")
		for i := range 4 {
			l.release(out.Hold)
			out = l.won("k")
			took, gone := told(sub)
			want := time.Duration(0)
			if i == 0 {
				want = 40 * time.Millisecond
			}
			if took != want || gone == "" {
				t.Errorf("release %d: told after %v, instead of %q, want %v", i+1, took, gone, want)
			}
		}
	})
}

// A try that got some votes has removed the frozen first client from some queues. Those who wait must not
// stand back at each release because of that, or a client that does not wait always has the lock by then.
func TestWaitersStandBackOnlyOnceIfTheQueuesDiffer(t *testing.T) {
	t.Parallel()
	t.Run("one", func(t *testing.T) { standBackOnce(t, 1) })
	t.Run("two", func(t *testing.T) { standBackOnce(t, 2) })
}

func standBackOnce(t *testing.T, waiters int) {
	inBubble(t, 3, func(l *lab) {
		out := l.won("k")
		var all []*quorum.Subscription
		for i := range 1 + waiters {
			w := l.another()
			defer w.stop()
			all = append(all, w.listening("k"))
			defer all[i].Close()
			w.waits(all[i], "k")
			if i == 0 {
				l.nodes[0].Delete("ql:free:k")
			}
		}
		for i := range 3 {
			for at, n := range l.nodes {
				n.Faults().DelayRequests(fakenode.Fixed(time.Duration(at) * time.Microsecond))
			}
			l.release(out.Hold)
			out = l.won("k")
			time.Sleep(time.Millisecond)
			for place, sub := range all[1:] {
				if i > 0 && len(sub.Freed()) == 0 {
					t.Errorf("release %d: waiter %d of %d is not to ask at once", i+1, place+1, waiters)
				}
			}
			time.Sleep(50 * time.Millisecond)
			for _, sub := range all {
				heard(sub, time.Millisecond)
			}
		}
	})
}

// A client that was late loses its place to the one that came instead. It has to ask for it again.
func TestWhoseTurnWasTakenAsksAgain(t *testing.T) {
	inBubble(t, 3, func(l *lab) {
		l.won("k")
		w, other := l.another(), l.another()
		defer w.stop()
		defer other.stop()
		sub := w.listening("k")
		defer sub.Close()
		w.waits(sub, "k")
		for _, n := range l.nodes {
			n.Delete("k")
		}
		instead := other.listening("k")
		defer instead.Close()
		out := other.Acquire(l.t.Context(), quorum.Claim{Name: "k", Token: quorum.NewToken("other"), TTL: ttl,
			Until: time.Now().Add(time.Second), Subscription: instead, Gone: quorum.Anybody})
		if out.Verdict != quorum.Won {
			t.Fatalf("%v, want won", out.Verdict)
		}
		if took, gone := told(sub); took < 0 || took > 10*time.Millisecond || gone != "" {
			t.Errorf("to ask after %v instead of %q, want some milliseconds", took, gone)
		}
	})
}

// If only one node tells of a release, that is enough after a moment.
func TestASubscriptionIsContentWithOneNode(t *testing.T) {
	inBubble(t, 5, func(l *lab) {
		sub := l.listening("k")
		defer sub.Close()
		out := l.won("k")
		l.waits(sub, "k")
		for _, n := range l.nodes[1:] {
			n.Faults().LosePublished(func() bool { return true })
		}
		l.release(out.Hold)
		if took, _ := told(sub); took < time.Millisecond || took > 5*time.Millisecond {
			t.Errorf("told after %v, want a few milliseconds, in which other nodes could tell", took)
		}
	})
}

// A node that was away may have called the client meanwhile.
func TestAWaiterAsksWhenANodeIsBack(t *testing.T) {
	inBubble(t, 1, func(l *lab) {
		sub := l.listening("k")
		defer sub.Close()
		l.nodes[0].BreakListeners()
		if took, _ := told(sub); took < 0 || took > 10*time.Millisecond {
			t.Errorf("told to ask after %v, want within 10 ms: nobody waits before it", took)
		}
	})
}

// All that wait hear at once that a node is back. They must not all ask at once.
func TestACrowdOfWaitersSpreadsOutWhenANodeIsBack(t *testing.T) {
	inBubble(t, 1, func(l *lab) {
		l.won("k")
		var subscriptions []*quorum.Subscription
		for range 60 {
			w := l.another()
			defer w.stop()
			sub := w.listening("k")
			defer sub.Close()
			w.waits(sub, "k")
			subscriptions = append(subscriptions, sub)
		}
		l.nodes[0].BreakListeners()
		toldAfter := func(d time.Duration) (n int) {
			time.Sleep(d)
			for _, sub := range subscriptions {
				n += len(sub.Freed())
			}
			return n
		}
		if n := toldAfter(11 * time.Millisecond); n == 0 || n > 30 {
			t.Errorf("%d of 60 are to ask at once, want a few", n)
		}
		if n := toldAfter(time.Second); n != 60 {
			t.Errorf("%d of 60 are to ask within a second, want all", n)
		}
	})
}

func TestANodeThatIsBackDoesNotPutOffACall(t *testing.T) {
	inBubble(t, 3, func(l *lab) {
		sub := l.listening("k")
		defer sub.Close()
		out := l.won("k")
		l.waits(sub, "k")
		for _, n := range l.nodes[1:] {
			n.Faults().LosePublished(func() bool { return true })
		}
		l.release(out.Hold)
		time.Sleep(2 * time.Millisecond)
		l.nodes[1].BreakListeners()
		if took, _ := told(sub); took != time.Millisecond {
			t.Errorf("told after another %v, want the rest of the 3 ms after the call", took)
		}
	})
}

// A contender without a majority never held the lock. If it gives its votes back, that is no
// release.
func TestAWaiterHearsNothingOfWhatIsGivenBack(t *testing.T) {
	for had, want := range map[int]bool{2: false, 3: true} {
		t.Run(fmt.Sprint(had), func(t *testing.T) {
			inBubble(t, 5, func(l *lab) {
				sub := l.listening("k")
				defer sub.Close()
				l.won("k")
				l.waits(sub, "k")
				for _, n := range l.nodes[:had] { // where the contender gets it, and does not know
					n.Delete("k")
					n.Faults().LoseReplies(fakenode.Next(1))
				}
				ctx, cancel := context.WithTimeout(l.t.Context(), 10*time.Millisecond)
				defer cancel()
				if out := l.acquireAs(ctx, "k", "ql1:contender/1"); out.Votes != 0 {
					t.Fatalf("%d votes, want none", out.Votes)
				}
				if got := heard(sub, 10*time.Second); got != want {
					t.Errorf("heard: %v, want %v", got, want)
				}
			})
		})
	}
}

// A subscription stays for a moment after the wait, in case the client waits again, and then ends.
func TestASubscriptionIsRememberedForAMoment(t *testing.T) {
	inBubble(t, 5, func(l *lab) {
		if sub := l.Resubscribe("k", time.Now()); sub != nil {
			t.Error("overheard what nobody listened for")
		}
		sub := l.listening("k")
		if l.Resubscribe("k", time.Now()) != nil {
			t.Error("overheard where somebody listens")
		}
		sub.Close()
		again := l.Resubscribe("k", time.Now())
		if again == nil {
			t.Fatal("forgotten at once")
		}
		again.Close()
		time.Sleep(3 * time.Second)
		if l.Resubscribe("k", time.Now()) != nil {
			t.Error("still remembered after 3 s")
		}
	})
}

// A client that gives up and comes back, however often, always has the same channel, and so only
// one place in the queue.
func TestAClientWaitsForANameOnOneChannel(t *testing.T) {
	inBubble(t, 3, func(l *lab) {
		defer l.listening("other").Close() // or the connections would end
		out := l.won("k")
		for range 5 {
			sub := l.listening("k")
			l.waits(sub, "k")
			sub.GiveUp()
			l.Listen("k", time.Now()).Close() // before the nodes have confirmed that it listens
		}
		synctest.Wait()
		if got := len(l.nodes[0].Listeners()); got != 2 {
			t.Errorf("%d channels are listened to, want one for each name", got)
		}
		for _, n := range l.nodes {
			if got := len(n.Hash("ql:free:k")); got > 1 {
				t.Errorf("%d places in the queue of %v, want one", got, n)
			}
		}
		time.Sleep(3 * time.Second)
		if got := len(l.nodes[0].Listeners()); got != 1 {
			t.Errorf("%d channels are listened to, want that of the other name", got)
		}
		l.release(out.Hold)
	})
}

// A lateNode confirms subscriptions when the test lets it.
type lateNode struct {
	quorum.Node
	tell    []func(quorum.Heard)
	channel string // subscribed last
}

func (n *lateNode) Listen(tell func(quorum.Heard)) quorum.Listener {
	n.tell = append(n.tell, tell)
	return deafListener{n}
}

type deafListener struct{ node *lateNode }

func (l deafListener) Subscribe(channel string) { l.node.channel = channel }
func (deafListener) Unsubscribe(string)         {}
func (deafListener) Close()                     {}

// Messages that were on their way when their listener was closed are ignored, also if the engine is
// closed by then, or if somebody listens again.
func TestLateMessagesOfClosedListenersCountForNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := &lab{t: t}
		var nodes []quorum.Node
		var late []*lateNode
		for i := range 3 {
			n := &lateNode{Node: fakenode.New(fmt.Sprintf("n%d", i+1))}
			nodes, late = append(nodes, n), append(late, n)
			l.nodes = append(l.nodes, n.Node.(*fakenode.Node))
		}
		l.start(nodes)
		tell := func(n *lateNode, listener int) { // of what was subscribed last
			n.tell[listener](quorum.Heard{Kind: quorum.Subscribed, Channel: n.channel})
		}
		isReady := func(sub *quorum.Subscription) bool {
			select {
			case <-sub.Ready():
				return true
			default:
				return false
			}
		}

		l.Listen("k", time.Now()).Close()
		time.Sleep(3 * time.Second) // the listeners are closed
		sub := l.Listen("k", time.Now())
		for _, n := range late {
			tell(n, 0)
		}
		if isReady(sub) {
			t.Error("ready by what closed listeners had heard")
		}
		for _, n := range late[:2] {
			tell(n, 1)
		}
		if !isReady(sub) {
			t.Error("not ready, and a majority listens")
		}
		sub.Close()

		other := l.Listen("other", time.Now())
		l.stop()
		for _, n := range late {
			tell(n, 1)
		}
		if isReady(other) {
			t.Error("ready, and the engine is closed")
		}
	})
}
