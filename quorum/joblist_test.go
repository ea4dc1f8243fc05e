package quorum_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
)

// listJobs puts jobs on the list of node i, all with one score.
func (l *lab) listJobs(i, from, to int) {
	names := make(map[string]string)
	for n := from; n < to; n++ {
		names[fmt.Sprint("job ", n)] = fmt.Sprint(time.Now().UnixMilli())
	}
	l.nodes[i].SetHash("ql:jobs", names, time.Hour)
}

func TestEachNodesListOfJobsIsReadInPages(t *testing.T) {
	inBubble(t, 3, func(l *lab) {
		l.listJobs(0, 0, 2500)
		l.listJobs(1, 2000, 3000)
		seen, errs, err := l.JobNames(l.t.Context())
		if len(seen) != 3000 || errs != nil || err != nil {
			t.Errorf("got %d jobs, %v, %v, want 3000", len(seen), errs, err)
		}
		for i, want := range []int{3, 2, 1} {
			if got := l.count(i, "jobs"); got != want {
				t.Errorf("node %d was asked for %d pages, want %d", i, got, want)
			}
		}
	})
}

func TestAListOfJobsWithoutEndIsAnError(t *testing.T) {
	t.Parallel()
	name := strings.Repeat("x", 256<<10)
	pages := [2]string{}
	for i := range pages {
		pages[i] = fmt.Sprintf("+ 946684800 0 %d %s 1 %d 4 more", len(name), name, i)
	}
	for want, step := range map[string]int{"the same page": 0, "more than 256 MiB": 1} {
		t.Run(want, func(t *testing.T) {
			inBubble(t, 1, func(l *lab) {
				page := 0
				l.overTaps()[0].exec = func(_ context.Context, b *quorum.Batch) error {
					if page += step; page < 2000 {
						b.Calls[0].Reply = pages[page%2]
					}
					return nil
				}
				_, errs, _ := l.JobNames(l.t.Context())
				if len(errs) != 1 || !strings.Contains(errs[0].Err.Error(), want) {
					t.Errorf("got %v, want %q", errs, want)
				}
			})
		})
	}
}

func TestReadJobsFailsForSilentNodesButNotForADamagedJob(t *testing.T) {
	inBubble(t, 1, func(l *lab) {
		node := l.nodes[0]
		l.listJobs(0, 0, 600)
		node.Set("ql:h:ql:job:job 0", "no hash", time.Hour)
		node.SetHash("ql:h:ql:job:job 1", map[string]string{"low": "no number"}, time.Hour)
		l.Note(noteOf("job 99"))
		jobs, errs, err := l.ReadJobs(l.t.Context())
		if len(jobs) != 600 || len(jobs[599].Ticks) != 1 || errs != nil || err != nil {
			t.Errorf("got %d jobs, %v, %v, want all, and the tick of the last", len(jobs), errs, err)
		}
		node.OnExec(func(script string, _ []string) { node.Faults().Partition(script == "ticks") })
		if jobs, errs, _ := l.ReadJobs(l.t.Context()); len(jobs) != 600 || len(errs) != 1 {
			t.Errorf("got %d jobs and %v, want all names and the node's error", len(jobs), errs)
		}
	})
}
