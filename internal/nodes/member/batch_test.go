package member

import (
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/nodes/timing"
)

// A worker also runs the next task if that comes soon, and ends otherwise. The synctest bubble
// fails the test if a worker is left at the end.
func TestIdleWorkersAreReusedBriefly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		stopped := make(chan struct{})
		w := newWorkers(1, stopped)
		run := func(duration time.Duration) <-chan string {
			worker := make(chan string, 1)
			w.run(func() {
				time.Sleep(duration)
				worker <- goroutineName()
			})
			return worker
		}
		first := <-run(0)
		synctest.Wait()
		time.Sleep(workerIdleTimeout - 1)
		if second := <-run(0); second != first {
			t.Errorf("%s ran the first task and %s the second, want the same worker", first, second)
		}
		synctest.Wait()
		one, two := run(time.Second), run(time.Second)
		a, b := <-one, <-two
		if a == b || a != first {
			t.Errorf("%s and %s ran two concurrent tasks, want %s and another", a, b, first)
		}
		time.Sleep(workerIdleTimeout + 1)
		if late := <-run(0); late == a || late == b {
			t.Errorf("%s outlived the idle timeout", late)
		}
		synctest.Wait()
		close(stopped)
		synctest.Wait()
		<-run(0) // releases are still sent after a stop
	})
}

func TestOneWorkerForEachNodeStaysAfterABurst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorkers(3, nil)
		defer w.dismiss()
		w.stay.Store(true)
		for range 2 { // the workers of the first burst make room when they end
			for range 10 {
				w.run(func() { time.Sleep(time.Millisecond) })
			}
			used := make(map[string]bool)
			for range 20 {
				time.Sleep(time.Second)
				w.run(func() { used[goroutineName()] = true })
				synctest.Wait()
			}
			if len(used) > 3 {
				t.Errorf("%d workers ran the occasional tasks, want at most 3", len(used))
			}
			time.Sleep(workerStay + 1)
		}
	})
}

// goroutineName returns the name of the calling goroutine.
func goroutineName() string {
	text := make([]byte, 64)
	name, _, _ := strings.Cut(string(text[:runtime.Stack(text, false)]), " [")
	return name
}

// With a client that ignores deadlines, a round trip can take seconds. The batches after it must
// not wait for each other longer than they would after a lost reply.
func TestSpacingIsLimitedAfterASlowRoundTrip(t *testing.T) {
	t.Parallel()
	m := newOfflineGroup(1, guard.Settings{Limits: timing.Fixed(250 * time.Millisecond)}).members[0]
	m.closed = true // so that no timer is set
	s := &m.sender
	s.rtt = rtt{min: 10 * time.Second, prevMin: 10 * time.Second, mean: 20 * time.Millisecond}
	slow := s.rtt.slowAfter(m.RequestTimeout())
	if s.rtt.maxInFlight() < 2 || s.rtt.spacing() <= slow {
		t.Fatalf("%d batches %v apart, want several, more than %v apart", s.rtt.maxInFlight(),
			s.rtt.spacing(), slow)
	}
	s.batches = slices.Repeat([]*sentBatch{{sentAt: time.Now().Add(-slow)}}, fewCallers)
	if !s.maySend() {
		t.Errorf("no batch may be sent %v after the last one, whose reply may be lost", slow)
	}
}

func TestIsMuchFaster(t *testing.T) {
	t.Parallel()
	near := rtt{min: 100, mean: 150}
	for name, tc := range map[string]struct {
		node, other rtt
		want        bool
	}{
		"equal":                     {node: near, other: near},
		"no samples of the node":    {other: near},
		"no samples of the other":   {node: near},
		"the other is busier":       {node: near, other: rtt{min: 190, mean: 590}},
		"the other is twice as far": {node: near, other: rtt{min: 201, mean: 250}, want: true},
		"the other is much slower":  {node: near, other: rtt{min: 100, mean: 601}, want: true},
	} {
		if got := tc.node.isMuchFaster(&tc.other); got != tc.want {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

func TestWorkerYieldsOnlyIfMoreCallersMayCome(t *testing.T) {
	t.Parallel()
	const near, distant = 100 * time.Microsecond, time.Millisecond
	one, two := map[string]*Request{"a": nil}, map[string]*Request{"a": nil, "b": nil}
	for name, tc := range map[string]struct {
		trip             time.Duration
		byKey            map[string]*Request
		lastSize, queued int
		isNewWorker      bool
		want             bool
	}{
		"distant, two callers":   {trip: distant, byKey: two, isNewWorker: true, want: true},
		"distant, a later batch": {trip: distant, byKey: two, lastSize: 1},
		"distant, one caller":    {trip: distant, byKey: one, isNewWorker: true},
		"near, two callers":      {trip: near, byKey: two, isNewWorker: true},
		"after a batch of one":   {trip: near, byKey: one, lastSize: 1},
		"after a batch of two":   {trip: near, byKey: one, lastSize: 2, want: true},
		"the next batch is full": {trip: near, byKey: two, lastSize: 2, queued: MaxBatch},
	} {
		s := &sender{m: &member{}, rtt: rtt{min: tc.trip}, byKey: tc.byKey, lastSize: tc.lastSize,
			queue: make([]*Request, tc.queued)}
		if got := s.expectsMoreCallers(tc.isNewWorker); got != tc.want {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}
