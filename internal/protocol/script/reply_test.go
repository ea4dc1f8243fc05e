package script_test

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// parsers maps each script name to its reply parser.
var parsers = map[string]func(string) (script.Reply, error){
	"acquire": script.ParseAcquire, "extend": script.ParseExtend, "release": script.ParseRelease,
	"admit": script.ParseAdmit, "inspect": script.ParseInspect, "commit": jobscript.ParseCommit,
	"confirm": script.ParseConfirmLease,
	"claim": func(text string) (script.Reply, error) {
		reply, info, err := jobscript.ParseClaim(text)
		if err != nil && info != (jobscript.ClaimInfo{}) {
			return script.Reply{Letter: '?'}, err
		}
		return reply, err
	},
}

func TestParseValidReplies(t *testing.T) {
	t.Parallel()
	at := 1_764_403_200*time.Second + 123_457*time.Microsecond
	for _, c := range []struct {
		script, text string
		want         script.Reply
	}{
		{"acquire", "+ 1764403200 123457 0 0 0", script.Reply{Letter: script.Done, Time: at}},
		{"acquire", "+ 1764403200 123457 0 0 0 1764403200123457",
			script.Reply{Letter: script.Done, Time: at, Counter: 1764403200123457}},
		{"acquire", "= 1764403200 123457 1 2 3 4", script.Reply{Letter: script.Ours, Time: at,
			Since: time.Microsecond, VotesFrom: 2 * time.Microsecond, MaxTTL: 3 * time.Millisecond,
			Counter: 4}},
		{"acquire", "- 1764403200 123457 0 0 0 250 ql1:a b/c",
			script.Reply{Letter: script.OtherOwner, Time: at, Left: 250 * time.Millisecond,
				Holder: "ql1:a b/c"}},
		{"acquire", "- 1764403200 123457 0 0 0 -1 x",
			script.Reply{Letter: script.OtherOwner, Time: at, Left: -time.Millisecond, Holder: "x"}},
		{"acquire", "~ 1764403200 123457 1 2 3", script.Reply{Letter: script.Quarantined, Time: at,
			Since: time.Microsecond, VotesFrom: 2 * time.Microsecond, MaxTTL: 3 * time.Millisecond}},
		{"acquire", "! 1764403200 123457 0 0 0", script.Reply{Letter: script.WrongDataset, Time: at}},
		{"extend", "+ 1764403200 123457", script.Reply{Letter: script.Done, Time: at}},
		{"extend", "0 1764403200 123457", script.Reply{Letter: script.NoKey, Time: at}},
		{"extend", "- 1764403200 123457 9999999999999999 x",
			script.Reply{Letter: script.OtherOwner, Time: at, Left: math.MaxInt64, Holder: "x"}},
		{"release", "+", script.Reply{Letter: script.Done}},
		{"release", "0", script.Reply{Letter: script.NoKey}},
		{"release", "- 7 ", script.Reply{Letter: script.OtherOwner,
			Left: 7 * time.Millisecond, Holder: script.EmptyToken}},
	} {
		got, err := parsers[c.script](c.text)
		if err != nil || got != c.want {
			t.Errorf("%s %q: %+v, %v, want %+v", c.script, c.text, got, err, c.want)
		}
	}
}

