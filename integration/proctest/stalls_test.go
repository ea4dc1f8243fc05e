//go:build unix

package proctest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
)

// On a quiet machine all ticks run. A busy one can add any delay to the stalls, and a tick has only
// a second. So the test logs how many ran, and requires a report of each other one.
func TestStalledProcessesRunOrReportEachTickOfASecond(t *testing.T) {
	t.Parallel()
	c := startDefaults(t, "-crontab=* * * * * *")
	due := c.stallAll(100*time.Millisecond, time.Second)
	c.await("a run or a report of each tick", func() bool {
		open := c.without("skipped", c.without("began", due))
		reported := slices.DeleteFunc(c.eventsOf("reported", ""),
			func(e event) bool { return e.Tick.At.Before(due[0]) })
		return len(open) == 0 ||
			(len(reported) >= len(open) && slices.ContainsFunc(reported,
				func(e event) bool { return !e.Tick.At.Before(open[len(open)-1]) }))
	})
	c.Logf("%d of %d ticks ran", len(due)-len(c.without("began", due)), len(due))
}

// Grace is 30 s, which is enough on a busy machine too. One of the jobs is due every 3 s.
func TestStalledProcessesRunEachMinutelyTick(t *testing.T) {
	t.Parallel()
	c := startDefaults(t, "-crontab=# * * * * *", "-jobs=20")
	due := c.stallAll(500*time.Millisecond, 3*time.Second)
	graceEnds := due[len(due)-1].Add(30 * time.Second)
	c.await("the runs", func() bool {
		return len(c.without("began", due)) == 0 || time.Now().After(graceEnds)
	})
	missed := c.without("began", due)
	if c.Logf("%d of %d ticks ran", len(due)-len(missed), len(due)); len(missed) > 0 {
		c.Errorf("the ticks at %v did not run, want all to run", missed)
	}
}

// startDefaults starts five nodes and three replicas with default options, and waits for a run.
func startDefaults(t *testing.T, flags ...string) *cluster {
	binary, c := build(t), newClusterOf(t, 5, 0)
	for i := range 3 {
		c.start(binary, fmt.Sprint("replica-", i), append(flags, "-plain")...)
	}
	c.await("the first run", func() bool { return len(c.eventsOf("began", "")) > 0 })
	return c
}

// stallAll keeps stalling each node and replica until the test ends. It returns after a minute, or
// sooner under -short, with the multiples of interval that have passed.
func (c *cluster) stallAll(stall, interval time.Duration) (due []time.Time) {
	var stalling sync.WaitGroup
	c.Cleanup(stalling.Wait) // the test's context ends first
	for _, n := range c.nodes {
		stalling.Go(func() { keepStalling(c.Context(), n.PID(), stall) })
	}
	for _, r := range c.group.Replicas() {
		stalling.Go(func() { keepStalling(c.Context(), r.PID(), stall) })
	}
	from := time.Now()
	to := from.Add(long.Size(time.Minute, 12*time.Second))
	time.Sleep(time.Until(to))
	return ticktest.Every(interval, from, to)
}

// keepStalling stops a process for about stall, and lets it run for about 20 ms, as a CPU limit
// does. The process is running when ctx has ended and keepStalling returns.
func keepStalling(ctx context.Context, pid int, stall time.Duration) {
	about := func(d time.Duration) time.Duration { return d*3/4 + rand.N(d/2) }
	for ctx.Err() == nil && syscall.Kill(pid, syscall.SIGSTOP) == nil {
		time.Sleep(about(stall))
		_ = syscall.Kill(pid, syscall.SIGCONT) // the group reports a replica that has exited
		time.Sleep(about(20 * time.Millisecond))
	}
}

// without returns the scheduled times that have no event of a kind.
func (c *cluster) without(kind string, times []time.Time) []time.Time {
	events := c.eventsOf(kind, "")
	return slices.DeleteFunc(slices.Clone(times), func(at time.Time) bool {
		return slices.ContainsFunc(events, func(e event) bool { return e.Tick.At.Equal(at) })
	})
}
