//go:build unix

package proctest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/redlock"
)

const jobs = 10

// rounds runs one round of a test, or as many as QUORUMLOCK_ROUNDS says. In each round, one replica
// is in the middle of running ten daily jobs while two others stand by. Later rounds let the runs
// go on for longer before the test starts.
//
//	QUORUMLOCK_ROUNDS=10 go -C integration test ./proctest -run Attempt -parallel 10 -v
func rounds(t *testing.T, test func(c *cluster, runner *replica)) {
	binary := build(t)
	for round := range seeded.Number(t, "QUORUMLOCK_ROUNDS", 1) {
		t.Run(fmt.Sprint("round ", round), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, redlock.DefaultTTL)
			c.hasAttempts = func(event) bool { return true }
			runner, flags := c.startRunner(binary)
			c.await("all runs to begin", func() bool {
				return len(byJob(c.eventsOf("began",
					runner.Name))) == jobs
			})
			c.start(binary, "standby-1", flags...)
			c.start(binary, "standby-2", flags...)
			time.Sleep(time.Duration(round%10) * 7 * time.Second)
			test(c, runner)
		})
	}
}

// startRunner starts a replica whose jobs are due in a few seconds. If the replica is not ready by
// then, startRunner tries again with twice the lead time.
func (c *cluster) startRunner(binary string) (r *replica, flags []string) {
	for lead := 3 * time.Second; lead < time.Minute; lead *= 2 {
		at := time.Now().Add(lead).UTC().Truncate(time.Second)
		flags = []string{"-jobs", fmt.Sprint(jobs), "-takes", "1h", "-crontab", at.Format("5 4 15 * * *")}
		if r = c.start(binary, fmt.Sprint("runner-", lead), flags...); time.Now().Before(at) {
			return r, flags
		}
		c.interrupt(r, (*replica).Kill)
	}
	c.Fatal("no replica was ready in time")
	return nil, nil
}

// nextAttempts waits until a standby has retried each job, checks those attempts, and returns them.
func (c *cluster) nextAttempts(runner *replica, signaledAt time.Time) map[string]event {
	c.await("the next attempts", func() bool {
		return len(byJob(c.eventsOf("began",
			"standby"))) == jobs
	})
	next := byJob(c.eventsOf("began", "standby"))
	var waits []time.Duration
	for job, first := range byJob(c.eventsOf("began", runner.Name)) {
		a, b := first.Tick, next[job].Tick
		if !b.At.Equal(a.At) || b.Attempt <= a.Attempt || b.Token <= a.Token {
			c.Errorf("got %+v after %+v, want the same tick with a larger Attempt and Token", b, a)
		}
		waits = append(waits, next[job].When.Sub(signaledAt).Round(100*time.Millisecond))
	}
	slices.Sort(waits)
	c.Logf("the next attempts began after %v", waits)
	if limit := c.ttl + time.Minute; waits[0] < 0 || waits[jobs-1] > limit {
		c.Errorf("want all of them after the signal, and within %v", limit)
	}
	return next
}

func TestTheNextAttemptFollowsAKill(t *testing.T) {
	t.Parallel()
	rounds(t, func(c *cluster, runner *replica) {
		c.interrupt(runner, (*replica).Kill)
		c.nextAttempts(runner, time.Now())
	})
}

func TestAResumedAttemptDoesNotOverlapTheNext(t *testing.T) {
	t.Parallel()
	rounds(t, func(c *cluster, runner *replica) {
		c.interrupt(runner, (*replica).Freeze)
		next := c.nextAttempts(runner, time.Now())
		c.check(runner.Thaw())
		c.await("the resumed runs to end",
			func() bool { return len(c.eventsOf("ended", runner.Name)) >= jobs })
		for job, ended := range byJob(c.eventsOf("ended", runner.Name)) {
			if !ended.When.Before(next[job].When) {
				c.Errorf("two attempts at once: %+v, and %+v", ended, next[job])
			}
		}
	})
}
