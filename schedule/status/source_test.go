package status_test

import (
	"errors"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule/status"
)

func TestTheNodesAreAskedOnceASecondHoweverManyLook(t *testing.T) {
	inBubble(t, func(r *rig) {
		a := r.replica("web-1")
		a.add("sync", nightly, takes(0, nil))
		a.Start()
		r.until("00:00:20")
		before := r.calls()
		var looking sync.WaitGroup
		for range 4 {
			s := a.Scheduler
			for _, h := range []http.Handler{status.Page(s), status.Metrics(s), status.Health(s)} {
				looking.Go(func() {
					for i := range 20 {
						get(r, h, []string{"/", "/?view=day", "/?job=sync"}[i%3]).is(200)
						time.Sleep(250 * time.Millisecond)
					}
				})
			}
		}
		looking.Wait()
		time.Sleep(20 * time.Second) // nobody looks
		if got := r.calls() - before; got != 5*4 {
			r.Errorf("got %d calls, want a probe, a check, the list and the job in each of 5 seconds", got)
		}
	})
}

func TestWithAMajorityFrozenThePageSaysSoWithin300ms(t *testing.T) {
	t.Parallel()
	for _, timeout := range []time.Duration{100 * time.Millisecond, 0, 2 * time.Second} {
		for _, seenBefore := range []bool{false, true} {
			t.Run(fmt.Sprintf("NodeTimeout=%v/seen=%v", timeout, seenBefore), func(t *testing.T) {
				inBubble(t, func(r *rig) {
					r.config.NodeTimeout = timeout
					lookAtFrozenNodes(r, seenBefore)
				})
			})
		}
	}
}

func lookAtFrozenNodes(r *rig, seenBefore bool) {
	a := r.replica("web-1")
	a.add("sync", minutely, takes(0, errors.New("broken")))
	a.Start()
	page := status.Page(a.Scheduler)
	if r.until("00:01:05"); seenBefore {
		get(r, page, "/").says("3 of 3 nodes vote")
	}
	r.until("00:01:10")
	get(r, status.Health(a.Scheduler), "/") // that the nodes answer this probe must not count
	time.Sleep(time.Millisecond)
	r.freeze(2)
	for range 12 {
		began := time.Now()
		got := get(r, page, "/").is(200).says("No quorum", "1 of 3 nodes votes", "may be missing")
		if took := time.Since(began); took > 150*time.Millisecond { // the rest is for rendering
			r.Errorf("waited %v, want 150 ms at most", took)
		}
		if seenBefore {
			got.says("sync failed at 00:01", "last read in full at 00:01:05")
		}
		time.Sleep(400 * time.Millisecond)
	}
	get(r, page, "/").says("sync failed at 00:01") // one node is proof
	get(r, page, "/?job=other").is(503)
	r.freeze(0)
	time.Sleep(10 * time.Second)
	get(r, page, "/").says("3 of 3 nodes vote").lacks("quorum", "may be missing")
}

func TestAFrozenMinorityHidesNothing(t *testing.T) {
	inBubble(t, func(r *rig) {
		a := r.replica("web-1")
		a.add("sync", minutely, takes(0, nil))
		a.Start()
		r.until("00:01:10")
		r.freeze(1)
		get(r, status.Page(a.Scheduler), "/").lacks("may be missing").
			says("Ran at 00:01", "2 of 3 nodes vote", "node-0:6379 no answer in time")
	})
}

func TestNodesThatAreFarAwayAreNotTakenForFrozen(t *testing.T) {
	inBubble(t, func(r *rig) {
		r.config.NodeTimeout = 2 * time.Second
		a := r.replica("web-1")
		for i := range 70 { // more than a second to read
			a.add(fmt.Sprint("job-", i), nightly, takes(0, nil))
		}
		a.Start()
		r.until("00:00:10")
		for _, n := range r.nodes {
			n.Faults().DelayReplies(func() time.Duration { return 220 * time.Millisecond })
		}
		get(r, status.Metrics(a.Scheduler), "/").has(sample("failures", "job-69", 0),
			`latency_seconds{server_address="node-0:6379"} 0.22`)
		r.until("00:00:15")
		get(r, status.Page(a.Scheduler), "/").says("All 70 jobs are on time", "3 of 3 nodes vote")
	})
}
