package status_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule/status"
)

// calls returns how many commands the first node has got, without the announcements of jobs.
func (r *rig) calls() (sum int) {
	for script, n := range r.nodes[0].Counts() {
		if script != "note" {
			sum += n
		}
	}
	return sum
}

// callsOf returns the calls during f.
func (r *rig) callsOf(f func()) int {
	before := r.calls()
	f()
	return r.calls() - before
}

func TestRemovedJobsAreNeitherReadNorCountedAsOnTime(t *testing.T) {
	inBubble(t, func(r *rig) {
		a := r.replica("web-1")
		for i := range 300 {
			a.add(fmt.Sprint("tenant-", i), nightly, takes(0, nil))
		}
		a.Start()
		r.until("00:00:05")
		a.stop()
		b := r.replica("web-2")
		b.add("sync", nightly, takes(0, nil))
		b.Start()
		r.until("00:01:00")
		page, metrics := status.Page(b.Scheduler), status.Metrics(b.Scheduler)
		if calls := r.callsOf(func() { get(r, metrics, "/") }); calls != 2 {
			r.Errorf("a scrape made %d calls, want one for the node and one for the job", calls)
		}
		calls := r.callsOf(func() {
			get(r, page, "/").says("The job is on time", "300 other jobs are not on this replica",
				"236 of them", "216 more jobs are not listed")
		})
		if calls > 70 {
			r.Errorf("the page made %d calls, want 70 at most", calls)
		}
		r.until("02:30:00")
		calls = r.callsOf(func() {
			get(r, page, "/").says("The job is on time", "Removed").lacks("not on this replica")
		})
		if calls > 5 {
			r.Errorf("after two hours the page made %d calls, want 5 at most", calls)
		}
		get(r, page, "/?q=tenant-299").says("tenant-299", "Removed").lacks("not listed")
		get(r, page, "/?job=tenant-299").is(200).says("every day at 03:00", "Removed")
	})
}

func TestAReplicaWithoutJobsShowsTheFailuresOfOthers(t *testing.T) {
	inBubble(t, func(r *rig) {
		a, b := r.replica("web-1"), r.replica("web-2")
		a.add("sync", minutely, takes(0, errors.New("broken")))
		a.Start()
		b.Start()
		r.until("00:00:30")
		get(r, status.Page(b.Scheduler), "/").says("This replica has no jobs").lacks("is on time")
		r.until("00:01:10")
		get(r, status.Page(b.Scheduler), "/").says("1 of 1 job needs attention", "sync failed at 00:01")
	})
}

func TestAReplicaWithoutJobsClaimsNoReadingInAnOutage(t *testing.T) {
	inBubble(t, func(r *rig) {
		a := r.replica("web-1")
		a.Start()
		metrics := status.Metrics(a.Scheduler)
		read := fmt.Sprintln("quorumlock_history_read_time_seconds", midnight+10)
		r.until("00:00:10")
		get(r, metrics, "/").has(read)
		r.freeze(2)
		for range 3 {
			time.Sleep(10 * time.Second)
			get(r, metrics, "/").has(read)
		}
	})
}
