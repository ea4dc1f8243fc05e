package nodetest

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// TestHistorySize measures the memory that a job's history uses on a node, with 200-byte errors and
// with none, and the memory of the job list. The manual quotes the figures; -v prints them.
func TestHistorySize(t *testing.T) {
	t.Parallel()
	long.Test(t)
	redisproc.Require(t)
	server := redisproc.ForTest(t, 1)[0]
	subject, _ := overRedis(t, server.Addr())
	bytes := func(key string) int {
		usage, err := server.Do(t.Context(), "MEMORY", "USAGE", key, "SAMPLES", "0")
		if err != nil {
			t.Fatal(err)
		}
		n, err := strconv.Atoi(strings.Trim(fmt.Sprint(usage), " \r\n"))
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	for _, c := range []struct{ keep, failure, maxBytes int }{
		{8, 0, 6_000}, {20, 0, 10_000}, {20, 200, 17_000}, {100, 0, 38_000}, {100, 200, 65_000},
	} {
		f := newFixture(t, subject)
		token := vote.NewToken("web-7d9f8b6c5d-x2x4z:1")
		f.Data.Set(f.keys.Lock, token, time.Hour)
		p, maxBytes := storedSchedule(c.keep), 0
		p.Grace = time.Second
		first := f.now() - time.Hour.Milliseconds()
		for i := range int64(3 * c.keep) {
			result := jobscript.RunResult{Fencing: longToken, Attempt: 1, Outcome: "fail",
				Began: time.Now(),
				Took:  time.Minute, Owner: token, Err: strings.Repeat("x", c.failure)}
			tick := first + 1000*i
			c := Commit(f.keys, token, tick, longToken, time.Second, week)
			f.parsed(c, jobscript.ParseCommit, script.Done)
			f.writeResult(tick, result, p, script.Done)
			maxBytes = max(maxBytes, bytes(f.keys.Hash))
		}
		t.Logf("%3d ticks with errors of %3d bytes: at most %d bytes", c.keep, c.failure, maxBytes)
		if maxBytes > c.maxBytes {
			t.Errorf("WithHistory(%d): %d bytes, want at most %d", c.keep, maxBytes, c.maxBytes)
		}
	}
	f := newFixture(t, subject)
	for i := range 5000 {
		keys := KeysOf("", fmt.Sprintf("invoices-of-customer-%04d", i))
		keys.Jobs, keys.Hash = f.keys.Jobs, f.keys.Hash
		f.parsed(Note(keys, 0, jobscript.RunResult{}, storedSchedule(20), week), jobscript.ParseCommit,
			script.Done)
	}
	listBytes := bytes(f.keys.Jobs)
	t.Logf("a list of 5,000 jobs: %d bytes", listBytes)
	if listBytes > 800_000 {
		t.Errorf("a list of 5,000 jobs: %d bytes, want at most 800,000", listBytes)
	}
}
