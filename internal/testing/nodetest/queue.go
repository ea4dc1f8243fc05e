package nodetest

import (
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// listenToMany returns a recorder that listens on count channels. Each channel stands for one
// waiting client.
func (f *fixture) listenToMany(count int) (rec *recorder, channels []string) {
	f.Helper()
	rec = f.listen()
	for i := range count {
		channels = append(channels, fmt.Sprint(f.keys.Channel, i))
		rec.subscribeAndWait(channels[i])
	}
	return rec, channels
}

// fillQueue gives the lock to ql1:me/1 and adds count clients to the wait queue, in the order of
// their channels.
func (f *fixture) fillQueue(count int) (rec *recorder, channels []string) {
	f.Helper()
	rec, channels = f.listenToMany(count)
	f.lock("ql1:me/1")
	for i, channel := range channels {
		f.joinQueue(channel, int64(i))
	}
	return rec, channels
}

// releaseAndWant releases the lock that token holds. The release must notify these channels: the
// first waiter's, then the last waiter's.
func (rec *recorder) releaseAndWant(token string, channels ...string) {
	rec.Helper()
	rec.release(token, script.Done)
	for i, channel := range channels {
		rec.wantEvent(redisnode.Event{Kind: redisnode.Published, Channel: channel,
			Payload: fmt.Sprint(1+2*i, " ", tail(channels[0]), " ", rec.waitingSince[channels[0]],
				" ", token)})
	}
}

// lock takes the lock for a client that did not wait for it.
func (f *fixture) lock(token string) {
	f.Helper()
	f.acquire(f.request(token), script.Done)
}

// tail returns the part of a channel's name that other clients get to see.
func tail(channel string) string { return channel[len(channel)-10:] }

// lockAsWaiter takes the lock for a client that waited for it on the channel.
func (f *fixture) lockAsWaiter(token, channel, gone string) {
	f.Helper()
	f.parsed(Await(f.request(token), channel, 1, gone), script.ParseAwait, script.Done)
}

var queueCases = []testCase{
	{"a release notifies the first and the last waiter", func(f *fixture) {
		rec, channels := f.listenToMany(5)
		f.lock("ql1:me/1")
		for i, since := range []int64{1e15 + 3, 1e15 + 1, 1e15 + 4, 1e15 + 2, 1e15 + 5} {
			f.joinQueue(channels[i], since)
		}
		f.joinQueue(channels[0], 1e15+3) // asking again keeps the place
		rec.releaseAndWant("ql1:me/1", channels[1], channels[4])
		f.lock("ql1:me/2") // jumps the queue, but no waiter loses its place
		rec.releaseAndWant("ql1:me/2", channels[1], channels[4])
	}},
	{"a silent release notifies no waiter", func(f *fixture) {
		rec, channels := f.listenToMany(1)
		f.lock("ql1:me/1")
		f.joinQueue(channels[0], 1)
		f.parsed(ReleaseSilently(f.keys, "ql1:me/1"), script.ParseRelease, script.Done)
		f.lock("ql1:me/2")
		rec.releaseAndWant("ql1:me/2", channels[0])
	}},
	{"a refusal reports how many waiters are ahead, up to 100", func(f *fixture) {
		f.lock("ql1:me/1")
		for i := range 103 {
			got, want := f.joinQueue(fmt.Sprint("waiter ", i), int64(i)).WaitersAhead, min(i, 100)
			if got != want {
				f.Errorf("waiter %d: %d waiters ahead, want %d", i, got, want)
			}
		}
		if got := f.joinQueue("waiter 7", 7).WaitersAhead; got != 7 {
			f.Errorf("waiter 7, asking again: %d waiters ahead, want 7", got)
		}
	}},
	{"with two waiters, both are notified", func(f *fixture) {
		rec, channels := f.listenToMany(2)
		f.lock("ql1:me/1")
		f.joinQueue(channels[0], 2)
		f.joinQueue(channels[1], 1)
		rec.releaseAndWant("ql1:me/1", channels[1], channels[0])
	}},
	{"a waiter that gets the lock leaves the queue", func(f *fixture) {
		rec, channels := f.fillQueue(4)
		rec.releaseAndWant("ql1:me/1", channels[0], channels[3])
		f.lockAsWaiter("ql1:me/2", channels[0], "")
		rec.releaseAndWant("ql1:me/2", channels[1], channels[3])
	}},
	{"a waiter that takes an absent first waiter's turn removes and notifies it", func(f *fixture) {
		rec, channels := f.fillQueue(4)
		rec.releaseAndWant("ql1:me/1", channels[0], channels[3])
		f.lockAsWaiter("ql1:me/2", channels[3], tail(channels[0]))
		rec.wantEvent(redisnode.Event{Kind: redisnode.Published, Channel: channels[0], Payload: "0   "})
		rec.releaseAndWant("ql1:me/2", channels[1], channels[2])
		f.lockAsWaiter("ql1:me/3", channels[1], "")
		f.joinQueue(channels[0], 0) // it returns late and gets its place back
		rec.releaseAndWant("ql1:me/3", channels[0], channels[2])
	}},
	{"a waiter that wins on its timer removes the first waiter", func(f *fixture) {
		rec, channels := f.fillQueue(3)
		rec.releaseAndWant("ql1:me/1", channels[0], channels[2])
		f.lockAsWaiter("ql1:me/2", channels[2], "*")
		rec.wantEvent(redisnode.Event{Kind: redisnode.Published, Channel: channels[0], Payload: "0   "})
		rec.releaseAndWant("ql1:me/2", channels[1])
	}},
	{"a first waiter that wins on its timer removes only itself", func(f *fixture) {
		rec, channels := f.fillQueue(3)
		rec.releaseAndWant("ql1:me/1", channels[0], channels[2])
		f.lockAsWaiter("ql1:me/2", channels[0], "*")
		rec.releaseAndWant("ql1:me/2", channels[1], channels[2])
	}},
	{"a waiter that no longer listens is skipped", func(f *fixture) {
		rec, channels := f.listenToMany(1)
		f.lock("ql1:me/1")
		for i := range 20 {
			f.joinQueue(fmt.Sprint("no subscriber ", i), int64(i))
		}
		f.joinQueue(channels[0], 100)
		rec.releaseAndWant("ql1:me/1", channels[0])
		f.wantTTL(f.keys.Queue, time.Minute)
		f.lock("ql1:me/2")
		rec.Unsubscribe(channels[0])
		rec.subscribeAndWait(f.keys.Channel) // proves that the UNSUBSCRIBE was executed
		rec.releaseAndWant("ql1:me/2")
		if left := f.Data.TTL(f.keys.Queue); left != noKey {
			f.Errorf("TTL of an empty queue: got %v, want no key", left)
		}
	}},
	{"a last waiter that no longer listens is no substitute", func(f *fixture) {
		rec, channels := f.fillQueue(2)
		f.joinQueue("no subscriber", 100)
		rec.releaseAndWant("ql1:me/1", channels[0], channels[1])
	}},
	{"a free lock is kept for an earlier waiter that listens, and wakes it", func(f *fixture) {
		rec, channels := f.fillQueue(2)
		f.joinQueue("no subscriber", -1)
		f.parsed(ReleaseSilently(f.keys, "ql1:me/1"), script.ParseRelease, script.Done)
		got := f.joinQueue(channels[1], 1)
		if got.Holder != script.EarlierWaiter || got.Left != 250*time.Millisecond {
			f.Errorf("got %+v, want the longest head start of an earlier waiter", got)
		}
		rec.wantEvent(redisnode.Event{Kind: redisnode.Published, Channel: channels[0], Payload: "0   "})
		f.lockAsWaiter("ql1:me/2", channels[0], "")
	}},
	{"a waiter that leaves passes on a free lock", func(f *fixture) {
		rec, channels := f.fillQueue(4)
		leave := func(channel, event string) {
			f.parsed(Command(script.Leave, f.keys.Lock, f.keys.Queue, channel, event),
				script.ParseRelease, script.Done)
		}
		leave(channels[0], "while held")
		rec.releaseAndWant("ql1:me/1", channels[1], channels[3])
		leave(channels[1], "") // it has won on other nodes
		leave(channels[2], "event")
		rec.wantEvent(redisnode.Event{Kind: redisnode.Published, Channel: channels[3],
			Payload: "1 " + tail(channels[3]) + " 3 event"})
	}},
	{"a lock without waiters leaves no queue", func(f *fixture) {
		f.lock("ql1:me/1")
		f.release("ql1:me/1", script.Done)
		f.lockAsWaiter("ql1:me/2", f.keys.Channel, "*")
		f.release("ql1:me/2", script.Done)
		if left := f.Data.TTL(f.keys.Queue); left != noKey {
			f.Errorf("TTL of the queue: got %v, want no key", left)
		}
	}},
	{"await obeys the restart guard", func(f *fixture) {
		f.setNode(identityB, -time.Hour, -time.Hour, time.Minute)
		for identity, letter := range map[string]byte{identityA: script.WrongDataset,
			identityB: script.Done} {
			batch := &redisnode.Batch{Identity: identity, Calls: []redisnode.Call{
				{Command: Await(f.request("ql1:me/1"), f.keys.Channel, 1, ""), Guarded: true}}}
			f.execBatch(batch)
			if got := batch.Calls[0].Reply; got == "" || got[0] != letter {
				f.Errorf("dataset %s: got %q, want %q", identity[:1], got, letter)
			}
		}
	}},
	{"a foreign value at the queue key does not block the lock", func(f *fixture) {
		f.Data.Set(f.keys.Queue, "text", 0)
		f.lock("ql1:me/1")
		f.joinQueue(f.keys.Channel, 1)
		if left := f.Data.TTL(f.keys.Queue); left != noExpiry {
			f.Errorf("TTL of the foreign key: got %v, want still no expiry", left)
		}
		f.release("ql1:me/1", script.Done)
		f.lockAsWaiter("ql1:me/2", f.keys.Channel, "*")
	}},
}
