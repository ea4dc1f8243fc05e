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

func TestTheNodesAreReadOnceASecondUnderManyRequests(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", nightly, takes(0, nil))
		a.Start()
		f.until("00:00:20")
		before := f.calls()
		var requests sync.WaitGroup
		for range 4 {
			s := a.Scheduler
			for _, h := range []http.Handler{status.Page(s), status.Metrics(s), status.Health(s)} {
				requests.Go(func() {
					for i := range 20 {
						get(f, h, []string{"/", "/?view=day", "/?job=sync"}[i%3]).is(200)
						time.Sleep(250 * time.Millisecond)
					}
				})
			}
		}
		requests.Wait()
		time.Sleep(20 * time.Second) // no requests arrive
		if got := f.calls() - before; got != 5*5 {
			f.Errorf("got %d calls, want a probe, a check, the list, the pauses and the job each second", got)
		}
	})
}

func TestThePageOfOneJobDoesNotReadManyOthers(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		for i := range 70 {
			a.add(fmt.Sprint("customer-", i), nightly, takes(0, nil))
		}
		a.add("sync", minutely, takes(0, errors.New("broken")))
		a.Start()
		f.until("00:01:20")
		page, before := status.Page(a.Scheduler), f.calls()
		for range 3 {
			get(f, page, "/?job=sync").is(200).says("broken")
		}
		if got := f.calls() - before; got != 2 {
			f.Errorf("got %d calls, want a check and the job", got)
		}
		get(f, page, "/?job=customer-7").is(200).says("customer-7") // within the same second
		get(f, page, "/?job=unknown").is(404)
		f.freeze(2)
		time.Sleep(2 * time.Second)
		get(f, page, "/?job=sync").is(200).says("broken", "last read in full")
	})
}

func TestWithAMajorityFrozenThePageSaysSoWithin300ms(t *testing.T) {
	t.Parallel()
	for _, timeout := range []time.Duration{100 * time.Millisecond, 0, 2 * time.Second} {
		for _, seenBefore := range []bool{false, true} {
			t.Run(fmt.Sprintf("NodeTimeout=%v/seen=%v", timeout, seenBefore), func(t *testing.T) {
				inBubble(t, func(f *fixture) {
					f.config.NodeTimeout = timeout
					checkPageWithFrozenNodes(f, seenBefore)
				})
			})
		}
	}
}

func TestAFrozenMinorityDelaysThePageOnlyBriefly(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", nightly, takes(0, nil))
		a.Start()
		f.until("00:00:25")
		f.freeze(1)
		for range 3 {
			began := time.Now()
			get(f, status.Page(a.Scheduler), "/").is(200).says("2 of 3")
			if took := time.Since(began); took > 700*time.Millisecond {
				f.Errorf("the page took %v, want at most 700 ms", took)
			}
			time.Sleep(1100 * time.Millisecond)
		}
	})
}

func checkPageWithFrozenNodes(f *fixture, seenBefore bool) {
	a := f.replica("web-1")
	a.add("sync", minutely, takes(0, errors.New("broken")))
	a.Start()
	page := status.Page(a.Scheduler)
	if f.until("00:01:05"); seenBefore {
		get(f, page, "/").says("3 of 3 nodes vote")
	}
	f.until("00:01:10")
	get(f, status.Health(a.Scheduler), "/") // the answers to this probe must not hide the freeze
	time.Sleep(time.Millisecond)
	f.freeze(2)
	for range 12 {
		began := time.Now()
		got := get(f, page, "/").is(200).says("No quorum", "1 of 3 nodes votes", "may be missing")
		// The rest of the 300 ms is for rendering.
		if took := time.Since(began); took > 150*time.Millisecond {
			f.Errorf("waited %v, want at most 150 ms", took)
		}
		if seenBefore {
			got.says("sync failed at 00:01", "last read in full at 00:01:05")
		}
		time.Sleep(400 * time.Millisecond)
	}
	get(f, page, "/").says("sync failed at 00:01") // a result on one node is enough
	get(f, page, "/?job=other").is(503)
	f.freeze(0)
	time.Sleep(10 * time.Second)
	get(f, page, "/").says("3 of 3 nodes vote").lacks("No quorum", "may be missing")
}

func TestAFrozenMinorityHidesNothing(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", minutely, takes(0, nil))
		a.Start()
		f.until("00:01:10")
		f.freeze(1)
		get(f, status.Page(a.Scheduler), "/").lacks("may be missing").
			says("Succeeded at 00:01", "2 of 3 nodes vote", "node-0:6379 does not answer")
	})
}

func TestDistantNodesAreNotMistakenForFrozen(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.config.NodeTimeout = 2 * time.Second
		a := f.replica("web-1")
		for i := range 70 { // reading these takes more than a second
			a.add(fmt.Sprint("job-", i), nightly, takes(0, nil))
		}
		a.Start()
		f.until("00:00:10")
		for _, n := range f.nodes {
			n.Faults().DelayReplies(func() time.Duration { return 220 * time.Millisecond })
		}
		get(f, status.Metrics(a.Scheduler), "/").has(sample("failures", "job-69", 0),
			`latency_seconds{server_address="node-0:6379"} 0.22`)
		f.until("00:00:15")
		get(f, status.Page(a.Scheduler), "/").says("All 70 jobs are on time", "3 of 3 nodes vote")
	})
}
