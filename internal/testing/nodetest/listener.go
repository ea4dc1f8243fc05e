package nodetest

import (
	"fmt"
	"runtime"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A recorder is a listener that collects its events.
type recorder struct {
	*fixture
	redisnode.Listener
	events chan redisnode.Event
}

func (f *fixture) listen() *recorder {
	rec := &recorder{fixture: f, events: make(chan redisnode.Event, 64)}
	rec.Listener = f.Node.Listen(func(h redisnode.Event) { rec.events <- h })
	f.Cleanup(rec.Close)
	return rec
}

// wantEvent fails the test unless this event arrives next.
func (rec *recorder) wantEvent(want redisnode.Event) {
	rec.Helper()
	select {
	case got := <-rec.events:
		if got != want {
			rec.Fatalf("event: got %+v, want %+v", got, want)
		}
	case <-time.After(timeout):
		rec.Fatalf("event: got none, want %+v", want)
	}
}

// subscribeAndWait subscribes and waits for the confirmation.
func (rec *recorder) subscribeAndWait(channel string) {
	rec.Helper()
	rec.Subscribe(channel)
	rec.wantEvent(redisnode.Event{Kind: redisnode.Subscribed, Channel: channel})
}

// published returns the event that the first client in the wait queue receives when the lock is
// released.
func published(keys Keys, token string) redisnode.Event {
	return redisnode.Event{Kind: redisnode.Published, Channel: keys.Channel,
		Payload: "1 " + tail(keys.Channel) + " 1 " + token}
}

// lockAndRelease takes the lock and releases it while another client waits.
func (f *fixture) lockAndRelease(token string) {
	f.Helper()
	f.acquire(f.request(token), script.Done)
	f.joinQueue(f.keys.Channel, 1)
	f.release(token, script.Done)
}

// joinQueue requests the lock while another client holds it, which adds the channel to the wait
// queue.
func (f *fixture) joinQueue(channel string, since int64) script.Reply {
	f.Helper()
	if f.waitingSince == nil {
		f.waitingSince = make(map[string]int64)
	}
	f.waitingSince[channel] = since
	return f.parsed(Await(f.request("ql1:waiter/1"), channel, since, ""), script.ParseAwait,
		script.OtherOwner)
}

// testBrokenSubscription checks that a listener reports a broken connection and then resubscribes.
// It runs before the other cases, because they must not miss a message.
func testBrokenSubscription(f *fixture) {
	if f.BreakListeners == nil {
		return
	}
	rec := f.listen()
	rec.subscribeAndWait(f.keys.Channel)
	f.BreakListeners()
	rec.wantEvent(redisnode.Event{Kind: redisnode.Broken})
	rec.wantEvent(redisnode.Event{Kind: redisnode.Subscribed, Channel: f.keys.Channel})
	f.lockAndRelease("ql1:me/1")
	rec.wantEvent(published(f.keys, "ql1:me/1"))
}

var listenerCases = []testCase{
	{"a release is published", func(f *fixture) {
		rec := f.listen()
		rec.subscribeAndWait(f.keys.Channel)
		f.lockAndRelease("ql1:me/1")
		rec.wantEvent(published(f.keys, "ql1:me/1"))
	}},
	{"only a successful release is published", func(f *fixture) {
		rec := f.listen()
		rec.subscribeAndWait(f.keys.Channel)
		f.release("ql1:me/1", script.NoKey)
		f.Data.Set(f.keys.Lock, "foreign", time.Minute)
		f.joinQueue(f.keys.Channel, 1)
		f.release("ql1:me/2", script.OtherOwner)
		f.release("foreign", script.Done)
		f.release("foreign", script.NoKey)
		f.lockAndRelease("ql1:me/3")
		rec.wantEvent(published(f.keys, "foreign"))
		rec.wantEvent(published(f.keys, "ql1:me/3"))
	}},
	{"a release that keeps the key for a while is published", func(f *fixture) {
		rec := f.listen()
		rec.subscribeAndWait(f.keys.Channel)
		f.acquire(f.request("ql1:me/1"), script.Done)
		f.joinQueue(f.keys.Channel, 1)
		f.releaseAfter("ql1:me/1", time.Second)
		rec.wantEvent(published(f.keys, "ql1:me/1"))
	}},
	{"an event names its channel", func(f *fixture) {
		other := f.named("other")
		first, second := f.listen(), f.listen()
		first.subscribeAndWait(f.keys.Channel)
		second.subscribeAndWait(other.keys.Channel)
		second.subscribeAndWait(f.keys.Channel)
		other.lockAndRelease("ql1:me/1")
		f.lockAndRelease("ql1:me/2")
		first.wantEvent(published(f.keys, "ql1:me/2"))
		second.wantEvent(published(other.keys, "ql1:me/1"))
		second.wantEvent(published(f.keys, "ql1:me/2"))
	}},
	{"an unsubscribed channel delivers nothing", func(f *fixture) {
		other := f.named("other")
		rec := f.listen()
		rec.subscribeAndWait(f.keys.Channel)
		rec.Unsubscribe(f.keys.Channel)
		rec.subscribeAndWait(other.keys.Channel)
		f.lockAndRelease("ql1:me/1")
		other.lockAndRelease("ql1:me/2")
		rec.wantEvent(published(other.keys, "ql1:me/2"))
	}},
	{"a channel can be subscribed again", func(f *fixture) {
		rec := f.listen()
		rec.subscribeAndWait(f.keys.Channel)
		rec.Unsubscribe(f.keys.Channel)
		rec.subscribeAndWait(f.keys.Channel)
		f.lockAndRelease("ql1:me/1")
		rec.wantEvent(published(f.keys, "ql1:me/1"))
	}},
	{"channels and tokens may contain any bytes", func(f *fixture) {
		for _, name := range []string{"a\x00b", "\xff\xfe", "{a}", "täglich ✓", "a\r\nb"} {
			f := f.named(name)
			rec := f.listen()
			rec.subscribeAndWait(f.keys.Channel)
			f.lockAndRelease("ql1:h\xffo\x00st/1 2")
			rec.wantEvent(published(f.keys, "ql1:h\xffo\x00st/1 2"))
		}
	}},
	{"a resubscription is confirmed only when it is active", func(f *fixture) {
		rec := f.listen()
		rec.subscribeAndWait(f.keys.Channel)
		for i := range 50 {
			rec.Unsubscribe(f.keys.Channel)
			if i%2 == 0 { // vary whether the UNSUBSCRIBE is already in flight
				runtime.Gosched()
			}
			rec.subscribeAndWait(f.keys.Channel)
			token := fmt.Sprint("ql1:me/", i)
			f.lockAndRelease(token)
			rec.wantEvent(published(f.keys, token))
		}
	}},
	{"a listener may be closed twice, and at any time", func(f *fixture) {
		rec := f.listen()
		rec.Close()
		rec.Subscribe(f.keys.Channel)
		rec.Unsubscribe(f.keys.Channel)
		rec.Close()
	}},
}
