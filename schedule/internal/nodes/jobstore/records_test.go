package jobstore_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// resultOf returns the result write for a run that started just now.
func resultOf(job string) jobstore.Result {
	now := time.Now()
	return jobstore.Result{Job: job, Schedule: jobscript.StoredSchedule{Keep: 20, Grace: time.Second,
		Description: "every day"},
		Tick: now.UnixMilli(), Result: jobscript.RunResult{Fencing: uint64(now.UnixMicro()), Attempt: 1,
			Outcome: jobscript.OutcomeOK, Began: now, Owner: "ql1:test/1"}}
}

// A result write does not slow down a release, and needs no batch of its own.
func TestResultWriteIsBatchedWithTheRelease(t *testing.T) {
	t.Parallel()
	for name, rtt := range map[string]time.Duration{"near": 500 * time.Microsecond,
		"far away": 20 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			withEngine(t, 1, func(f *fixture) {
				node, _ := f.useDistantNode(rtt)
				h := f.mustAcquire("ql:run:job").Hold
				time.Sleep(time.Second)
				before, began := len(node.batches()), time.Now()
				f.store.WriteResult(resultOf("job"))
				synctest.Wait() // anything that is not held back is in flight by now
				f.release(h)
				if took := time.Since(began); took != rtt {
					t.Errorf("the release took %v, want one round trip of %v", took, rtt)
				}
				time.Sleep(time.Second)
				if sizes := node.batches()[before:]; !slices.Equal(sizes, []int{2}) {
					t.Errorf("batches of %d requests, want both in one", sizes)
				}
			})
		})
	}
}

func TestResultWriteAloneIsSentSoon(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		for i := range 200 {
			f.store.WriteResult(resultOf("job " + string(rune('a'+i))))
		}
		time.Sleep(2 * time.Millisecond)
		for i := range f.nodes {
			if got := f.count(i, "result"); got != 200 {
				t.Errorf("node %d has %d of 200 results after 2 ms", i, got)
			}
		}
	})
}

// A read sees this client's earlier result writes, even if they were still queued.
func TestReadSeesEarlierResultWrites(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		f.store.WriteResult(resultOf("job"))
		h, errs, err := f.store.ReadTicks(f.t.Context(), "job", 5)
		if len(h.Ticks) != 1 || h.Ticks[0].Status != ledger.StatusDone || errs != nil || err != nil {
			t.Errorf("got %+v, %v, %v, want the run", h, errs, err)
		}
	})
}

func TestResultWritesAreRetriedForAMinute(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		node := f.nodes[1]
		node.Faults().Down(true)
		f.store.WriteResult(resultOf("early"))
		time.Sleep(50 * time.Second)
		f.store.WriteResult(resultOf("late"))
		time.Sleep(20 * time.Second)
		node.Faults().Down(false)
		time.Sleep(5 * time.Second)
		for job, want := range map[string]bool{"early": false, "late": true} {
			if got := node.Hash("ql:h:ql:job:"+job) != nil; got != want {
				t.Errorf("the result of %s is stored: %v, want %v", job, got, want)
			}
		}
		before := node.Count("result")
		node.SetHash("ql:h:ql:job:job", map[string]string{"e1": "9 1 ok 1 1 x\n"}, time.Hour)
		n := resultOf("job")
		n.Tick, n.Result.Fencing = 1, 8 // will be refused, which counts as an answer
		f.store.WriteResult(n)
		time.Sleep(5 * time.Second)
		if got := node.Count("result") - before; got != 1 {
			t.Errorf("a refused result write was sent %d times", got)
		}
	})
}

func TestConfirmedResultIsReadWithANodeDown(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		ctx, write := f.t.Context(), resultOf("job")
		if ok, err := f.store.CommitResult(ctx, write); !ok {
			t.Fatalf("not confirmed: %v", err)
		}
		synctest.Wait()
		f.nodes[0].Faults().Down(true)
		r, err := f.store.ReadJob(ctx, "job")
		if reads := r.Tick(write.Tick, 0); err != nil || !r.Answered() || reads[0].Answered ||
			!reads[1].Ended {
			t.Errorf("got %+v, %v; want the result from the nodes that are up", reads, err)
		}
		if jobs, _, err := f.store.ReadJobs(ctx); err != nil || len(jobs) != 1 {
			t.Errorf("got %+v, %v; want the job", jobs, err)
		}
		f.nodes[1].Faults().Down(true)
		if ok, _ := f.store.CommitResult(ctx, write); ok {
			t.Error("confirmed by one of three nodes")
		}
	})
}

// An unconfirmed result is sent again. The failed node would get it at last, and show it in place
// of the later attempt.
func TestLaterAttemptConfirmsAResultWithANodeDown(t *testing.T) {
	t.Parallel()
	for name, later := range map[string][]int{"on one node": {1}, "on both nodes": {1, 2}} {
		t.Run(name, func(t *testing.T) {
			withEngine(t, 3, func(f *fixture) {
				write := resultOf("job")
				write.Tick, write.Result.Fencing = 1, 8
				for _, i := range later {
					f.nodes[i].SetHash("ql:h:ql:job:job", map[string]string{"e1": "9 2 ok 1 1 x\n"}, time.Hour)
				}
				f.nodes[0].Faults().Down(true)
				f.nodes[2].Faults().DelayRequests(fakenode.Fixed(timeout / 2))
				if ok, err := f.store.CommitResult(f.t.Context(), write); !ok {
					t.Errorf("not confirmed, error: %v", err)
				}
			})
		})
	}
}

