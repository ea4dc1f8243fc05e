package otelquorumlock_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

func TestTheKindsOfLocksAreKeptApart(t *testing.T) {
	t.Parallel()
	inBubble(t, func(r *rig) {
		r.replica(takes(7*time.Second, nil))
		elector, err := schedule.NewElector(r.client(), "leader")
		r.must(err)
		defer elector.Close()
		lock, err := r.client().Lock(r.Context(), "account")
		r.must(err)
		if _, err := r.client().TryLock(r.Context(), "account"); !errors.Is(err, redlock.ErrHeld) {
			r.Fatalf("got %v, want ErrHeld", err)
		}
		r.pass(2 * time.Second)
		r.must(lock.Unlock(r.Context()))
		r.pass(time.Minute)
		r.want(series{
			"lock.hold.duration.sum{lock.kind=user}":     2,
			"lock.hold.duration.sum{lock.kind=run}":      7,
			"lock.wait.duration.count{lock.kind=user}":   1,
			"lock.wait.duration.count{lock.kind=leader}": 1,

			"round.duration.count{lock.kind=user,round.op=unlock}":               1,
			"round.duration.count{error.type=held,lock.kind=user,round.op=lock}": 1,
		})
	})
}

func TestLostLocksAreCountedFromZero(t *testing.T) {
	t.Parallel()
	inBubble(t, func(r *rig) {
		_, err := r.client().Lock(r.Context(), "account")
		r.must(err)
		r.want(series{"lock.lost{lock.kind=user}": 0})
		r.stopMajority()
		r.pass(time.Minute)
		r.want(series{"lock.lost{lock.kind=user}": 1, "lock.lost{lock.kind=run}": 0,
			"lock.hold.duration.count{error.type=lost,lock.kind=user}": 1})
	})
}

func TestATickOfTwoReplicasIsCountedOnce(t *testing.T) {
	t.Parallel()
	inBubble(t, func(r *rig) {
		for range 2 {
			r.replica(takes(20*time.Second, errors.New("no database")))
		}
		r.pass(40 * time.Second)
		r.want(series{"tick.active{job.name=report}": 1})
		r.pass(30 * time.Second)
		r.want(series{"tick.active{job.name=report}": 0, "tick.delay.count{}": 1,
			"tick.duration.sum{error.type=_OTHER,job.name=report}": 20})
		r.wantNo("tick.skipped")
	})
}

func TestATickDuringARunIsSkipped(t *testing.T) {
	t.Parallel()
	inBubble(t, func(r *rig) {
		r.replica(takes(100*time.Second, nil))
		r.pass(140 * time.Second)
		r.want(series{"tick.skipped{error.type=overlap,job.name=report}": 1})
	})
}

func TestMissedTicksAreCountedAndLogged(t *testing.T) {
	t.Parallel()
	inBubble(t, func(r *rig) {
		catchUp := schedule.WithCatchUp(1, time.Hour)
		first := r.replica(takes(0, nil), catchUp)
		r.pass(65 * time.Second)
		r.must(first.Shutdown(r.Context()))
		r.pass(4 * time.Minute) // four ticks, of which the last is made up for
		r.replica(takes(0, nil), catchUp)
		r.pass(2 * time.Minute)
		r.want(series{
			"tick.missed{error.type=missed,job.name=report}": 3,
			"tick.duration.count{job.name=report}":           4,
			"tick.delay.count{}":                             3,
		})
		if got := r.log.String(); !strings.Contains(got, "WARN") || !strings.Contains(got, "report") {
			r.Errorf("the log is %q, want a warning that names the job", got)
		}
	})
}

func TestWatchReportsTheNodesUntilItIsUnregistered(t *testing.T) {
	t.Parallel()
	inBubble(t, func(r *rig) {
		r.nodes.Node(0).Stop()
		r.nodes.Node(1).Delay(10 * time.Millisecond)
		client := r.client()
		r.nodes.StepClock(client, -3*time.Second)
		watch, err := r.telemetry.Watch(client)
		r.must(err)
		r.pass(time.Minute)
		r.want(series{
			"node.votes{server.address=node-0:6379,server.port=6379}":        0,
			"node.votes{server.address=node-1:6379,server.port=6379}":        1,
			"node.latency{server.address=node-1:6379,server.port=6379}":      0.01,
			"node.clock.offset{server.address=node-2:6379,server.port=6379}": 3,
		})
		r.wantNo("node.latency{server.address=node-0")
		r.must(watch.Unregister())
		r.wantNo("node.")
	})
}
