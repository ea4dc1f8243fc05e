package nodetest

import (
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// A counterCase checks the fencing counter after a grant. The counter must be
//
//	max(counter + 1, min(proposed, TIME + allow), floor)
//
// where floor is the larger of the floor in ql:node and TIME minus half the counter's TTL. The
// reply contains the node's TIME.
type counterCase struct {
	name     string
	counter  uint64 // 0: none
	proposed uint64
	allow    time.Duration
	floorAge time.Duration
	want     func(now uint64) uint64
}

// longToken is a typical fencing token. Tokens are Unix times in microseconds, which have had
// sixteen digits since 2001. Lua formats such a number as 1.7644032001235e+15, so every case has
// digits that this format would lose.
const longToken = 1764403200123457

var counterTable = []counterCase{
	{"a proposal is accepted unchanged", 0, longToken, 100 * week, 10000 * week,
		exactly(longToken)},
	{"a proposal above the counter is accepted", longToken - 1, longToken, 100 * week, 10000 * week,
		exactly(longToken)},
	{"a proposal equal to the counter is too small", longToken, longToken, 100 * week, 10000 * week,
		exactly(longToken + 1)},
	{"a proposal below the counter is too small", longToken + 2, longToken, 100 * week,
		10000 * week,
		exactly(longToken + 3)},
	{"the largest exact number is kept exactly", 1<<53 - 2, longToken, 0, week,
		exactly(1<<53 - 1)},
	{"a proposal is capped by the node's clock", 0, 1<<53 - 1, 3 * time.Second, week,
		func(now uint64) uint64 { return now + 3_000_000 }},
	{"without an allowance the cap is the node's clock", 0, 1<<53 - 1, 0, week,
		func(now uint64) uint64 { return now }},
	{"a capped proposal still raises the counter", 1<<53 - 100, 1<<53 - 1, 3 * time.Second, week,
		exactly(1<<53 - 99)},
	{"the floor trails the node's clock", 0, 1, 3 * time.Second, time.Hour,
		func(now uint64) uint64 { return now - 3_600_000_000 }},
	{"the floor overrides an old counter", 1_000_000_000_000_007, 1, 0, time.Hour,
		func(now uint64) uint64 { return now - 3_600_000_000 }},
	{"a counter above the floor grows by one", 1<<53 - 200, 1, 0, time.Hour, exactly(1<<53 - 199)},
}

func exactly(n uint64) func(uint64) uint64 { return func(uint64) uint64 { return n } }

var counterCases = append(counterTableCases(), []testCase{
	{"a counter outlives its lock", func(f *fixture) {
		req := f.request("ql1:me/1")
		first := f.granted(req)
		f.release(req.Token, script.Done)
		f.wantCounter(digits(first))
		req = f.request("ql1:me/2")
		req.Proposed = first - 5
		if second := f.granted(req); second != first+1 {
			f.Errorf("token: got %d after %d, want one more", second, first)
		}
	}},
	{"tokens grow from lock to lock", func(f *fixture) {
		var last uint64
		for i := range 20 {
			req := f.request("ql1:me/" + digits(uint64(i)))
			token := f.granted(req)
			if token <= last {
				f.Errorf("token: got %d after %d", token, last)
			}
			last = token
			f.release(req.Token, script.Done)
		}
	}},
	{"a counter expires after its TTL", func(f *fixture) {
		req := f.request("ql1:me/1")
		req.CounterTTL = 30 * time.Millisecond
		f.acquire(req, script.Done)
		f.eventually("the counter expires",
			func() bool { return f.Data.TTL(f.keys.Hash) == noKey })
		f.wantHolder(req.Token)
	}},
	{"a counter's TTL is renewed when its leading digits change", func(f *fixture) {
		const step = 10_000_000_000 // in microseconds; how much longer the TTL is than promised
		for what, c := range map[string]struct {
			counter uint64
			want    time.Duration
		}{
			"the same digits": {longToken - 1, 30 * time.Minute},
			"others":          {longToken - step, week},
			"others by one":   {longToken/step*step - 1, week},
			"another length":  {longToken / 10, week},
			"no counter":      {0, week},
		} {
			req := f.request("ql1:me/" + what)
			req.Proposed, req.Allowance, req.FloorAge = longToken, 100*week, 10000*week
			fields := map[string]string{"mark": "m"}
			if c.counter != 0 {
				fields["token"] = digits(c.counter)
			}
			f.Data.SetHash(f.keys.Hash, fields, 30*time.Minute)
			f.acquire(req, script.Done)
			f.wantCounter(digits(longToken))
			f.wantTTL(f.keys.Hash, c.want)
			f.release(req.Token, script.Done)
		}
	}},
	{"a counter's TTL is never shortened", func(f *fixture) {
		const longTTL = 60 * 24 * time.Hour
		f.Data.SetHash(f.keys.Hash, map[string]string{"token": "5", "mark": "m"}, longTTL)
		req := f.request("ql1:me/1")
		f.acquire(req, script.Done)
		f.extend(req.Token, req.TTL, week, script.Done)
		f.swap(req.Token, "ql1:me/2", req.TTL, script.Done)
		f.raise("ql1:me/2", longToken, script.Done)
		f.wantTTL(f.keys.Hash, longTTL)
	}},
	{"the first counter in a job's hash does not shorten its TTL", func(f *fixture) {
		const longTTL = 60 * 24 * time.Hour
		req := f.request("ql1:me/1")
		req.Keys = KeysOf(strings.TrimSuffix(f.keys.Lock, f.keys.Name), "ql:job:"+f.keys.Name)
		f.Data.SetHash(req.Keys.Hash, map[string]string{"plan": "1 8 1000 daily"}, longTTL)
		f.acquire(req, script.Done)
		f.wantTTL(req.Keys.Hash, longTTL)
	}},
	{"raise increases the counter", func(f *fixture) {
		req := f.request("ql1:me/1")
		f.acquire(req, script.Done)
		f.Data.SetHash(f.keys.Hash, map[string]string{"token": digits(longToken)}, time.Minute)
		f.raise(req.Token, longToken+2, script.Done)
		f.wantCounter(digits(longToken + 2))
		f.wantTTL(f.keys.Hash, week)
	}},
	{"raise never lowers the counter", func(f *fixture) {
		req := f.request("ql1:me/1")
		f.acquire(req, script.Done)
		f.Data.SetHash(f.keys.Hash, map[string]string{"token": digits(longToken)}, time.Minute)
		f.raise(req.Token, longToken-1, script.Done)
		f.wantCounter(digits(longToken))
		f.wantTTL(f.keys.Hash, week)
	}},
	{"raise creates a missing counter", func(f *fixture) {
		f.Data.Set(f.keys.Lock, "ql1:me/1", time.Minute)
		f.raise("ql1:me/1", longToken, script.Done)
		f.wantCounter(digits(longToken))
		f.wantTTL(f.keys.Hash, week)
	}},
	{"raise keeps the other fields of the hash", func(f *fixture) {
		f.Data.Set(f.keys.Lock, "ql1:me/1", time.Minute)
		f.Data.SetHash(f.keys.Hash, map[string]string{"token": "5", "mark": "m"}, time.Minute)
		f.raise("ql1:me/1", longToken, script.Done)
		f.wantCounter(digits(longToken))
		f.wantHash(f.keys.Hash, "mark", "m")
	}},
}...)

func counterTableCases() []testCase {
	var cases []testCase
	for _, c := range counterTable {
		cases = append(cases, testCase{c.name, c.check})
	}
	return cases
}

func (c counterCase) check(f *fixture) {
	if c.counter != 0 {
		f.Data.SetHash(f.keys.Hash, map[string]string{"token": digits(c.counter)}, week)
	}
	req := f.request("ql1:me/1")
	req.Proposed, req.Allowance, req.FloorAge = c.proposed, c.allow, c.floorAge
	reply := f.acquire(req, script.Done)
	want := c.want(micros(reply.Time))
	f.wantCounter(digits(want))
	f.wantTTL(f.keys.Hash, req.CounterTTL)
	inReply := want
	if want == c.proposed {
		inReply = 0
	}
	if reply.Counter != inReply {
		f.Errorf("fencing counter in the reply: got %d, want %d", reply.Counter, inReply)
	}
	// A duplicate of the command gets the same token.
	if again := f.acquire(req, script.Ours); again.Counter != inReply {
		f.Errorf("fencing counter in the second reply: got %d, want %d", again.Counter, inReply)
	}
}

// granted sends an acquire that must be granted, and returns the fencing token.
func (f *fixture) granted(req Acquire) uint64 {
	f.Helper()
	reply := f.acquire(req, script.Done)
	if reply.Counter == 0 {
		return req.Proposed
	}
	return reply.Counter
}
