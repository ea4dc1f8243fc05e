package nodetest

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// foreignTokens are owner tokens that other programs might write.
var foreignTokens = []string{
	"ql1:host:1/abc", "with a space", " ", "a/b/c", "4711", "-5 a", "ünïcödé ✓", "line\r\nbreak",
	"a\x00b", "\xff\xfe\x80", "{braces}", "",
}

// holderName returns how replies name the holder with this owner token.
func holderName(other string) string { return cmp.Or(other, script.EmptyToken) }

var acquireCases = []testCase{
	{"a free lock is granted with its TTL", func(f *fixture) {
		req := f.request("ql1:me/1")
		before := time.Now().Add(-timeout)
		reply := f.acquire(req, script.Done)
		f.wantHolder(req.Token)
		f.wantTTL(f.keys.Lock, req.TTL)
		f.wantTTL(f.keys.Hash, req.CounterTTL)
		f.wantCounter(digits(req.Proposed))
		if at := time.Unix(0, int64(reply.Time)); at.Before(before) ||
			at.After(before.Add(2*timeout)) {
			f.Errorf("TIME: got %v, want this machine's time", at)
		}
		if reply.Since != 0 || reply.VotesFrom != 0 || reply.MaxTTL != 0 {
			f.Errorf("guard off: got since %v, from %v, max %v; want zeros",
				reply.Since, reply.VotesFrom, reply.MaxTTL)
		}
	}},
	{"ql:node is not written when the guard is off", func(f *fixture) {
		f.acquire(f.request("ql1:me/1"), script.Done)
		if ttl := f.Data.TTL(f.keys.Node); ttl != noKey {
			f.Errorf("TTL of ql:node: got %v, want no key", ttl)
		}
	}},
	{"a repeated acquire finds the caller's key", func(f *fixture) {
		req := f.request("ql1:me/1")
		f.acquire(req, script.Done)
		if reply := f.acquire(req, script.Ours); reply.Counter != 0 {
			f.Errorf("fencing counter: got %d, want 0, which means the proposed token",
				reply.Counter)
		}
		again := req
		again.Proposed++
		if reply := f.acquire(again, script.Ours); reply.Counter != req.Proposed {
			f.Errorf("fencing counter: got %d, want the first token, %d", reply.Counter,
				req.Proposed)
		}
		f.wantHolder(req.Token)
		f.wantCounter(digits(req.Proposed))
	}},
	{"the caller's key is extended", func(f *fixture) {
		req := f.request("ql1:me/1")
		f.acquire(req, script.Done)
		req.TTL = time.Minute
		f.acquire(req, script.Ours)
		f.wantTTL(f.keys.Lock, time.Minute)
	}},
	{"the caller's key is never shortened", func(f *fixture) {
		req := f.request("ql1:me/1")
		req.TTL = time.Minute
		f.acquire(req, script.Done)
		req.TTL = time.Second
		f.acquire(req, script.Ours)
		f.wantTTL(f.keys.Lock, time.Minute)
	}},
	{"the caller's key gets a TTL if it has none", func(f *fixture) {
		req := f.request("ql1:me/1")
		f.Data.Set(f.keys.Lock, req.Token, 0)
		f.acquire(req, script.Ours)
		f.wantTTL(f.keys.Lock, req.TTL)
	}},
	{"a missing fencing counter is recreated for the caller's key", func(f *fixture) {
		req := f.request("ql1:me/1")
		f.Data.Set(f.keys.Lock, req.Token, time.Minute)
		if reply := f.acquire(req, script.Ours); reply.Counter != 0 {
			f.Errorf("fencing counter: got %d, want 0, which means the proposed token",
				reply.Counter)
		}
		f.wantCounter(digits(req.Proposed))
		f.wantTTL(f.keys.Hash, req.CounterTTL)
		f.wantTTL(f.keys.Lock, time.Minute)
	}},
	{"a refusal names the holder and the remaining TTL", testForeignHolders},
	{"a foreign key without expiry has a negative TTL", func(f *fixture) {
		f.Data.Set(f.keys.Lock, "foreign", 0)
		if reply := f.acquire(f.request("ql1:me/1"), script.OtherOwner); reply.Left >= 0 {
			f.Errorf("remaining TTL: got %v, want a negative value", reply.Left)
		}
		if ttl := f.Data.TTL(f.keys.Lock); ttl != noExpiry {
			f.Errorf("TTL: got %v, want still no expiry", ttl)
		}
	}},
	{"a lock expires", func(f *fixture) {
		req := f.request("ql1:me/1")
		req.TTL = 30 * time.Millisecond
		f.acquire(req, script.Done)
		other := f.request("ql1:other/1")
		f.eventually("the lock expires", func() bool {
			reply, err := script.ParseAcquire(f.text(other.Command()))
			if err != nil {
				f.Fatal(err)
			}
			return reply.Letter == script.Done
		})
		f.wantHolder(other.Token)
		f.release(req.Token, script.OtherOwner)
	}},
	{"a hash at the lock key is an error and is kept", func(f *fixture) {
		f.Data.SetHash(f.keys.Lock, map[string]string{"field": "text"}, 0)
		f.wantError(f.request("ql1:me/1").Command(), "WRONGTYPE")
		f.wantHash(f.keys.Lock, "field", "text")
		f.wantCounter("")
	}},
	{"a string at the hash key is an error and is kept", func(f *fixture) {
		f.Data.Set(f.keys.Hash, "text", time.Minute)
		req := f.request("ql1:me/1")
		f.wantError(req.Command(), "WRONGTYPE")
		if text, _ := f.Data.Get(f.keys.Hash); text != "text" {
			f.Errorf("hash key: got %q, want it unchanged", text)
		}
		// A failed script is not rolled back, but the lock key that it wrote expires.
		f.wantHolder(req.Token)
		f.wantTTL(f.keys.Lock, req.TTL)
	}},
	{"a TTL of zero is an error", func(f *fixture) {
		req := f.request("ql1:me/1")
		req.TTL = 0
		f.wantError(req.Command(), "invalid expire time")
		f.wantHolder("")
	}},
	{"only one of many concurrent acquires is granted", testConcurrentAcquires},
}