func TestParseRejectsInvalidReplies(t *testing.T) {
	t.Parallel()
	for name, texts := range map[string][]string{
		"acquire": {"", "+", "+ 1", "+ 1 2", "+ 1 2 0 0", "+ 1 2 0 0 0 ", "+ 1 2 0 0 0 x",
			"+ 1 2 0 0 0 1 2", "? 1 2 0 0 0", "0 1 2 0 0 0", "- 1 2 0 0 0", "- 1 2 0 0 0 5",
			"+ 1 1000000 0 0 0", "+ -1 2 0 0 0", "+ 99999999999 2 0 0 0", "+  1 2 0 0 0",
			"+ 1 2 0 0 0 12345678901234567", "~ 1 2 0 0 0 1", "+ 1 2 0 0 0\n"},
		"extend":  {"", "+", "+ 1", "= 1 2", "+ 1 2 3", "0 1 2 3", "- 1 2", "- 1 2 3", "- 1 2 - x"},
		"release": {"", "OK", "+ ", "1", "-", "- 5", "-5 x", "- x y"},
		"admit": {"", "x", "x2", "x00", "r", "f", "f ", "f x", "f 1 2", "f 99999999", "+", "+ 1 2 3 4 5",
			"+ 1 2 3 4 5 ", "+ 1 2 3 4 5x", "- 1 2 3 4 5 0", "+ 1 2 3 4 5 id", "= 99999999999 2 3 4 5 0"},
		"inspect": {"", "0", "0 1 2", "0 1 2 3 4", "- 1 2 3", "- 1 2 3 4", "+ 1 2 3", "0 1 2 x"},
		"claim": {"", "\n", "+ 1 2 0 0 0", "+ 1 2 0 0 0\n", "+ 1 2 0 0 0\nx", "+ 1 2 0 0 0\n5 1 run",
			"+ 1 2 0 0 0\n5 1 run ", "+ 1 2 0 0 0\n5 x run o", "+ 1 2 0 0 0\n5 -1 run o",
			"+ 1 2 0 0 0\n5x1 run o", "\n5", "+ 1 2 0 0 0\n5,", "+ 1 2 0 0 0\n5,1,2",
			"+ 1 2 0 0 0\n5,1,2 3", "+ 1 2 0 0 0\n5,1,2,3,4", "+ 1 2 0 0 0\n5,1,2,3,4 run o"},
		"commit":  {"", "mm", "m ", "+ ", "- 1"},
		"confirm": {"", "m", "m 1 2", "m 1 2 3 4", "m 1 2 x", "+", "- 1 2 3"},
	} {
		for _, text := range texts {
			if got, err := parsers[name](text); err == nil {
				t.Errorf("%s %q parsed as %+v, want an error", name, text, got)
			}
		}
	}
}

func TestParseErrorTruncatesTheReply(t *testing.T) {
	t.Parallel()
	_, err := script.ParseAcquire(strings.Repeat("z", 1<<20))
	if err == nil || len(err.Error()) > 200 {
		t.Errorf("the error of a reply of 1 MiB has %d bytes, want few", len(fmt.Sprint(err)))
	}
}

// formatAcquire is the inverse of ParseAcquire.
func formatAcquire(r script.Reply) string {
	text := fmt.Sprintf("%c %d %d %d %d %d", r.Letter, r.Time/time.Second,
		r.Time%time.Second/time.Microsecond, r.Since.Microseconds(), r.VotesFrom.Microseconds(),
		r.MaxTTL.Milliseconds())
	switch {
	case r.Letter == script.OtherOwner:
		text += fmt.Sprintf(" %d %s", r.Left.Milliseconds(), r.Holder)
	case r.Counter > 0:
		text += fmt.Sprintf(" %d", r.Counter)
	}
	return text
}

func FuzzParse(f *testing.F) {
	f.Add("+ 1764403200 123457 0 0 0")
	f.Add("= 1764403200 123457 1 2 3 1764403200123457")
	f.Add("- 1764403200 123457 0 0 0 -1 ql1:host/x")
	f.Add("- 1 2 3 x")
	f.Add("0")
	f.Add("+ 1 2 0 0 0\n5 1 run ql1:a/b")
	f.Add("= 1 2 3 4 5 2")
	f.Add("+ 1 2 0 0 0\n5,6,7,0 1 pause ql1:a/b")
	f.Add("f 3")
	f.Add("m 1 2 3")
	f.Add("x1")
	f.Fuzz(func(t *testing.T, text string) {
		for name, parse := range parsers {
			reply, err := parse(text)
			if err != nil {
				if reply != (script.Reply{}) {
					t.Errorf("%s %q: got an error and also %+v", name, text, reply)
				}
				continue
			}
			if reply.Time < 0 || reply.Since < 0 || reply.VotesFrom < 0 || reply.MaxTTL < 0 {
				t.Errorf("%s %q: a time below zero: %+v", name, text, reply)
			}
		}
		reply, err := script.ParseAcquire(text)
		if err != nil || reply.MaxTTL == math.MaxInt64 || reply.Left == math.MaxInt64 {
			return // the value was clamped to fit a time.Duration
		}
		again, err := script.ParseAcquire(formatAcquire(reply))
		if err != nil || again != reply {
			t.Errorf("%q is read as %+v, written as %q, and read again as %+v, %v",
				text, reply, formatAcquire(reply), again, err)
		}
	})
}
