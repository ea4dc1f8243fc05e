package nodetest

import (
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// tickCases test the scripts for ticks (claim and commit) and for leases (confirm).
var tickCases = []testCase{
	{"a claim is an acquire", func(f *fixture) {
		req := f.request("ql1:me/1")
		req.CounterTTL = 10 * week
		reply, record := f.claim(req, f.now(), script.Done)
		if reply.Counter != 0 || record != (jobscript.ClaimInfo{}) {
			f.Errorf("got %+v, %+v; want the proposed token and no tick record", reply, record)
		}
		f.wantHolder(req.Token)
		f.wantTTL(f.keys.Lock, req.TTL)
		f.wantTTL(f.keys.Hash, 10*week)
		f.wantCounter(digits(req.Proposed))
		f.claim(req, f.now(), script.Ours)
		for i, other := range foreignTokens {
			f := f.named("job" + digits(uint64(i)))
			f.Data.Set(f.keys.Lock, other, time.Minute)
			reply, _ := f.claim(f.request("ql1:me/1"), f.now(), script.OtherOwner)
			if reply.Holder != holderName(other) {
				f.Errorf("holder: got %q, want %q", reply.Holder, other)
			}
			f.wantMinute(reply.Left)
		}
	}},
	{"a claim before the scheduled time takes nothing", func(f *fixture) {
		f.Data.SetHash(f.keys.Hash, map[string]string{"low": "7"}, week)
		tick := f.now() + time.Minute.Milliseconds()
		reply, record := f.claim(f.request("ql1:me/1"), tick, script.Early)
		if reply.Time == 0 || record.PrunedUpTo != 7 {
			f.Errorf("got %+v, %+v; want TIME, and low 7", reply, record)
		}
		f.wantHolder("")
		f.wantCounter("")
	}},
	{"a claim obeys the guard", func(f *fixture) {
		req := f.guarded("ql1:me/1", identityA, time.Minute)
		f.claim(req, f.now(), script.WrongDataset)
		f.setNode(identityA, -time.Second, time.Minute, time.Minute)
		f.claim(req, f.now(), script.Quarantined)
		f.wantHolder("")
		f.setNode(identityA, -time.Hour, -time.Minute, time.Minute)
		f.claim(req, f.now(), script.Done)
		req.Token = "ql1:me/2"
		req.Identity = ""
		batch := &redisnode.Batch{Identity: identityB,
			Calls: []redisnode.Call{{Command: Claim(req, f.now()), Guarded: true}}}
		f.execBatch(batch)
		f.wantLetters(batch, "!")
	}},
	{"a claim reads the tick record", func(f *fixture) {
		req := f.request("ql1:me/1")
		tick := f.now()
		f.claim(req, tick, script.Done)
		f.commit("ql1:me/1", tick, longToken, script.Done)
		want := jobscript.ClaimInfo{Record: jobscript.TickRecord{Fencing: longToken, State: "run",
			Owner: "ql1:me/1"}}
		if _, got := f.claim(req, tick, script.Ours); got != want {
			f.Errorf("record: got %+v, want %+v", got, want)
		}
		if _, got := f.claim(req, tick-1, script.Ours); got != (jobscript.ClaimInfo{}) {
			f.Errorf("record of another tick: got %+v, want none", got)
		}
		f.release("ql1:me/1", script.Done)
		f.Data.Set(f.keys.Lock, "a\nother", time.Minute)
		if _, got := f.claim(req, tick, script.OtherOwner); got != want {
			f.Errorf("record while another client holds the claim: got %+v, want %+v", got, want)
		}
	}},
	{"a claim reads the record of its period with another offset", func(f *fixture) {
		const month = 31 * 24 * 3600 * 1000
		period := f.now() - 2*month
		for _, owner := range []string{"ql1:me/1.s2678400.c", "ql1:me/2.p2678400.c.2.7.r"} {
			f.claim(f.request(owner), period+month, script.Done)
			f.commit(owner, period+month, longToken, script.Done)
			f.release(owner, script.Done)
			for suffix, want := range map[string]string{".s0.c": owner, ".s1.c": "", ".k.c": ""} {
				req := f.request("ql1:me/3" + suffix)
				if _, got := f.claim(req, period, script.Done); got.Record.Owner != want {
					f.Errorf("%s: got the record %+v, want the owner %q", suffix, got, want)
				}
				f.release(req.Token, script.Done)
			}
		}
	}},
	{"a claim in mode leave skips a tick that another replica committed", func(f *fixture) {
		req, tick := f.request("ql1:me/2"), f.now()
		req.Leave = "leave"
		f.setRecord(tick, digits(longToken)+" run ql1:me/1")
		want := jobscript.ClaimInfo{Record: jobscript.TickRecord{Fencing: longToken, State: "run",
			Owner: "ql1:me/1"}}
		reply, got := f.claim(req, tick, script.OtherOwner)
		if reply.Holder != "ql1:me/1" || reply.Left != 0 || got != want {
			f.Errorf("got %+v, %+v; want the tick record, with its owner as the holder", reply, got)
		}
		f.wantHolder("")
		f.wantCounter("")
		f.claim(req, tick+1, script.Done) // another tick
		f.release(req.Token, script.Done)
		req.Leave = ""
		f.claim(req, tick, script.Done)
		f.release(req.Token, script.Done)
		req.Leave, req.Token = "leave", "ql1:me/1"
		f.claim(req, tick, script.Done) // the caller's own record
	}},
	{"a commit needs the claim", func(f *fixture) {
		f.commit("ql1:me/1", 1000, 1, script.NoKey)
		for _, other := range foreignTokens {
			f.Data.Set(f.keys.Lock, other, time.Minute)
			reply := f.commit("ql1:me/1", 1000, 1, script.OtherOwner)
			if reply.Holder != holderName(other) {
				f.Errorf("holder: got %q, want %q", reply.Holder, other)
			}
		}
		f.wantRecord(1000, "")
	}},
	{"a commit writes the tick record", func(f *fixture) {
		f.Data.Set(f.keys.Lock, "ql1:me/1", time.Minute)
		f.commit("ql1:me/1", 1000, longToken, script.Done)
		f.wantRecord(1000, digits(longToken)+" run ql1:me/1")
		f.wantHash(f.keys.Hash, "from", "500")
		f.wantTTL(f.keys.Hash, 10*week)
		f.commit("ql1:me/1", 1000, longToken, script.Done) // a duplicate of the first command
		f.wantRecord(1000, digits(longToken)+" run ql1:me/1")
	}},
	{"only a larger token overwrites a tick record", func(f *fixture) {
		f.Data.Set(f.keys.Lock, "ql1:me/2", time.Minute)
		f.setRecord(1000, digits(longToken)+" run ql1:me/1")
		f.commit("ql1:me/2", 1000, longToken-1, script.Conflict)
		f.wantRecord(1000, digits(longToken)+" run ql1:me/1")
		f.commit("ql1:me/2", 1000, longToken+1, script.Done)
		f.wantRecord(1000, digits(longToken+1)+" run ql1:me/2")
	}},
	{"recent tick records are kept", func(f *fixture) { f.wantRecordsKept(100, time.Hour, 100) }},
	{"old tick records are dropped, except for eight", func(f *fixture) {
		f.wantRecordsKept(100, time.Millisecond, 8)
	}},
	{"at most 512 tick records are kept", func(f *fixture) {
		f.wantRecordsKept(530, time.Hour, 512)
	}},
	{"a few tick records are kept whatever their age", func(f *fixture) {
		f.wantRecordsKept(12, time.Millisecond, 12)
	}},
	{"dropping keeps the rest of the hash", func(f *fixture) {
		f.Data.Set(f.keys.Lock, "ql1:me/1", time.Minute)
		fields := map[string]string{"token": digits(longToken), "by": "x", "low": digits(1 << 50)}
		for i := range 40 {
			fields["t"+digits(uint64(i))] = "1 run x"
		}
		f.Data.SetHash(f.keys.Hash, fields, week)
		f.commit("ql1:me/1", f.now(), longToken, script.Done)
		f.wantCounter(digits(longToken))
		f.wantHash(f.keys.Hash, "by", "x")
		f.wantHash(f.keys.Hash, "low", digits(1<<50)) // never lowered
		f.wantRecord(0, "")
	}},
	{"confirming a lease advances the leader's timestamp", func(f *fixture) {
		now := f.now()
		f.Data.Set(f.keys.Lock, "ql1:me/1", time.Minute)
		f.confirm("ql1:me/1", now-2000, script.Done)
		f.wantLeader(now-2000, "ql1:me/1")
		f.wantTTL(f.keys.Hash, week)
		f.confirm("ql1:me/1", now-1000, script.Done)
		f.wantLeader(now-1000, "ql1:me/1")
		f.confirm("ql1:me/1", now-5000, script.Done) // a late message does not move it back
		f.wantLeader(now-1000, "ql1:me/1")
	}},
	{"a leader's timestamp is capped by the node's clock", func(f *fixture) {
		f.Data.Set(f.keys.Lock, "ql1:me/1", time.Minute)
		reply := f.confirm("ql1:me/1", f.now()+time.Hour.Milliseconds(), script.Done)
		f.wantLeader(reply.Time.Milliseconds(), "ql1:me/1")
	}},
	{"a new leader waits for the guard interval after the previous leader's timestamp",
		func(f *fixture) {
			now := f.now()
			f.Data.SetHash(f.keys.Hash,
				map[string]string{"mark": fmt.Sprint(now - 2000), "by": "ql1:me/1"}, week)
			f.Data.Set(f.keys.Lock, "ql1:me/2", time.Minute)
			// The guard interval is 500 ms.
			reply := f.confirm("ql1:me/2", now-1600, script.Conflict)
			if reply.Left != 100*time.Millisecond {
				f.Errorf("missing: got %v, want 100 ms", reply.Left)
			}
			f.confirm("ql1:me/2", now-1500, script.Conflict)
			f.wantLeader(now-2000, "ql1:me/1")
			f.confirm("ql1:me/2", now-1499, script.Done)
			f.wantLeader(now-1499, "ql1:me/2")
		}},
	{"a new leader waits for the reading of a clock that was a minute ahead", func(f *fixture) {
		ahead := f.setFastLeader(time.Minute)
		f.confirm("ql1:me/2", f.now(), script.Conflict)
		f.confirm("ql1:me/2", ahead+500, script.Conflict)
		f.confirm("ql1:me/2", ahead+501, script.Done)
		f.confirm("ql1:me/2", ahead, script.Conflict) // a late message
	}},
	{"a new leader discards the reading of a clock that was further ahead", func(f *fixture) {
		f.setFastLeader(time.Minute + time.Millisecond)
		now := f.now()
		f.confirm("ql1:me/2", now, script.Done)
		f.wantHash(f.keys.Hash, "asked", fmt.Sprint(now))
	}},
	{"another client's lease is not confirmed", func(f *fixture) {
		if reply := f.confirm("ql1:me/1", f.now(), script.NoKey); reply.Time == 0 {
			f.Error("got no TIME")
		}
		for _, other := range foreignTokens {
			f.Data.Set(f.keys.Lock, other, time.Minute)
			reply := f.confirm("ql1:me/1", f.now(), script.OtherOwner)
			if reply.Holder != holderName(other) {
				f.Errorf("holder: got %q, want %q", reply.Holder, other)
			}
			f.wantMinute(reply.Left)
		}
		if ttl := f.Data.TTL(f.keys.Hash); ttl != noKey {
			f.Errorf("TTL of the leader's timestamp: got %v, want no key", ttl)
		}
	}},
	{"a key of the wrong type is an error", func(f *fixture) {
		f.Data.Set(f.keys.Lock, "ql1:me/1", time.Minute)
		f.Data.Set(f.keys.Hash, "text", time.Minute)
		req := f.request("ql1:me/1")
		for _, c := range []*script.Command{Claim(req, f.now()), Claim(req, f.now()+1e6),
			Commit(f.keys, req.Token, 1000, 1, time.Hour, week), f.confirmation(req.Token,
				f.now())} {
			f.wantError(c, "WRONGTYPE")
		}
	}},
}

// now returns a time that every node's clock has just passed, in ms. The nodes run on this machine,
// but a busy node may lag slightly.
func (f *fixture) now() int64 { return time.Now().UnixMilli() - 1000 }

func (f *fixture) claim(req Acquire, tick int64, letter byte) (script.Reply, jobscript.ClaimInfo) {
	f.Helper()
	text := f.text(Claim(req, tick))
	reply, record, err := jobscript.ParseClaim(text)
	if err != nil {
		f.Fatal(err)
	}
	if reply.Letter != letter {
		f.Fatalf("claim: got %q, want a reply that begins with %q", text, letter)
	}
	return reply, record
}

func (f *fixture) commit(token string, tick int64, fencing uint64, letter byte) script.Reply {
	f.Helper()
	c := Commit(f.keys, token, tick, fencing, time.Hour, 10*week)
	return f.parsed(c, jobscript.ParseCommit, letter)
}

func (f *fixture) confirmation(token string, reading int64) *script.Command {
	return ConfirmLease(f.keys, token, reading, 500*time.Millisecond, week)
}

func (f *fixture) confirm(token string, reading int64, letter byte) script.Reply {
	f.Helper()
	return f.parsed(f.confirmation(token, reading), script.ParseConfirmLease, letter)
}

// setFastLeader stores a tick of two seconds ago, by a leader whose clock was ahead, and gives the
// lease to ql1:me/2. It returns the reading of that clock.
func (f *fixture) setFastLeader(ahead time.Duration) int64 {
	mark := f.now() - 2000
	reading := mark + ahead.Milliseconds()
	f.Data.SetHash(f.keys.Hash, map[string]string{"mark": fmt.Sprint(mark), "by": "ql1:me/1",
		"asked": fmt.Sprint(reading)}, week)
	f.Data.Set(f.keys.Lock, "ql1:me/2", time.Minute)
	return reading
}

// setRecord writes a tick record.
func (f *fixture) setRecord(tick int64, text string) {
	f.Data.SetHash(f.keys.Hash, map[string]string{"t" + fmt.Sprint(tick): text}, week)
}

// wantRecord fails the test unless the tick has this record. "" means no record.
func (f *fixture) wantRecord(tick int64, text string) {
	f.Helper()
	got, ok := f.Data.HGet(f.keys.Hash, "t"+fmt.Sprint(tick))
	if ok != (text != "") || got != text {
		f.Errorf("record of tick %d: got %q (exists: %v), want %q", tick, got, ok, text)
	}
}

func (f *fixture) wantLeader(timestamp int64, by string) {
	f.Helper()
	f.wantHash(f.keys.Hash, "mark", fmt.Sprint(timestamp))
	f.wantHash(f.keys.Hash, "by", by)
}

// wantRecordsKept writes count tick records, one second apart. A commit writes the newest. It fails
// the test unless exactly the newest left records remain.
func (f *fixture) wantRecordsKept(count int, grace time.Duration, left int) {
	f.Helper()
	newest := f.now() - 3000 // Grace counts in whole seconds of the node's clock
	at := func(age int) int64 { return newest - int64(age)*1000 }
	fields := make(map[string]string)
	for age := 1; age < count; age++ {
		fields["t"+fmt.Sprint(at(age))] = "1 run x"
	}
	f.Data.SetHash(f.keys.Hash, fields, week)
	f.Data.Set(f.keys.Lock, "ql1:me/1", time.Minute)
	c := Commit(f.keys, "ql1:me/1", newest, longToken, grace, week)
	f.parsed(c, jobscript.ParseCommit, script.Done)

	got := 0
	for age := range count {
		if _, ok := f.Data.HGet(f.keys.Hash, "t"+fmt.Sprint(at(age))); ok {
			if got < age {
				f.Fatalf("the record of age %d remains, but a newer one was dropped", age)
			}
			got++
		}
	}
	if got != left {
		f.Errorf("records left: got %d of %d, want %d", got, count, left)
	}
	low, ok := f.Data.HGet(f.keys.Hash, "low")
	want := fmt.Sprint(at(left))
	if left == count {
		want = ""
	}
	if ok != (want != "") || low != want {
		f.Errorf("low: got %q (exists: %v), want %q", low, ok, want)
	}
}
