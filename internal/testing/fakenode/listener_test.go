package fakenode_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// A recorder is a listener that records each event and its time.
type recorder struct {
	redisnode.Listener
	start  time.Time
	mu     sync.Mutex
	events []string
}

func listen(node redisnode.Node) *recorder {
	rec := &recorder{start: time.Now()}
	rec.Listener = node.Listen(func(h redisnode.Event) {
		rec.mu.Lock()
		defer rec.mu.Unlock()
		what := [...]string{"subscribed", "published", "broken"}[h.Kind]
		event := fmt.Sprintf("%v %s %s %s", time.Since(rec.start), what, h.Channel, h.Payload)
		rec.events = append(rec.events, strings.TrimSpace(event))
	})
	return rec
}

// wantEvents fails the test unless exactly these events have arrived since the previous call.
func (rec *recorder) wantEvents(t *testing.T, want ...string) {
	t.Helper()
	rec.mu.Lock()
	defer rec.mu.Unlock()
	if got := strings.Join(rec.events, "\n"); got != strings.Join(want, "\n") {
		t.Errorf("heard:\n%s\nwant:\n%s", got, strings.Join(want, "\n"))
	}
	rec.events = nil
}

// first is how messages identify the waiting client: by the end of its channel name.
var first = keys.Channel[len(keys.Channel)-10:]

// lockAndRelease takes the lock and releases it while another client waits.
func (f *fixture) lockAndRelease() {
	f.Helper()
	if got, err := f.send(f.Node, acquire(mine), await(theirs), release(mine)); got != "+-+" ||
		err != nil {
		f.Fatalf(`got %q, %v, want "+-+" and no error`, got, err)
	}
}

func TestListenerEventsAreDelayed(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Faults().DelayRequests(fakenode.Fixed(2 * time.Millisecond))
		f.Faults().DelayReplies(fakenode.Fixed(3 * time.Millisecond))
		rec := listen(f.Node)
		rec.Subscribe(keys.Channel)
		synctest.Sleep(5 * time.Millisecond)
		rec.wantEvents(f.T, "5ms subscribed "+keys.Channel)
		f.lockAndRelease()
		synctest.Sleep(0)
		rec.wantEvents(f.T, "10ms published "+keys.Channel+" 1 "+first+" 1 "+mine)
		rec.Close()
		f.lockAndRelease()
		synctest.Sleep(time.Second)
		rec.wantEvents(f.T)
	})
}

func TestListenerEventsKeepOrder(t *testing.T) {
	inBubble(t, func(f *fixture) {
		rec := listen(f.Node)
		rec.Subscribe(keys.Channel)
		synctest.Sleep(0)
		// Each message has a shorter delay than the previous one, but must still arrive after it.
		delay := 60 * time.Millisecond
		f.Faults().DelayReplies(func() time.Duration {
			delay -= 10 * time.Millisecond
			return delay
		})
		for _, token := range []string{"ql1:me/1", "ql1:me/2"} {
			batch := batchOf(acquire(token), await(theirs), release(token))
			go func() { _ = f.Exec(f.Context(), batch) }()
			synctest.Sleep(0)
		}
		synctest.Sleep(time.Second)
		rec.wantEvents(f.T, "0s subscribed "+keys.Channel,
			"50ms published "+keys.Channel+" 1 "+first+" 1 ql1:me/1",
			"50ms published "+keys.Channel+" 1 "+first+" 1 ql1:me/2")
	})
}

