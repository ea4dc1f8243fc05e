package nodetest

import (
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum"
)

// crowd makes an ear that listens on count channels. Each stands for one waiting client.
func (a *asker) crowd(count int) (e *ear, channels []string) {
	a.Helper()
	e = a.listen()
	for i := range count {
		channels = append(channels, fmt.Sprint(a.keys.Channel, i))
		e.subscribes(channels[i])
	}
	return e, channels
}

// linesUp makes a crowd that waits, in the order of the channels, for the lock that ql1:me/1 has.
func (a *asker) linesUp(count int) (e *ear, channels []string) {
	a.Helper()
	e, channels = a.crowd(count)
	a.takes("ql1:me/1")
	for i, channel := range channels {
		a.waits(channel, int64(i))
	}
	return e, channels
}

// calls releases the lock of token. That must call these channels, as the first and the last one.
func (e *ear) calls(token string, channels ...string) {
	e.Helper()
	e.release(token, script.Done)
	for i, channel := range channels {
		e.wants(quorum.Heard{Kind: quorum.Published, Channel: channel,
			Payload: fmt.Sprint(1+2*i, " ", tail(channels[0]), " ", e.since[channels[0]], " ", token)})
	}
}

// takes takes the lock for a client that did not wait for it.
func (a *asker) takes(token string) {
	a.Helper()
	a.acquire(a.wish(token), script.Done)
}

// tail returns the part of a channel's name that other clients get to see.
func tail(channel string) string { return channel[len(channel)-10:] }

// gets takes the lock for a client that waited for it on the channel.
func (a *asker) gets(token, channel, gone string) {
	a.Helper()
	a.parsed(Await(a.wish(token), channel, 1, gone), script.ParseAwait, script.Done)
}

var queueClaims = []claim{
	{"a release calls who has waited longest, and tells the last", func(a *asker) {
		e, channels := a.crowd(5)
		a.takes("ql1:me/1")
		for i, since := range []int64{1e15 + 3, 1e15 + 1, 1e15 + 4, 1e15 + 2, 1e15 + 5} {
			a.waits(channels[i], since)
		}
		a.waits(channels[0], 1e15+3) // once more: it has its place
		e.calls("ql1:me/1", channels[1], channels[4])
		a.takes("ql1:me/2") // comes in between, and nobody loses a place
		e.calls("ql1:me/2", channels[1], channels[4])
	}},
	{"who gives back what was never a lock calls nobody", func(a *asker) {
		e, channels := a.crowd(1)
		a.takes("ql1:me/1")
		a.waits(channels[0], 1)
		a.parsed(GiveBack(a.keys, "ql1:me/1"), script.ParseRelease, script.Done)
		a.takes("ql1:me/2")
		e.calls("ql1:me/2", channels[0])
	}},
	{"who is refused hears how many have waited for longer, up to a hundred", func(a *asker) {
		a.takes("ql1:me/1")
		for i := range 103 {
			if got, want := a.waits(fmt.Sprint("waiter ", i), int64(i)).Before, min(i, 100); got != want {
				a.Errorf("waiter %d hears of %d before it, want %d", i, got, want)
			}
		}
		if got := a.waits("waiter 7", 7).Before; got != 7 {
			a.Errorf("waiter 7 hears of %d before it when it asks again, want 7", got)
		}
	}},
	{"of two that wait both are called", func(a *asker) {
		e, channels := a.crowd(2)
		a.takes("ql1:me/1")
		a.waits(channels[0], 2)
		a.waits(channels[1], 1)
		e.calls("ql1:me/1", channels[1], channels[0])
	}},
	{"who gets the lock leaves the queue", func(a *asker) {
		e, channels := a.linesUp(4)
		e.calls("ql1:me/1", channels[0], channels[3])
		a.gets("ql1:me/2", channels[0], "")
		e.calls("ql1:me/2", channels[1], channels[3])
	}},
	{"a first one that did not come leaves the queue with the one that came for it, and is told", func(a *asker) {
		e, channels := a.linesUp(4)
		e.calls("ql1:me/1", channels[0], channels[3])
		a.gets("ql1:me/2", channels[3], tail(channels[0]))
		e.wants(quorum.Heard{Kind: quorum.Published, Channel: channels[0], Payload: "0   "})
		e.calls("ql1:me/2", channels[1], channels[2])
		a.gets("ql1:me/3", channels[1], "")
		a.waits(channels[0], 0) // it comes late, and has its place again
		e.calls("ql1:me/3", channels[0], channels[2])
	}},
	{"who finds the lock free by the clock takes whoever is the first out of the queue", func(a *asker) {
		e, channels := a.linesUp(3)
		e.calls("ql1:me/1", channels[0], channels[2])
		a.gets("ql1:me/2", channels[2], "*")
		e.wants(quorum.Heard{Kind: quorum.Published, Channel: channels[0], Payload: "0   "})
		e.calls("ql1:me/2", channels[1])
	}},
	{"who finds the lock free by the clock, and is the first, leaves the others there", func(a *asker) {
		e, channels := a.linesUp(3)
		e.calls("ql1:me/1", channels[0], channels[2])
		a.gets("ql1:me/2", channels[0], "*")
		e.calls("ql1:me/2", channels[1], channels[2])
	}},
	{"who is gone is passed over", func(a *asker) {
		e, channels := a.crowd(1)
		a.takes("ql1:me/1")
		for i := range 20 {
			a.waits(fmt.Sprint("nobody listens to ", i), int64(i))
		}
		a.waits(channels[0], 100)
		e.calls("ql1:me/1", channels[0])
		if left := a.Data.TTL(a.keys.Queue); left > time.Minute || left < time.Minute-patience {
			a.Errorf("the queue lives for %v, want a minute", left)
		}
		a.takes("ql1:me/2")
		e.Unsubscribe(channels[0])
		e.subscribes(a.keys.Channel) // so the other is off
		e.calls("ql1:me/2")
		if left := a.Data.TTL(a.keys.Queue); left != noKey {
			a.Errorf("an empty queue lives for %v, want none", left)
		}
	}},
	{"a lock that nobody waits for leaves no queue", func(a *asker) {
		a.takes("ql1:me/1")
		a.release("ql1:me/1", script.Done)
		a.gets("ql1:me/2", a.keys.Channel, "*")
		a.release("ql1:me/2", script.Done)
		if left := a.Data.TTL(a.keys.Queue); left != noKey {
			a.Errorf("a queue lives for %v, want none", left)
		}
	}},
	{"who waits gets no vote of a memory that nobody admitted", func(a *asker) {
		a.admit(identityB, -time.Hour, -time.Hour, time.Minute)
		for identity, letter := range map[string]byte{identityA: script.Unknown, identityB: script.Done} {
			batch := &quorum.Batch{Identity: identity, Calls: []quorum.Call{
				{Command: Await(a.wish("ql1:me/1"), a.keys.Channel, 1, ""), Guarded: true}}}
			a.execBatch(batch)
			if got := batch.Calls[0].Reply; got == "" || got[0] != letter {
				a.Errorf("memory %s: got %q, want %q", identity[:1], got, letter)
			}
		}
	}},
	{"what lies under the queue's name keeps nobody from a lock", func(a *asker) {
		a.Data.Set(a.keys.Queue, "text", 0)
		a.takes("ql1:me/1")
		a.waits(a.keys.Channel, 1)
		if left := a.Data.TTL(a.keys.Queue); left != noEnd {
			a.Errorf("it ends in %v by that, want no end as before", left)
		}
		a.release("ql1:me/1", script.Done)
		a.gets("ql1:me/2", a.keys.Channel, "*")
	}},
}
