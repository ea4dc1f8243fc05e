package nodetest

import (
	"crypto/sha1"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

const owner, rival = "ql1:me/1", "ql1:rival/1"

// spareCases test spare.lua and sweep.lua.
var spareCases = []testCase{
	{"an evicted lock stays with its holder", func(f *fixture) {
		f.lockAndEvict()
		if got := f.inspect(script.OtherOwner); got.Holder != owner {
			f.Errorf("got the holder %q, want %q", got.Holder, owner)
		}
		f.wantHolder("") // reads write nothing
		f.wantLeft(f.acquire(f.request(rival), script.OtherOwner).Left, 40*time.Second)
		f.wantHolder(owner)
	}},
	{"each command of the holder sets an evicted key again", func(f *fixture) {
		f.lockAndEvict()
		for _, c := range []*script.Command{Extend(f.keys, owner, time.Second, 0),
			Raise(f.keys, owner, 1, week), Commit(f.keys, owner, 1000, 1, time.Hour, week),
			f.confirmation(owner, f.now()), Swap(f.keys, owner, owner, time.Second, week)} {
			if reply := f.text(c); reply[0] != script.Done {
				f.Errorf("%s: got %q, want success", c.Script.Name, reply)
			}
			f.wantTTL(f.keys.Lock, 40*time.Second)
			f.evict(f.keys.Lock)
		}
	}},
	{"the spare follows the key", func(f *fixture) {
		f.lockAndEvict()
		f.extend(owner, time.Hour, 0, script.Done)
		f.wantSpare(owner, time.Hour)
		again := f.request(owner)
		again.TTL = 2 * time.Hour
		f.text(again.Command())
		f.wantSpare(owner, 2*time.Hour)
		f.evict(f.keys.Hash)
		f.text(f.request(owner).Command()) // a late copy, which finds no counter
		f.wantSpare(owner, 2*time.Hour)
		f.swap(owner, rival, time.Minute, script.Done)
		f.wantSpare(rival, 2*time.Hour)
		f.releaseAfter(rival, time.Minute)
		f.wantSpare(rival, time.Minute)
		f.release(owner, script.OtherOwner)
		f.evict(f.keys.Lock)
		f.release(rival, script.Done)
		f.wantNoField("spare:" + f.keys.Lock)
		f.acquire(f.request(owner), script.Done)
	}},
	{"a client without spares leaves none of a used handle", func(f *fixture) {
		f.spares = true
		f.acquire(f.request(owner), script.Done)
		f.spares = false
		f.swap(owner, rival, time.Minute, script.Done)
		f.release(rival, script.Done)
		f.spares = true
		f.swap(owner, rival, time.Minute, script.NoKey)
	}},
	{"an expired spare blocks nothing", func(f *fixture) {
		f.spares = true
		f.Data.SetHash(f.keys.Node, map[string]string{"spare:" + f.keys.Lock: "1000 " + owner}, 0)
		f.extend(owner, time.Hour, 0, script.NoKey)
		f.acquire(f.request(rival), script.Done)
	}},
	{"a spare does not replace the key of another library", func(f *fixture) {
		f.lockAndEvict()
		f.Data.Set(f.keys.Lock, "redsync", time.Minute)
		f.acquire(f.request(rival), script.OtherOwner)
		f.extend(owner, time.Hour, 0, script.OtherOwner)
		f.wantHolder("redsync")
	}},
	{"a token exceeds those of an evicted counter", func(f *fixture) {
		f.spares = true
		granted := f.setCounter(time.Minute) + 1
		f.acquire(f.request(owner), script.Done)
		f.wantNextTokenAfterEviction(granted + 1)
		f.raise(owner, granted+100, script.Done)
		f.wantNextTokenAfterEviction(granted + 101)
	}},
	{"a top does not fall, unless a wrong clock has raised it", func(f *fixture) {
		f.spares = true
		sum := sha1.Sum([]byte(f.keys.Lock))
		field := fmt.Sprint("top:", binary.BigEndian.Uint16(sum[:])>>4%1024)
		for ahead, stays := range map[time.Duration]bool{time.Minute: true, 2 * week: false} {
			top := digits(uint64(time.Now().Add(ahead).UnixMicro()))
			f.Data.SetHash(f.keys.Node, map[string]string{field: top}, 0)
			f.setCounter(-time.Minute)
			f.acquire(f.request(owner), script.Done)
			f.raise(owner, 1, script.Done)
			if got, _ := f.Data.HGet(f.keys.Node, field); (got == top) != stays {
				f.Errorf("got the top %s after %s, which was %v ahead", got, top, ahead)
			}
			f.release(owner, script.Done)
		}
	}},
	{"a new leader does not repeat a tick whose record was evicted", func(f *fixture) {
		f.lockAndEvict()
		tick := f.now()
		f.confirm(owner, tick, script.Done)
		f.release(owner, script.Done)
		f.evict(f.keys.Hash)
		f.acquire(f.request(rival), script.Done)
		f.confirm(rival, tick, script.Conflict)
	}},
	{"an evicted result allows no further attempt on a node without the commit", func(f *fixture) {
		f.Data.SetHash(f.keys.Node, map[string]string{"since": "1000"}, 0)
		f.lockAndEvict()
		f.writeResult(2000, failedRun(owner, 1), storedSchedule(8), script.Done)
		f.wantRecordsSince(time.Millisecond)
		f.evict(f.keys.Hash)
		f.commitState(owner, "2000", "2", longToken, script.Conflict)
	}},
	{"the control records have a TTL only without spares", func(f *fixture) {
		f.put(pauseOf("job", 1))
		for _, write := range []*script.Command{Control(f.keys, "poll"),
			PutControls(f.keys, pauseOf("job", 2))} {
			f.spares = true
			f.controls(write)
			if got := f.Data.TTL(f.keys.Control); got != noExpiry {
				f.Errorf("got the TTL %v, want none", got)
			}
			f.spares = false
			f.controls(Control(f.keys, "poll"))
			f.wantTTL(f.keys.Control, 30*24*time.Hour)
		}
	}},
	{"a sweep deletes the expired spares, and then pauses", func(f *fixture) {
		const expired = 2500 // several pages
		live := fmt.Sprint(time.Now().Add(time.Hour).UnixMilli(), " ", owner)
		fields := map[string]string{"spare:live": live, "top:7": "1", "since": "1"}
		for i := range expired {
			fields[fmt.Sprint("spare:", i)] = "1000 " + owner
		}
		f.Data.SetHash(f.keys.Node, fields, 0)
		f.eventually("the pass ends", func() bool {
			return f.text(Command(script.Sweep, f.keys.Node)) == "0"
		})
		for i := 0; i < expired; i += 10 {
			f.wantNoField(fmt.Sprint("spare:", i))
		}
		for _, field := range []string{"spare:live", "top:7", "since"} {
			f.wantHash(f.keys.Node, field, fields[field])
		}
		f.Data.SetHash(f.keys.Node, map[string]string{"spare:0": fields["spare:0"],
			"sweep": fmt.Sprint(time.Now().UnixMilli(), " 0")}, 0)
		f.text(Command(script.Sweep, f.keys.Node))
		f.wantHash(f.keys.Node, "spare:0", fields["spare:0"])
	}},
}

// evict removes a key.
func (f *fixture) evict(key string) {
	f.Helper()
	f.Data.Set(key, "", time.Millisecond)
	f.eventually("the key is gone", func() bool { return f.Data.TTL(key) == noKey })
}

// lockAndEvict takes the lock on a node with spares, and evicts its key.
func (f *fixture) lockAndEvict() {
	f.Helper()
	f.spares = true
	f.acquire(f.request(owner), script.Done)
	f.evict(f.keys.Lock)
}

// wantSpare evicts the lock's key, and checks its holder and its time.
func (f *fixture) wantSpare(holder string, ttl time.Duration) {
	f.Helper()
	f.evict(f.keys.Lock)
	got := f.inspect(script.OtherOwner)
	if got.Holder != holder {
		f.Errorf("got a spare of %q, want %q", got.Holder, holder)
	}
	const rounding = 10 * time.Millisecond // a copy of a PTTL can gain what the script takes
	f.wantLeft(got.Left, ttl+rounding)
}

// wantNextTokenAfterEviction releases the lock, evicts its counter, and takes the lock again.
func (f *fixture) wantNextTokenAfterEviction(want uint64) {
	f.Helper()
	f.release(owner, script.Done)
	f.evict(f.keys.Hash)
	f.acquire(f.request(owner), script.Done)
	f.wantCounter(digits(want))
}

// wantNoField fails the test if ql:node has the field.
func (f *fixture) wantNoField(field string) {
	f.Helper()
	if got, ok := f.Data.HGet(f.keys.Node, field); ok {
		f.Fatalf("got %q in the field %s of ql:node, want no such field", got, field)
	}
}
