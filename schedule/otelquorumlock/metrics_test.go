package otelquorumlock_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

func TestTheKindsOfLocksAreKeptApart(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		f.replica(takes(7*time.Second, nil))
		elector, err := schedule.NewElector(f.client(), "leader")
		f.must(err)
		defer elector.Close()
		lock, err := f.client().Lock(f.Context(), "account")
		f.must(err)
		if _, err := f.client().TryLock(f.Context(), "account"); !errors.Is(err, redlock.ErrHeld) {
			f.Fatalf("got %v, want ErrHeld", err)
		}
		synctest.Sleep(2 * time.Second)
		f.must(lock.Unlock(f.Context()))
		synctest.Sleep(time.Minute)
		f.want(series{
			"lock.hold.duration.sum{lock.kind=user}":     2,
			"lock.hold.duration.sum{lock.kind=run}":      7,
			"lock.wait.duration.count{lock.kind=user}":   1,
			"lock.wait.duration.count{lock.kind=leader}": 1,

			"lock.failed.duration.count{error.type=held,lock.kind=user}":         1,
			"round.duration.count{lock.kind=user,round.op=unlock}":               1,
			"round.duration.count{error.type=held,lock.kind=user,round.op=lock}": 1,
		})
	})
}

func TestLostLocksAreCountedFromZero(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		_, err := f.client().Lock(f.Context(), "account")
		f.must(err)
		f.want(series{"lock.lost{lock.kind=user}": 0})
		f.stopMajority()
		synctest.Sleep(time.Minute)
		f.want(series{"lock.lost{lock.kind=user}": 1, "lock.lost{lock.kind=run}": 0,
			"lock.hold.duration.count{error.type=lost,lock.kind=user}": 1})
	})
}

// A request is often canceled because its user has left. That says nothing about the nodes.
func TestACanceledCallIsNoOutage(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		client := f.client()
		synctest.Sleep(time.Second)
		for _, node := range f.nodes.Nodes() {
			node.Delay(10 * time.Millisecond)
		}
		ctx, cancel := context.WithCancel(f.Context())
		time.AfterFunc(time.Millisecond, cancel)
		if _, err := client.Lock(ctx, "order"); !errors.Is(err, context.Canceled) {
			f.Fatalf("got %v, want context.Canceled", err)
		}
		f.want(series{"lock.failed.duration.count{error.type=canceled,lock.kind=user}": 1})
	})
}

func TestAnInvalidCallIsNotMeasured(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		if _, err := f.client().Lock(f.Context(), ""); !errors.Is(err, redlock.ErrInvalid) {
			f.Fatalf("got %v, want ErrInvalid", err)
		}
		f.wantNo("lock.failed")
	})
}

func TestNoLockIsHeldAfterAnOutageWithFailedUnlocks(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		client := f.client()
		lock, err := client.Lock(f.Context(), "unlocked")
		f.must(err)
		_, err = client.Lock(f.Context(), "lost")
		f.must(err)
		f.want(series{"lock.held{lock.kind=user}": 2, "lock.unlock.failed{lock.kind=user}": 0})
		f.stopMajority()
		for range 2 {
			if err := lock.Unlock(f.Context()); !errors.Is(err, redlock.ErrNoQuorum) {
				f.Fatalf("got %v, want ErrNoQuorum", err)
			}
		}
		synctest.Sleep(time.Minute)
		f.want(series{"lock.held{lock.kind=user}": 0, "lock.unlock.failed{lock.kind=user}": 1,
			"lock.lost{lock.kind=user}": 1})
	})
}

func TestATickOfTwoReplicasIsCountedOnce(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		for range 2 {
			f.replica(takes(20*time.Second, errors.New("no database")))
		}
		synctest.Sleep(40 * time.Second)
		f.want(series{"tick.active{job.name=report}": 1})
		synctest.Sleep(30 * time.Second)
		f.want(series{"tick.active{job.name=report}": 0, "tick.delay.count{}": 1,
			"tick.duration.sum{error.type=_OTHER,job.name=report}": 20})
		f.wantNo("tick.skipped")
	})
}

func TestATickDuringARunIsSkipped(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		f.replica(takes(100*time.Second, nil))
		synctest.Sleep(140 * time.Second)
		f.want(series{"tick.skipped{error.type=overlap,job.name=report}": 1})
	})
}

func TestMissedTicksAreCountedAndLogged(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		catchUp := schedule.WithCatchUp(1, time.Hour)
		first := f.replica(takes(0, nil), catchUp)
		synctest.Sleep(65 * time.Second)
		f.must(first.Shutdown(f.Context()))
		synctest.Sleep(4 * time.Minute) // four ticks; only the last is caught up
		f.replica(takes(0, nil), catchUp)
		synctest.Sleep(2 * time.Minute)
		f.want(series{
			"tick.missed{error.type=missed,job.name=report}": 3,
			"tick.duration.count{job.name=report}":           4,
			"tick.delay.count{}":                             3,
		})
		if got := f.log.String(); !strings.Contains(got, "WARN") || !strings.Contains(got, "report") {
			f.Errorf("the log is %q, want a warning that names the job", got)
		}
	})
}

func TestWatchReportsTheNodesUntilItIsUnregistered(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		f.nodes.Node(0).Stop()
		f.nodes.Node(1).Delay(10 * time.Millisecond)
		client := f.client()
		f.nodes.StepClock(client, -3*time.Second)
		watch, err := f.telemetry.Watch(client)
		f.must(err)
		synctest.Sleep(time.Minute)
		f.want(series{
			"node.votes{server.address=node-0:6379,server.port=6379}":        0,
			"node.votes{server.address=node-1:6379,server.port=6379}":        1,
			"node.latency{server.address=node-1:6379,server.port=6379}":      0.01,
			"node.clock.offset{server.address=node-2:6379,server.port=6379}": 3,
		})
		f.wantNo("node.latency{server.address=node-0")
		f.want(series{"node.stops_after_failover{server.address=node-1:6379,server.port=6379}": 0})
		f.wantNo("node.stops_after_failover{server.address=node-0")
		f.must(watch.Unregister())
		f.wantNo("node.")
	})
}

func TestNoTwoJobsShareASeries(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		names := []string{"report", `"report"`, "\xff", "\xfe", "\uFFFD", `"\xff"`}
		for _, name := range names {
			f.telemetry.Ticks().Started(schedule.TickEvent{Tick: schedule.Tick{Job: name}})
		}
		f.want(series{"tick.active{job.name=report}": 1, `tick.active{job.name="report"}`: 1})
		for key, runs := range f.collect() {
			if strings.HasPrefix(key, "tick.active") && runs != 1 {
				t.Errorf("got %v runs in %q, want 1", runs, key)
			}
		}
	})
}