func TestBrokenListenersSubscribeAgain(t *testing.T) {
	inBubble(t, func(f *fixture) {
		rec := listen(f.Node)
		rec.Subscribe("z")
		rec.Subscribe("a")
		rec.Subscribe("gone")
		rec.Unsubscribe("gone")
		synctest.Sleep(time.Second)
		rec.wantEvents(f.T, "0s subscribed z", "0s subscribed a", "0s subscribed gone")
		for _, act := range []func(){f.BreakListeners, f.Restart, f.RestartEmpty} {
			rec.start = time.Now()
			act()
			synctest.Sleep(time.Second)
			rec.wantEvents(f.T, "0s broken", "0s subscribed a", "0s subscribed z")
		}
		if got := fmt.Sprint(f.Listeners()); got != "map[a:1 z:1]" {
			f.Errorf("subscriptions: got %s", got)
		}
		rec.Close()
		if got := f.Listeners(); len(got) != 0 {
			f.Errorf("subscriptions: got %v, want none", got)
		}
	})
}

func TestListenersWaitForANodeThatIsDown(t *testing.T) {
	inBubble(t, func(f *fixture) {
		rec := listen(f.Node)
		rec.Subscribe("a")
		synctest.Sleep(time.Second)
		f.Faults().Down(true)
		rec.Subscribe("b")
		late := listen(f.Node)
		late.Subscribe("a")
		synctest.Sleep(time.Second)
		rec.wantEvents(f.T, "0s subscribed a", "1s broken")
		late.wantEvents(f.T)
		f.Faults().Down(false)
		synctest.Sleep(0)
		rec.wantEvents(f.T, "2s subscribed a", "2s subscribed b")
		late.wantEvents(f.T, "1s subscribed a")
	})
}

func TestPausedNodeConfirmsSubscriptionOnResume(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Pause()
		rec := listen(f.Node)
		rec.Subscribe("a")
		synctest.Sleep(time.Second)
		rec.wantEvents(f.T)
		f.Resume()
		synctest.Sleep(0)
		rec.wantEvents(f.T, "1s subscribed a")
	})
}

func TestPublishedMessageCanBeLost(t *testing.T) {
	inBubble(t, func(f *fixture) {
		rec := listen(f.Node)
		rec.Subscribe(keys.Channel)
		synctest.Sleep(0)
		f.Faults().LosePublished(fakenode.Next(1))
		f.lockAndRelease()
		f.lockAndRelease()
		synctest.Sleep(time.Second)
		rec.wantEvents(f.T, "0s subscribed "+keys.Channel,
			"0s published "+keys.Channel+" 1 "+first+" 1 "+mine)
	})
}

func TestPartitionIsNoticedWhenItHeals(t *testing.T) {
	inBubble(t, func(f *fixture) {
		link := f.Link()
		rec := listen(link)
		rec.Subscribe(keys.Channel)
		synctest.Sleep(0)
		link.Faults().Partition(true)
		if got, err := f.send(link, acquire(mine)); got != "" || err == nil {
			f.Errorf("got %q, %v; want no answer", got, err)
		}
		f.lockAndRelease()
		rec.Subscribe("more")
		synctest.Sleep(0)
		rec.wantEvents(f.T, "0s subscribed "+keys.Channel)
		link.Faults().Partition(false)
		synctest.Sleep(0)
		rec.wantEvents(f.T, "1s broken", "1s subscribed more", "1s subscribed "+keys.Channel)
		if got, err := f.send(link, acquire(mine)); got != "+" || err != nil {
			f.Errorf(`got %q, %v, want "+" and no error`, got, err)
		}
	})
}

func TestClosedLinkReceivesNothing(t *testing.T) {
	inBubble(t, func(f *fixture) {
		link := f.Link()
		rec, other := listen(link), listen(f.Node)
		rec.Subscribe(keys.Channel)
		other.Subscribe(keys.Channel)
		synctest.Sleep(0)
		_ = link.Close()
		f.lockAndRelease()
		synctest.Sleep(0)
		rec.wantEvents(f.T, "0s subscribed "+keys.Channel)
		other.wantEvents(f.T, "0s subscribed "+keys.Channel,
			"0s published "+keys.Channel+" 1 "+first+" 1 "+mine)
		after := listen(link)
		after.Subscribe("a")
		synctest.Sleep(time.Second)
		after.wantEvents(f.T)
	})
}
