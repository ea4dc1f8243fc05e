//go:build unix

package proctest

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/replay"
	"github.com/quorumlock/quorumlock/redlock"
)

const jobs = 10

// rounds plays one round, or as many as QUORUMLOCK_ROUNDS says. In each, a replica is in the middle of
// the runs of ten daily jobs, and two others stand by. In later rounds the runs are older.
//
//	QUORUMLOCK_ROUNDS=10 go test ./schedule/internal/proctest -run Attempt -parallel 10 -v
func rounds(t *testing.T, play func(f *fleet, runner *replica)) {
	binary := build(t)
	for round := range replay.Number(t, "QUORUMLOCK_ROUNDS", 1) {
		t.Run(fmt.Sprint("round ", round), func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, redlock.DefaultTTL)
			runner, flags := f.startRunner(binary)
			f.await("all runs to begin", func() bool { return len(byJob(f.written("began", runner.name))) == jobs })
			f.start(binary, "standby-1", flags...)
			f.start(binary, "standby-2", flags...)
			time.Sleep(time.Duration(round%10) * 7 * time.Second)
			play(f, runner)
		})
	}
}

// startRunner starts a replica whose jobs are due in a moment. If it is not ready by then, another one
// gets more time.
func (f *fleet) startRunner(binary string) (r *replica, flags []string) {
	for lead := 3 * time.Second; lead < time.Minute; lead *= 2 {
		at := time.Now().Add(lead).UTC().Truncate(time.Second)
		flags = []string{"-jobs", fmt.Sprint(jobs), "-takes", "1h", "-crontab", at.Format("5 4 15 * * *")}
		if r = f.start(binary, fmt.Sprint("runner-", lead), flags...); time.Now().Before(at) {
			return r, flags
		}
		r.kill()
	}
	f.Fatal("no replica was ready in time")
	return nil, nil
}

// nextAttempts waits until each job has an attempt on a standby, checks these, and returns them.
func (f *fleet) nextAttempts(runner *replica, struck time.Time) map[string]line {
	f.await("the next attempts", func() bool { return len(byJob(f.written("began", "standby"))) == jobs })
	next := byJob(f.written("began", "standby"))
	var waits []time.Duration
	for job, first := range byJob(f.written("began", runner.name)) {
		a, b := first.Tick, next[job].Tick
		if !b.At.Equal(a.At) || b.Attempt <= a.Attempt || b.Token <= a.Token {
			f.Errorf("got %+v after %+v, want the same tick with a larger Attempt and Token", b, a)
		}
		waits = append(waits, next[job].When.Sub(struck).Round(100*time.Millisecond))
	}
	slices.Sort(waits)
	f.Logf("the next attempts began after %v", waits)
	if most := f.ttl + time.Minute; waits[0] < 0 || waits[jobs-1] > most {
		f.Errorf("want all of them after the signal, and within %v", most)
	}
	return next
}

func TestTheNextAttemptFollowsAKill(t *testing.T) {
	t.Parallel()
	rounds(t, func(f *fleet, runner *replica) {
		f.signal(runner, syscall.SIGKILL)
		f.nextAttempts(runner, time.Now())
	})
}

func TestAThawedAttemptDoesNotWorkBesideTheNext(t *testing.T) {
	t.Parallel()
	rounds(t, func(f *fleet, runner *replica) {
		f.signal(runner, syscall.SIGSTOP)
		next := f.nextAttempts(runner, time.Now())
		f.signal(runner, syscall.SIGCONT)
		f.await("the thawed runs to end", func() bool { return len(f.written("ended", runner.name)) >= jobs })
		for job, ended := range byJob(f.written("ended", runner.name)) {
			if !ended.When.Before(next[job].When) {
				f.Errorf("two attempts at once: %+v, and %+v", ended, next[job])
			}
		}
	})
}
