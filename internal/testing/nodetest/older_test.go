package nodetest

import (
	"crypto/sha1"
	_ "embed"
	"encoding/hex"
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

//go:embed testdata/commit-101c196.lua
var olderCommit string

// Replicas of release 101c196 commit ticks on the same nodes. That release has no histories: it
// drops tick records sooner and leaves their run results behind.
func TestOlderReleaseCommitsAlongsideHistories(t *testing.T) {
	t.Parallel()
	text := olderCommit + "\nlocal letter, rest = commit(KEYS[1], KEYS[2], ARGV[1], ARGV[2])" +
		"\nreturn letter .. head .. rest\n"
	sum := sha1.Sum([]byte(text))
	sha := hex.EncodeToString(sum[:])
	older := &script.Script{Name: "commit", Text: text, SHA: sha, Arg: sha, Keys: 2}

	f := newFixture(t, startMiniredis(t))
	f.Data.Set(f.keys.Lock, "ql1:me/1", time.Hour)
	first := f.now() - time.Hour.Milliseconds()
	p := storedSchedule(20)
	p.Grace = time.Second
	commit := func(i int64, byOlder bool) {
		c := Commit(f.keys, "ql1:me/1", first+1000*i, longToken, time.Second, week)
		if byOlder {
			c = Command(older, fmt.Sprint(f.keys.Lock), f.keys.Hash, "ql1:me/1", uint64(longToken),
				first+1000*i,
				"run", 1000, week.Milliseconds(), first)
		}
		f.parsed(c, jobscript.ParseCommit, script.Done)
		if !byOlder {
			f.writeResult(first+1000*i, failedRun("ql1:me/1", longToken), p, script.Done)
		}
	}
	for i := range int64(25) {
		commit(i, false)
	}
	commit(25, true)
	records, results := 0, 0
	for _, tick := range f.ticks(100).Ticks {
		if tick.Record.Owner != "" {
			records++
		}
		if tick.Result.Owner != "" {
			results++
		}
	}
	if records != 8 || results < 20 {
		t.Errorf("after the older release's commit: %d records, %d results; want 8 and at least 20",
			records, results)
	}
	for i := range int64(200) { // both releases take turns
		commit(26+i, i%3 > 0)
	}
	if got := len(f.ticks(1000).Ticks); got > 56 {
		t.Errorf("after taking turns: got %d stored ticks, want at most 56", got)
	}
	if newest := f.ticks(1).Ticks[0]; newest.At != first+225_000 || newest.Record.Owner == "" {
		t.Errorf("got %+v, want the last tick", newest)
	}
}