// listJobs adds jobs to the list of node i, all with the same score.
func (f *fixture) listJobs(i, from, to int) {
	names := make(map[string]string)
	for n := from; n < to; n++ {
		names[fmt.Sprint("job ", n)] = fmt.Sprint(time.Now().UnixMilli())
	}
	f.nodes[i].SetHash("ql:jobs", names, time.Hour)
}

func TestEachNodesListOfJobsIsReadInPages(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		f.listJobs(0, 0, 2500)
		f.listJobs(1, 2000, 3000)
		seen, errs, err := f.store.JobNames(f.t.Context())
		if len(seen) != 3000 || errs != nil || err != nil {
			t.Errorf("got %d jobs, %v, %v, want 3000", len(seen), errs, err)
		}
		for i, want := range []int{3, 2, 1} {
			if got := f.count(i, "jobs"); got != want {
				t.Errorf("node %d was asked for %d pages, want %d", i, got, want)
			}
		}
	})
}

func TestEndlessJobListIsAnError(t *testing.T) {
	t.Parallel()
	name := strings.Repeat("x", 256<<10)
	pages := [2]string{}
	for i := range pages {
		pages[i] = fmt.Sprintf("+ 946684800 0 %d %s 1 %d 4 more", len(name), name, i)
	}
	for want, step := range map[string]int{"the same page": 0, "more than 256 MiB": 1} {
		t.Run(want, func(t *testing.T) {
			withEngine(t, 1, func(f *fixture) {
				page := 0
				f.useSpyNodes()[0].exec = func(_ context.Context, b *redisnode.Batch) error {
					if page += step; page < 2000 {
						b.Calls[0].Reply = pages[page%2]
					}
					return nil
				}
				_, errs, _ := f.store.JobNames(f.t.Context())
				if len(errs) != 1 || !strings.Contains(errs[0].Err.Error(), want) {
					t.Errorf("got %v, want %q", errs, want)
				}
			})
		})
	}
}

func TestReadJobsFailsForSilentNodesButNotForADamagedJob(t *testing.T) {
	withEngine(t, 1, func(f *fixture) {
		node := f.nodes[0]
		f.listJobs(0, 0, 600)
		node.Set("ql:h:ql:job:job 0", "no hash", time.Hour)
		node.SetHash("ql:h:ql:job:job 1", map[string]string{"low": "no number"}, time.Hour)
		f.store.WriteResult(resultOf("job 99"))
		jobs, errs, err := f.store.ReadJobs(f.t.Context())
		if len(jobs) != 600 || len(jobs[599].Ticks) != 1 || errs != nil || err != nil {
			t.Errorf("got %d jobs, %v, %v, want all, and the tick of the last", len(jobs), errs, err)
		}
		node.OnExec(func(script string, _ []string) { node.Faults().Partition(script == "ticks") })
		if jobs, errs, _ := f.store.ReadJobs(f.t.Context()); len(jobs) != 600 || len(errs) != 1 {
			t.Errorf("got %d jobs and %v, want all names and the node's error", len(jobs), errs)
		}
	})
}

func TestWaitingTicksAreStoredAndCleared(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		<-f.store.WriteResult(resultOf("job"))
		missed := []time.Time{time.Now().Add(-2 * time.Hour), time.Now().Add(-time.Hour)}
		for _, want := range [][]time.Time{missed, nil} {
			f.store.WriteWaiting("job", want[:len(want)/2], want[len(want)/2:]...)
			time.Sleep(time.Second)
			read, err := f.store.ReadJob(f.t.Context(), "job")
			got := append(read.Waiting(), read.WaitingForRun()...)
			if err != nil || !slices.EqualFunc(got, want, time.Time.Equal) {
				t.Errorf("got %v, %v; want %v", got, err, want)
			}
		}
	})
}

func TestFindDataSkipsAJoiningNode(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		f.listJobs(0, 0, 1)
		next := f.withList(1<<2, 0, 1, 2)
		defer next.stop()
		got := next.group.FindData(f.t.Context())
		if !slices.Equal(got[0].Keys, []string{"ql:jobs"}) || got[1].Keys != nil ||
			got[1].Err != nil || !errors.Is(got[2].Err, member.ErrJoining) {
			t.Errorf("got %+v, want the job list, nothing and ErrJoining", got)
		}
	})
}

func TestJobListIsCopiedToTheGivenNodes(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		const jobs = 300 // more than one command holds
		f.listJobs(0, 0, jobs)
		if got := f.store.CopyJobList(f.t.Context(), 1<<1); got != 1<<1 {
			t.Errorf("complete nodes: got %b, want only the second", got)
		}
		for node, want := range []int{jobs, jobs, 0} {
			one := f.withList(0, node)
			if got, _, err := one.store.JobNames(f.t.Context()); len(got) != want || err != nil {
				t.Errorf("node %d: got %d jobs, %v; want %d", node, len(got), err, want)
			}
			one.stop()
		}
	})
}
