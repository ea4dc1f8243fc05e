package nodetest

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/quorum"
)

// What a history takes on a node, with errors of 200 bytes and without any, and the list of jobs.
// The numbers are in docs/operating.md; -v shows them.
func TestBytesOfAHistory(t *testing.T) {
	t.Parallel()
	redisproc.Require(t)
	server := redisproc.ForTest(t, 1)[0]
	subject, _ := overRedis(t, server.Addr())
	bytes := func(key string) int {
		said, err := server.Do(t.Context(), "MEMORY", "USAGE", key, "SAMPLES", "0")
		if err != nil {
			t.Fatal(err)
		}
		n, err := strconv.Atoi(strings.Trim(fmt.Sprint(said), " \r\n"))
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	for _, c := range []struct{ keep, failure, most int }{
		{8, 0, 6_000}, {20, 0, 10_000}, {20, 200, 17_000}, {100, 0, 38_000}, {100, 200, 65_000},
	} {
		a := newAsker(t, subject)
		token := quorum.NewToken("web-7d9f8b6c5d-x2x4z:1")
		a.Data.Set(a.keys.Lock, token, time.Hour)
		p, most := plan(c.keep), 0
		p.Grace = time.Second
		first := a.now() - time.Hour.Milliseconds()
		for i := range int64(3 * c.keep) {
			course := script.Course{Fencing: sixteen, Attempt: 1, Outcome: "fail", Began: time.Now(),
				Took: time.Minute, Owner: token, Err: strings.Repeat("x", c.failure)}
			tick := first + 1000*i
			c := Commit(a.keys, token, tick, sixteen, time.Second, week)
			a.parsed(c, script.ParseCommit, script.Done)
			a.note(tick, course, p, script.Done)
			most = max(most, bytes(a.keys.Register))
		}
		t.Logf("%3d ticks with errors of %3d bytes: at most %d bytes", c.keep, c.failure, most)
		if most > c.most {
			t.Errorf("WithHistory(%d): %d bytes, want at most %d", c.keep, most, c.most)
		}
	}
	a := newAsker(t, subject)
	for i := range 5000 {
		keys := KeysOf("", fmt.Sprintf("invoices-of-customer-%04d", i))
		keys.Jobs, keys.Register = a.keys.Jobs, a.keys.Register
		a.parsed(Note(keys, 0, script.Course{}, plan(20), week), script.ParseCommit, script.Done)
	}
	t.Logf("a list of 5,000 jobs: %d bytes", bytes(a.keys.Jobs))
}