func testForeignHolders(f *fixture) {
	for i, other := range foreignTokens {
		f := f.named("job" + digits(uint64(i)))
		f.Data.Set(f.keys.Lock, other, time.Minute)
		reply := f.acquire(f.request("ql1:me/1"), script.OtherOwner)
		if reply.Holder != holderName(other) {
			f.Errorf("holder: got %q, want %q", reply.Holder, other)
		}
		f.wantMinute(reply.Left)
		if text, ok := f.Data.Get(f.keys.Lock); !ok || text != other {
			f.Errorf("lock: got %q, want it to stay %q", text, other)
		}
		f.wantTTL(f.keys.Lock, time.Minute)
		f.wantCounter("")
	}
}

func testConcurrentAcquires(f *fixture) {
	const callers = 16
	var granted atomic.Int64
	var wg sync.WaitGroup
	for i := range callers {
		wg.Go(func() {
			call := f.exec(f.request("ql1:me/" + digits(uint64(i))).Command()).Calls[0]
			if call.Err == nil && call.Reply[0] == script.Done {
				granted.Add(1)
			}
		})
	}
	wg.Wait()
	if n := granted.Load(); n != 1 {
		f.Errorf("granted: got %d of %d, want 1", n, callers)
	}
}

// wantHash fails the test unless a field of a hash has this value.
func (f *fixture) wantHash(key, field, text string) {
	f.Helper()
	if got, ok := f.Data.HGet(key, field); !ok || got != text {
		f.Errorf("hash field %s: got %q (exists: %v), want %q", field, got, ok, text)
	}
}
