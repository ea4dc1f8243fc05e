package nodetest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// jobListCases test the paging of jobs.lua.
var jobListCases = []testCase{
	{"pages list each job once, even with equal scores", func(f *fixture) {
		names := []string{"a", "a\x00", "a\x00b", "aa", "B", "b", "_", "é", "\xff",
			"1", "10", "2", " "}
		f.announce(names...) // in one call, so all get the same score
		for _, count := range []int{1, 2, len(names), 1000} {
			got := f.listJobs(count, func([]jobscript.ListedJob) {})
			if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(names))) {
				f.Errorf("pages of %d: got %q, want each job once", count, got)
			}
		}
	}},
	{"no job is skipped when others are announced between pages", func(f *fixture) {
		names := numberedNames(40, 4)
		f.announce(names...)
		pages := 0
		got := f.listJobs(4, func(page []jobscript.ListedJob) {
			if pages++; pages > 5 {
				return
			}
			f.eventually("the clock advances", func() bool {
				return f.now() > page[len(page)-1].Seen.UnixMilli()
			})
			// Announce a job that was listed, the job at the cursor, and a job not yet listed.
			f.announce(page[0].Name, page[len(page)-1].Name, names[len(names)-pages])
		})
		if slices.Sort(got); !slices.Equal(slices.Compact(got), names) {
			f.Errorf("got %q, want all of %q", got, names)
		}
	}},
	{"a page of the longest names fits the reply limit", func(f *fixture) {
		names := numberedNames(400, 1024)
		f.announce(names...)
		if got := f.listJobs(1000, func([]jobscript.ListedJob) {}); len(got) != len(names) {
			f.Errorf("got %d jobs, want %d", len(got), len(names))
		}
	}},
	{"a name too long for a page is an error", func(f *fixture) {
		f.announce(strings.Repeat("x", script.MaxReadReply))
		f.wantError(Jobs(f.keys), "too long")
	}},
}

// numberedNames returns sorted names of one length.
func numberedNames(count, length int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprintf("%0*d", length, i))
	}
	return names
}

// announce adds jobs to the fixture's job list, in one batch.
func (f *fixture) announce(names ...string) {
	f.Helper()
	var commands []*script.Command
	for _, name := range names {
		keys := KeysOf(f.keys.Lock, name)
		keys.Lock, keys.Jobs = name, f.keys.Jobs // Note takes the name from Lock
		commands = append(commands, Note(keys, 0, jobscript.RunResult{}, storedSchedule(8), week))
	}
	f.exec(commands...)
}

// listJobs reads the list in pages of count jobs, and calls between after each but the last.
func (f *fixture) listJobs(count int, between func([]jobscript.ListedJob)) (names []string) {
	f.Helper()
	var after jobscript.ListedJob
	for range 100 {
		page, more, err := jobscript.ParseJobPage(
			f.text(Command(jobscript.Jobs, f.keys.Jobs, after.Score, after.Name, count)))
		if err != nil || len(page) > count {
			f.Fatalf("got %d jobs and %v, want at most %d", len(page), err, count)
		}
		for _, j := range page {
			names = append(names, j.Name)
		}
		if !more {
			return names
		}
		after = page[len(page)-1]
		between(page)
	}
	f.Fatal("the job list does not end")
	return nil
}
