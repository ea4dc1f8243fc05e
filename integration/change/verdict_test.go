package change

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestJudgeFindsEachViolation(t *testing.T) {
	t.Parallel()
	j := judge{
		jobs:    []job{{Name: "job", Every: 2}, {Name: pausedJob, Every: 2}},
		started: 100, owed: period{100, 104}, pause: period{102, 104},
	}
	held := func(replica, name string, tick int64, token uint64) (events []event) {
		for _, kind := range []string{begin, end, valid} {
			events = append(events,
				event{Kind: kind, Replica: replica, Name: name, Tick: tick, Token: token})
		}
		return events
	}
	note := func(kind, name string, tick int64, earlier int) []event {
		return []event{{Kind: kind, Replica: "c", Name: name, Tick: tick, Earlier: earlier}}
	}
	first, second := held("a", "job", 100, 1), held("b", "job", 102, 2)
	third := held("a", "job", 104, 3)
	all := slices.Concat(first, second, third)
	lock1, lock2 := held("a", lockName, 0, 1), held("b", lockName, 0, 2)

	for name, tc := range map[string]struct {
		events [][]event
		want   string // part of the only fault or unreported tick; empty if there is none
	}{
		"all is well":  {[][]event{all, lock1, lock2, held("a", pausedJob, 100, 1)}, ""},
		"two holders":  {[][]event{all, lock1[:1], lock2, lock1[1:]}, "two runs at once: contended"},
		"one expired":  {[][]event{all, lock1[:1], lock2, lock1[1:2]}, ""},
		"token falls":  {[][]event{all, lock2, lock1}, "did not grow"},
		"same token":   {[][]event{all, lock1, held("b", lockName, 0, 1)}, "did not grow"},
		"runs overlap": {[][]event{first[:1], second, first[1:], third}, "two runs at once: job"},
		"tick twice":   {[][]event{all, held("b", "job", 104, 4)}, "ran twice"},
		"tick twice, and one run expired": {
			[][]event{all, held("b", "job", 104, 4)[:2]}, "ran twice"},
		"silence":         {[][]event{first, third}, "job at 00:01:42"},
		"skipped":         {[][]event{first, note(skipped, "job", 102, 0), third}, ""},
		"reported":        {[][]event{second, note(missed, "job", 104, 1)}, ""},
		"too few earlier": {[][]event{note(missed, "job", 104, 1)}, "job at 00:01:40"},
		"too many earlier": {
			[][]event{second, note(missed, "job", 104, 2)}, "2 earlier"},
		"reported twice": {
			[][]event{first, second, note(missed, "job", 104, 0), note(lost, "job", 104, 0)},
			"already reported"},
		"ran and missed":   {[][]event{all, note(missed, "job", 102, 0)}, "as missed"},
		"ran and lost":     {[][]event{all, note(lost, "job", 102, 0)}, "as lost"},
		"expired and lost": {[][]event{first, second[:2], third, note(lost, "job", 102, 0)}, ""},
		"expired and missed": {
			[][]event{first, second[:2], third, note(missed, "job", 102, 0)}, "as missed"},
		"ran in the pause":  {[][]event{all, held("a", pausedJob, 102, 1)}, "during the pause"},
		"paused and missed": {[][]event{all, note(missed, pausedJob, 102, 0)}, "paused: c reported"},
	} {
		events := slices.Concat(tc.events...)
		for i := range events {
			events[i].When = time.Unix(int64(i), 0)
		}
		v := j.judge(events)
		got := slices.Concat(v.faults, v.silent)
		if (tc.want == "" && len(got) > 0) ||
			(tc.want != "" && (len(got) != 1 || !strings.Contains(got[0], tc.want))) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
