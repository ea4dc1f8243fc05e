package schedule

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// skew returns the absolute difference between the replica's clock and the nodes' clocks. The fake
// nodes use time.Now.
func (r *replica) skew() time.Duration { return time.Until(r.clock.Now()).Abs() }

func TestClockFollowsTheNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		r := f.replica("a", -7*time.Second)
		if got := r.skew(); got != 7*time.Second {
			t.Errorf("before the first sync: off by %v, want 7s", got)
		}
		r.Start()
		if got := r.skew(); got > 2*time.Millisecond {
			t.Errorf("after Start: off by %v", got)
		}
		for _, step := range []time.Duration{time.Hour, -2 * time.Hour, 30 * time.Millisecond} {
			f.nodes.StepClock(r.client, step)
			if got := r.skew(); got > 2*time.Millisecond {
				t.Errorf("with the wall clock stepped by %v: off by %v", step, got)
			}
			time.Sleep(3 * time.Second)
			if got := r.skew(); got > 2*time.Millisecond {
				t.Errorf("3 s after a step of %v: off by %v", step, got)
			}
		}
		if r.clock.Since(r.clock.Now()) > time.Millisecond || r.clock.Until(r.clock.Now()) > 0 {
			t.Error("Since and Until use a different clock than Now")
		}
		r.stop()
	})
}

// Replies to claims carry the node's time, so a replica with frequent ticks sends no separate time
// requests.
func TestClaimRepliesSyncClock(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node := fakenode.New("node:6379")
		client := clientOn(t, node)
		s, err := New(client)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Add("job", gocron.CronJob("* * * * *", false),
			func(context.Context, Tick) error { return nil }); err != nil {
			t.Fatal(err)
		}
		s.Start()
		pingsDuring := func(d time.Duration) int { // a time request is a PING
			before := node.Count("ping")
			time.Sleep(d)
			return node.Count("ping") - before
		}
		// Ignore the requests before the first tick. Ticks and time requests fall on whole minutes,
		// in no fixed order with this goroutine, so the test acts between them.
		pingsDuring(5*time.Minute + 30*time.Second)
		if n := pingsDuring(time.Hour); n != 0 {
			t.Errorf("with a tick a minute got %d time requests an hour, want 0", n)
		}
		if err := s.Remove("job"); err != nil {
			t.Fatal(err)
		}
		if n := pingsDuring(time.Hour); n < 59 {
			t.Errorf("without ticks got %d time requests an hour, want one a minute", n)
		}
		if err := s.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		if err := client.Close(); err != nil {
			t.Error(err)
		}
	})
}

// The nodes are down at Start, and the replica's clock is ahead. Once the nodes answer, pending
// timers must follow the corrected clock.
func TestTimersFollowCorrectedClock(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		r := f.replica("a", 5*time.Second)
		var fired atomic.Int64
		f.nodes.Node(0).Cut()
		f.nodes.Node(1).Cut()
		r.Start()
		began := time.Now()
		r.clock.AfterFunc(90*time.Second, func() { fired.Store(int64(time.Since(began))) })
		stopped := r.clock.AfterFunc(90*time.Second, func() { t.Error("a stopped timer fired") })
		f.nodes.Node(0).Heal()
		f.nodes.Node(1).Heal()
		time.Sleep(80 * time.Second)
		if !stopped.Stop() || stopped.Stop() {
			t.Error("want the first Stop of a pending timer to return true, and the second false")
		}
		time.Sleep(time.Minute)
		after := time.Duration(fired.Load())
		if late := (after - 95*time.Second).Abs(); late > 10*time.Millisecond {
			t.Errorf("fired after %v, want 95s: 90 s plus the clock's correction by 5 s", after)
		}
		r.stop()
	})
}

// A replica whose clock is an hour off starts before it can reach the nodes, as when a machine
// boots before its network is up. The replica must not schedule by the wrong clock. It must run the
// tick that was due during the outage and all later ticks.
func TestStartBeforeNodesAreReachable(t *testing.T) {
	t.Parallel()
	for _, ahead := range []time.Duration{0, time.Hour, -time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, 3)
			r := f.replica("a", ahead)
			r.job("cron", gocron.CronJob("*/10 * * * * *", true), 0)
			r.job("interval", gocron.DurationJob(10*time.Second), 0)
			time.Sleep(9 * time.Second)
			r.cut()
			r.Start()
			time.Sleep(4 * time.Second)
			r.heal()
			time.Sleep(time.Minute)
			f.stop([]*replica{r})
			f.check()
			for _, job := range []string{"cron", "interval"} {
				f.record.All(t, job, f.due(10*time.Second))
			}
		})
	}
}
