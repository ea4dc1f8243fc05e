package ledger

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
)

func readingOf(nodes ...*script.Job) Reading { return NewReading(nodes) }

func TestTheRunnerOfAJob(t *testing.T) {
	t.Parallel()
	has := func(holder string) *script.Job {
		return &script.Job{Time: time.Hour, Since: time.Second, Holder: holder}
	}
	young := &script.Job{Time: time.Hour, Since: time.Hour - time.Second}
	const a, b = "ql1:a/1", "ql1:b/1"
	for _, c := range []struct {
		claim  string
		nodes  []*script.Job
		runner string
		busy   bool
	}{
		{"nobody has the run lock", []*script.Job{has(""), has(""), has("")}, "", false},
		{"one replica has it", []*script.Job{has(a), has(a), has("")}, "a", true},
		{"a key that was left is no lock", []*script.Job{has(a), has(""), has("")}, "", false},
		{"a silent node may have the key", []*script.Job{has(a), has(""), nil}, "a", true},
		{"and so may have had one that forgot", []*script.Job{has(a), has(""), young}, "a", true},
		{"one of two has it", []*script.Job{has(a), has(b), nil}, "", true},
		{"too few answer", []*script.Job{has(""), nil, nil}, "", true},
	} {
		if runner, busy := readingOf(c.nodes...).Runner(time.Minute); runner != c.runner || busy != c.busy {
			t.Errorf("%s: got %q, %v; want %q, %v", c.claim, runner, busy, c.runner, c.busy)
		}
	}
}

func TestWhatAMajorityRemembersOfAJob(t *testing.T) {
	t.Parallel()
	job := func(planned, low int64, words string) *script.Job {
		return &script.Job{Planned: planned, Low: low, Plan: script.Plan{Words: words}}
	}
	full := job(3000, 0, "daily")
	for at := range int64(MaxTicks) {
		full.Ticks = append(full.Ticks, script.Tick{At: 9000 - at})
	}
	for _, c := range []struct {
		claim          string
		nodes          []*script.Job
		planned, since int64 // ms; 0 planned: not known
	}{
		{"the second of three", []*script.Job{job(1000, 1, "daily"), job(2000, 2, "daily"), job(3000, 3, "daily")},
			2000, 2},
		{"another schedule does not count", []*script.Job{job(1000, 1, "daily"), job(2000, 2, "hourly"), nil}, 0, 2},
		{"ticks that were not listed may be on record", []*script.Job{full, full, job(1000, 5, "daily")},
			3000, 9000 - MaxTicks},
	} {
		r := readingOf(c.nodes...)
		planned, since := r.Planned("daily"), r.Since()
		if planned.IsZero() != (c.planned == 0) || c.planned != 0 && planned.UnixMilli() != c.planned {
			t.Errorf("%s: planned %v, want %d ms", c.claim, planned, c.planned)
		}
		if since.UnixMilli() != c.since {
			t.Errorf("%s: since %v, want %d ms", c.claim, since, c.since)
		}
	}
}

func TestWhichRunsHaveNoEnd(t *testing.T) {
	t.Parallel()
	for text, open := range map[string]bool{"once A": true, "once A ok A": false} {
		r := readingOf(shelf(text), shelf(text), nil)
		if got := r.Unended(time.UnixMilli(askedAt)); len(got) == 1 != open {
			t.Errorf("%s: without an end are %v, want the tick: %v", text, got, open)
		}
		if runs, ran := r.RunsLater(tickAt-1, "A"), r.HasRunAfter(tickAt-1); runs != open || ran == open {
			t.Errorf("%s: a later tick runs: %v, has run: %v; want %v, %v", text, runs, ran, open, !open)
		}
		if !r.HasMark(tickAt, "A") || r.HasMark(tickAt, "B") {
			t.Errorf("%s: want a mark of A alone", text)
		}
	}
}

func TestWhichTicksAreLackingAfterMostNodesForgot(t *testing.T) {
	t.Parallel()
	for claim, c := range map[string]struct {
		left *script.Job
		at   int64
		want bool
	}{
		"one node knew the job, and has no tick": {shelf("-"), tickAt, true},
		"it has a run without an end":            {shelf("once A"), tickAt, true},
		"an older version ran it":                {shelf("run A"), tickAt, false},
		"replicas were at work long after it":    {shelf("once A ok A"), tickAt - 600_000, false},
		"nobody knew the job":                    {forgetful(), tickAt, false},
	} {
		if got := readingOf(c.left, forgetful(), forgetful()).Lacks(c.at, "every day"); got != c.want {
			t.Errorf("%s: got %v, want %v", claim, got, c.want)
		}
	}
}
