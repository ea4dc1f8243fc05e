package nodetest

import (
	"crypto/sha1"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// markCases test marks.lua.
var markCases = []testCase{
	{"an evicted hash has lost its records up to the newest commit", func(f *fixture) {
		f.Data.SetHash(f.keys.Node, map[string]string{"since": "1000"}, 0)
		f.Data.Set(f.keys.Lock, "ql1:me/1", time.Minute)
		f.commitState("ql1:me/1", "2000", "run", longToken, script.Done)
		f.commitState("ql1:me/1", "1000", "run", longToken, script.Done)
		f.wantRecordsSince(time.Millisecond)
		f.Data.SetHash(f.keys.Hash, map[string]string{"token": "1"}, week)
		f.wantRecordsSince(2 * time.Second)
		_, info, err := jobscript.ParseClaim(f.text(Claim(f.request("ql1:me/1"), 2000)))
		if err != nil || info.GoneUpTo != 2000 {
			f.Errorf("got the claim %+v, %v; want records gone up to 2000", info, err)
		}
		f.commitState("ql1:me/1", "2000", "run", longToken, script.Conflict)
		f.commitState("ql1:me/1", "2000", "lost", longToken, script.Done)
		f.commitState("ql1:me/1", "3000", "run", longToken, script.Done)
		f.wantRecordsSince(2 * time.Second)
	}},
	{"a new mark removes only the expired marks of its field", func(f *fixture) {
		sum := fmt.Sprintf("%x", sha1.Sum(fmt.Append(nil, f.keys.Hash)))
		field, live := "m"+sum[:3], " 00000000000b:5000:9000"
		f.Data.SetHash(f.keys.Node,
			map[string]string{"since": "1000", field: " 00000000000a:1:999" + live}, 0)
		f.Data.Set(f.keys.Lock, "ql1:me/1", time.Minute)
		f.commitState("ql1:me/1", "1000", "run", longToken, script.Done)
		f.commitState("ql1:me/1", "2000", "run", longToken, script.Done)
		want := fmt.Sprintf("%s %s:2000:%d", live, sum[3:15], 2000+week.Milliseconds())
		if got, _ := f.Data.HGet(f.keys.Node, field); got != want {
			f.Errorf("got the marks %q, want %q", got, want)
		}
	}},
	{"records of an earlier release count since the hash has its schedule", func(f *fixture) {
		f.Data.SetHash(f.keys.Node, map[string]string{"since": "1000", "evicts": "5000000"}, 0)
		f.wantRecordsSince(5 * time.Second)
		f.Data.SetHash(f.keys.Hash, map[string]string{"plan": "3000 8 1000 hourly"}, week)
		f.wantRecordsSince(3 * time.Second)
	}},
}

func (f *fixture) wantRecordsSince(want time.Duration) {
	f.Helper()
	if got := f.ticks(1).Since; got != want {
		f.Errorf("got records since %v, want %v", got, want)
	}
}
