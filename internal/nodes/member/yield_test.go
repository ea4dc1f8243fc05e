package member

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/nodes/timing"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// An answered is a Receiver for one request at a time.
type answered chan Answer

func (c answered) Receive(_ *Request, a Answer) { c <- a }

// A yieldingGroup has one node that is 2 ms away. Its sender's yields take virtual time.
type yieldingGroup struct {
	*Group
	yieldTime time.Duration // changed only while no request is in flight
	yields    atomic.Int64
}

func newYieldingGroup(t *testing.T) *yieldingGroup {
	t.Helper()
	node := fakenode.New("a:1")
	node.Faults().DelayReplies(func() time.Duration { return 2 * time.Millisecond })
	g := &yieldingGroup{Group: newConnectedGroup(node)}
	t.Cleanup(g.Stop)
	g.members[0].sender.gosched = func() {
		g.yields.Add(1)
		time.Sleep(g.yieldTime)
		runtime.Gosched()
	}
	return g
}

// yieldsDuring lets eight callers send requests one after another, and counts the sender's yields.
func (g *yieldingGroup) yieldsDuring(t *testing.T, requests int, yieldTime time.Duration) int {
	t.Helper()
	g.yieldTime = yieldTime
	var callers sync.WaitGroup
	for caller := range 8 {
		callers.Go(func() {
			done := make(answered, 1)
			for range requests {
				deadline := g.Timestamp(time.Now().Add(time.Minute))
				g.Submit(new(NewRequest(done, 0, g.commands.Inspect(fmt.Sprint(caller)), 0, deadline)))
				if a := <-done; a.Err != nil {
					t.Error(a.Err)
				}
			}
		})
	}
	callers.Wait()
	time.Sleep(time.Second) // for the yields after the last batch
	synctest.Wait()
	return int(g.yields.Swap(0))
}

func TestSenderStopsYieldingToBusyGoroutines(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const requests, quiet, busy = 10, time.Millisecond, 8 * timeSlice
		g := newYieldingGroup(t)
		if got := g.yieldsDuring(t, requests, quiet); got < requests {
			t.Errorf("quiet: got %d yields in %d round trips, want one for each", got, requests)
		}
		if got := g.yieldsDuring(t, requests, busy); got >= requests/2 {
			t.Errorf("busy: got %d yields in %d round trips, want only a few", got, requests)
		}
		g.yieldsDuring(t, skippedYields, quiet)
		if got := g.yieldsDuring(t, requests, quiet); got < requests {
			t.Errorf("quiet again: got %d yields in %d round trips, want one for each", got, requests)
		}
	})
}

// The node's shortest round trip is from before the load.
func TestFewCallersDoNotWaitForEachOtherOnABusyCPU(t *testing.T) {
	t.Parallel()
	const fast, slow = 100 * time.Microsecond, 8 * timeSlice
	for name, tc := range map[string]struct {
		yieldTime, sinceYield, lastTrip time.Duration
		callers                         int
		want                            bool
	}{
		"the CPU is busy":        {slow, time.Second, slow, fewCallers, true},
		"many callers":           {slow, time.Second, slow, fewCallers + 1, false},
		"only the node is slow":  {fast, time.Second, slow, fewCallers, false},
		"the CPU is quiet again": {slow, time.Second, fast, fewCallers, false},
		"the CPU was busy once":  {slow, time.Minute, slow, fewCallers, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m := newOfflineGroup(1, guard.Settings{Limits: timing.Fixed(time.Second)}).members[0]
				m.closed = true // so that no timer is set
				s := &m.sender
				s.rtt = rtt{min: fast, mean: fast, last: tc.lastTrip}
				s.gosched = func() { time.Sleep(tc.yieldTime) }
				s.yield()
				time.Sleep(tc.sinceYield)
				s.byKey = make(map[string]*Request)
				for caller := range tc.callers {
					s.byKey[fmt.Sprint(caller)] = new(Request)
				}
				s.batches = []*sentBatch{{sentAt: time.Now(), requests: []*Request{s.byKey["0"]}}}
				if got := s.maySend(); got != tc.want {
					t.Errorf("may send beside a batch in flight: got %v, want %v", got, tc.want)
				}
			})
		})
	}
}
