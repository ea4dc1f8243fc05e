package nodetest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum"
)

// jobListClaims are about the pages of jobs.lua.
var jobListClaims = []claim{
	{"pages list each job once, also among equal scores", func(a *asker) {
		names := []string{"a", "a\x00", "a\x00b", "aa", "B", "b", "_", "é", "\xff",
			"1", "10", "2", " "}
		a.announce(names...) // in one call, and so with one score
		for _, count := range []int{1, 2, len(names), 1000} {
			got := a.listJobs(count, func([]script.ListedJob) {})
			if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(names))) {
				a.Errorf("pages of %d: got %q, want each job once", count, got)
			}
		}
	}},
	{"no job is skipped when others are announced between pages", func(a *asker) {
		names := numberedNames(40, 4)
		a.announce(names...)
		pages := 0
		got := a.listJobs(4, func(page []script.ListedJob) {
			if pages++; pages > 5 {
				return
			}
			a.eventually("the clock has moved on", func() bool {
				return a.now() > page[len(page)-1].Seen.UnixMilli()
			})
			// One that was listed, the cursor itself, and one that is still to come.
			a.announce(page[0].Name, page[len(page)-1].Name, names[len(names)-pages])
		})
		if slices.Sort(got); !slices.Equal(slices.Compact(got), names) {
			a.Errorf("got %q, want all of %q", got, names)
		}
	}},
	{"a page of the longest names fits the reply limit", func(a *asker) {
		names := numberedNames(400, 1024)
		a.announce(names...)
		if got := a.listJobs(1000, func([]script.ListedJob) {}); len(got) != len(names) {
			a.Errorf("got %d jobs, want %d", len(got), len(names))
		}
	}},
	{"a name that no page can hold is an error", func(a *asker) {
		a.announce(strings.Repeat("x", script.MaxReadReply))
		a.fails(Jobs(a.keys), "too long")
	}},
}

// numberedNames returns sorted names of one length.
func numberedNames(count, length int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprintf("%0*d", length, i))
	}
	return names
}

// announce puts jobs on the asker's list, in one batch.
func (a *asker) announce(names ...string) {
	a.Helper()
	var notes []*quorum.Command
	for _, name := range names {
		keys := KeysOf(a.keys.Lock, name)
		keys.Lock, keys.Jobs = name, a.keys.Jobs // Note takes the name from Lock
		notes = append(notes, Note(keys, 0, script.Course{}, plan(8), week))
	}
	a.exec(notes...)
}

// listJobs reads the list in pages of count jobs, and calls between after each but the last.
func (a *asker) listJobs(count int, between func([]script.ListedJob)) (names []string) {
	a.Helper()
	var after script.ListedJob
	for range 100 {
		page, more, err := script.ParseJobPage(
			a.text(Command(script.Jobs, a.keys.Jobs, after.Score, after.Name, count)))
		if err != nil || len(page) > count {
			a.Fatalf("got %d jobs and %v, want at most %d", len(page), err, count)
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
	a.Fatal("the list has no end")
	return nil
}
