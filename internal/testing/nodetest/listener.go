package nodetest

import (
	"fmt"
	"runtime"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum"
)

// An ear collects what a listener hears.
type ear struct {
	*asker
	quorum.Listener
	heard chan quorum.Heard
}

func (a *asker) listen() *ear {
	e := &ear{asker: a, heard: make(chan quorum.Heard, 64)}
	e.Listener = a.Node.Listen(func(h quorum.Heard) { e.heard <- h })
	a.Cleanup(e.Close)
	return e
}

// wants fails the test unless this is heard next.
func (e *ear) wants(want quorum.Heard) {
	e.Helper()
	select {
	case got := <-e.heard:
		if got != want {
			e.Fatalf("heard: got %+v, want %+v", got, want)
		}
	case <-time.After(patience):
		e.Fatalf("heard: nothing, want %+v", want)
	}
}

// subscribes subscribes and waits until that is confirmed.
func (e *ear) subscribes(channel string) {
	e.Helper()
	e.Subscribe(channel)
	e.wants(quorum.Heard{Kind: quorum.Subscribed, Channel: channel})
}

// published is what the first client in the queue hears when the lock is released.
func published(keys Keys, token string) quorum.Heard {
	return quorum.Heard{Kind: quorum.Published, Channel: keys.Channel,
		Payload: "1 " + tail(keys.Channel) + " 1 " + token}
}

// frees takes the lock and frees it while a client waits for it.
func (a *asker) frees(token string) {
	a.Helper()
	a.acquire(a.wish(token), script.Done)
	a.waits(a.keys.Channel, 1)
	a.release(token, script.Done)
}

// waits asks for the lock, which another client has, and gets a place in the queue with the
// channel.
func (a *asker) waits(channel string, since int64) script.Reply {
	a.Helper()
	if a.since == nil {
		a.since = make(map[string]int64)
	}
	a.since[channel] = since
	return a.parsed(Await(a.wish("ql1:waiter/1"), channel, since, ""), script.ParseAwait, script.Rival)
}

// breaks checks that a listener reports a broken connection, and then subscribes again. It runs
// before all other checks, because these must not miss a message.
func breaks(a *asker) {
	if a.BreakListeners == nil {
		return
	}
	e := a.listen()
	e.subscribes(a.keys.Channel)
	a.BreakListeners()
	e.wants(quorum.Heard{Kind: quorum.Broken})
	e.wants(quorum.Heard{Kind: quorum.Subscribed, Channel: a.keys.Channel})
	a.frees("ql1:me/1")
	e.wants(published(a.keys, "ql1:me/1"))
}

var listenerClaims = []claim{
	{"a release is published", func(a *asker) {
		e := a.listen()
		e.subscribes(a.keys.Channel)
		a.frees("ql1:me/1")
		e.wants(published(a.keys, "ql1:me/1"))
	}},
	{"only a release that frees is published", func(a *asker) {
		e := a.listen()
		e.subscribes(a.keys.Channel)
		a.release("ql1:me/1", script.Nobody)
		a.Data.Set(a.keys.Lock, "stranger", time.Minute)
		a.waits(a.keys.Channel, 1)
		a.release("ql1:me/2", script.Rival)
		a.release("stranger", script.Done)
		a.release("stranger", script.Nobody)
		a.frees("ql1:me/3")
		e.wants(published(a.keys, "stranger"))
		e.wants(published(a.keys, "ql1:me/3"))
	}},
	{"a release that leaves the key for a while is published", func(a *asker) {
		e := a.listen()
		e.subscribes(a.keys.Channel)
		a.acquire(a.wish("ql1:me/1"), script.Done)
		a.waits(a.keys.Channel, 1)
		a.keeps("ql1:me/1", time.Second)
		e.wants(published(a.keys, "ql1:me/1"))
	}},
	{"who listens on several channels hears on which", func(a *asker) {
		other := a.named("other")
		first, second := a.listen(), a.listen()
		first.subscribes(a.keys.Channel)
		second.subscribes(other.keys.Channel)
		second.subscribes(a.keys.Channel)
		other.frees("ql1:me/1")
		a.frees("ql1:me/2")
		first.wants(published(a.keys, "ql1:me/2"))
		second.wants(published(other.keys, "ql1:me/1"))
		second.wants(published(a.keys, "ql1:me/2"))
	}},
	{"what is no longer subscribed is not heard", func(a *asker) {
		other := a.named("other")
		e := a.listen()
		e.subscribes(a.keys.Channel)
		e.Unsubscribe(a.keys.Channel)
		e.subscribes(other.keys.Channel)
		a.frees("ql1:me/1")
		other.frees("ql1:me/2")
		e.wants(published(other.keys, "ql1:me/2"))
	}},
	{"what was unsubscribed can be subscribed again", func(a *asker) {
		e := a.listen()
		e.subscribes(a.keys.Channel)
		e.Unsubscribe(a.keys.Channel)
		e.subscribes(a.keys.Channel)
		a.frees("ql1:me/1")
		e.wants(published(a.keys, "ql1:me/1"))
	}},
	{"channels and tokens of any bytes are heard", func(a *asker) {
		for _, name := range []string{"a\x00b", "\xff\xfe", "{a}", "täglich ✓", "a\r\nb"} {
			a := a.named(name)
			e := a.listen()
			e.subscribes(a.keys.Channel)
			a.frees("ql1:h\xffo\x00st/1 2")
			e.wants(published(a.keys, "ql1:h\xffo\x00st/1 2"))
		}
	}},
	{"a subscription behind an unsubscription is confirmed once it stands", func(a *asker) {
		e := a.listen()
		e.subscribes(a.keys.Channel)
		for i := range 50 {
			e.Unsubscribe(a.keys.Channel)
			if i%2 == 0 { // so that it is on its way, or not yet
				runtime.Gosched()
			}
			e.subscribes(a.keys.Channel)
			token := fmt.Sprint("ql1:me/", i)
			a.frees(token)
			e.wants(published(a.keys, token))
		}
	}},
	{"a listener may be closed twice, and at any time", func(a *asker) {
		e := a.listen()
		e.Close()
		e.Subscribe(a.keys.Channel)
		e.Unsubscribe(a.keys.Channel)
		e.Close()
	}},
}
