package nodetest

import (
	"crypto/sha1"
	_ "embed"
	"encoding/hex"
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
)

//go:embed testdata/commit-101c196.lua
var olderCommit string

// Replicas of version 101c196 commit ticks on the same nodes. They know nothing of histories: they
// drop marks sooner, and leave the courses of these ticks behind.
func TestTheCommitOfAnOlderVersionBesideHistories(t *testing.T) {
	t.Parallel()
	text := olderCommit + "\nlocal letter, rest = commit(KEYS[1], KEYS[2], ARGV[1], ARGV[2])" +
		"\nreturn letter .. head .. rest\n"
	sum := sha1.Sum([]byte(text))
	sha := hex.EncodeToString(sum[:])
	older := &script.Script{Name: "commit", Text: text, SHA: sha, Arg: sha, Keys: 2}

	a := newAsker(t, startMiniredis(t)(t))
	a.Data.Set(a.keys.Lock, "ql1:me/1", time.Hour)
	first := a.now() - time.Hour.Milliseconds()
	p := plan(20)
	p.Grace = time.Second
	commit := func(i int64, byOlder bool) {
		c := Commit(a.keys, "ql1:me/1", first+1000*i, sixteen, time.Second, week)
		if byOlder {
			c = Command(older, fmt.Sprint(a.keys.Lock), a.keys.Register, "ql1:me/1", sixteen, first+1000*i,
				"run", 1000, week.Milliseconds(), first)
		}
		a.parsed(c, script.ParseCommit, script.Done)
		if !byOlder {
			a.note(first+1000*i, courseOf("ql1:me/1", sixteen), p, script.Done)
		}
	}
	for i := range int64(25) {
		commit(i, false)
	}
	commit(25, true)
	marked, ended := 0, 0
	for _, tick := range a.ticks(100).Ticks {
		if tick.Mark.Owner != "" {
			marked++
		}
		if tick.Course.Owner != "" {
			ended++
		}
	}
	if marked != 8 || ended < 20 {
		t.Errorf("after a commit by the older version: %d marks and %d ends, want 8, and 20 or more",
			marked, ended)
	}
	for i := range int64(200) { // in turns, for long
		commit(26+i, i%3 > 0)
	}
	if got := len(a.ticks(1000).Ticks); got > 56 {
		t.Errorf("in turns: got %d ticks on record, want a bound", got)
	}
	if newest := a.ticks(1).Ticks[0]; newest.At != first+225_000 || newest.Mark.Owner == "" {
		t.Errorf("got %+v, want the last tick", newest)
	}
}
