package schedule

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// evict removes every key with a TTL from all nodes, as the volatile policies can.
func (f *requestFixture) evict() {
	for _, n := range f.nodes {
		n.Evict(func(k fakenode.Key) bool { return k.TTL != fakenode.NoExpiry })
	}
}

// startRow starts a replica whose table has one job with catch-up, which is due once.
func (f *requestFixture) startRow(name string, at time.Time) {
	s, err := New(f.client("with-"+name).Client,
		WithObserver(&Observer{Started: f.started.add, Missed: f.missed.add}),
		WithSource(func(context.Context, ...string) ([]Job, error) {
			return []Job{{Name: name, Run: succeeds, Options: []JobOption{WithCatchUp(1, time.Hour)},
				When: gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(at))}}, nil
		}, time.Minute))
	f.must(err)
	s.Start()
	f.Cleanup(func() { _ = s.Shutdown(canceled()) })
}

func (f *requestFixture) wantNoneMissed() {
	f.Helper()
	for _, e := range f.missed.all() {
		if errors.Is(e.Err, ErrTickMissed) {
			f.Errorf("got %v, want no tick reported as missed", e.Err)
		}
	}
}

func TestEvictedTickIsNeitherRepeatedNorMissed(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string][]JobOption{
		"defaults":               nil,
		"catch-up and attempts":  recoverAll,
		"catch-up after restart": {WithCatchUp(1, time.Hour), WithCatchUpAfterRestart()},
	} {
		// The other replicas look at the tick between the first two times.
		for _, after := range []time.Duration{100 * time.Millisecond, 3 * second} {
			t.Run(name+" "+after.String(), func(t *testing.T) {
				withRequests(t, func(f *requestFixture) {
					f.when = gocron.CronJob("1,4 * * * *", false)
					f.replicas(succeeds, opts...)
					f.sleepUntilTick(after)
					f.wantRuns(1)
					f.evict()
					f.sleepUntilTick(3*time.Minute - time.Millisecond)
					f.wantRuns(1)
					f.evict()
					time.Sleep(second)
					f.wantRuns(2) // an eviction just before a tick does not delay it
					f.wantNoneMissed()
				})
			})
		}
	}
}

func TestLaterReplicaDistinguishesEvictedRowFromNewRow(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		f.startRow("job", f.tick)
		f.sleepUntilTick(time.Minute)
		f.evict()
		f.must(Refresh(f.Context(), f.operator.Client)) // in-memory nodes are rarely polled
		time.Sleep(time.Minute)                         // an announcement creates the hash again
		f.startRow("job", f.tick)
		time.Sleep(2 * time.Minute)
		f.wantRuns(1)
		f.startRow("new", f.tick)
		time.Sleep(2 * time.Minute)
		f.wantRuns(2)
		f.wantNoneMissed()
	})
}

// Earlier releases leave no mark.
func TestEvictedTickFromBeforeTheUpgradeIsNotRepeated(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		f.startRow("job", f.tick)
		f.sleepUntilTick(time.Minute)
		for _, n := range f.nodes {
			node := n.Hash("ql:node")
			maps.DeleteFunc(node, func(_, value string) bool { return strings.Contains(value, ":") })
			n.SetHash("ql:node", node, 0)
			n.SetServerConfig(fakenode.ServerConfig{Evicts: "volatile-lru"})
			n.Delete("ql:h:ql:job:job")
		}
		f.startRow("job", f.tick)
		time.Sleep(2 * time.Minute)
		f.wantRuns(1)
		f.wantNoneMissed()
	})
}

// Under the allkeys policies the marks can vanish too, here between a late claim and its read.
func TestEvictionOfTheMarksDuringAClaimRepeatsNoTick(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		f.replicas(succeeds, WithCatchUp(1, time.Hour), WithOverlap(OverlapAllow)) // needs no run lock
		f.sleepUntilTick(100 * time.Millisecond)
		f.evict()
		f.sleepUntilTick(30*second - time.Millisecond)
		for _, n := range f.nodes {
			n.OnExecuted(func(e fakenode.Executed) {
				if e.Script == "claim" {
					n.Delete("ql:node")
				}
			})
		}
		time.Sleep(2 * time.Minute)
		f.wantRuns(1)
		f.wantNoneMissed()
	})
}

// The request is still stored when the second replica starts.
func TestEvictedRerunIsNotRepeated(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		f.replica("a", fails)
		f.sleepUntilTick(time.Minute)
		f.rerun()
		time.Sleep(100 * time.Millisecond)
		for _, n := range f.nodes {
			n.Delete("ql:h:ql:job:job")
		}
		f.replica("b", fails)
		time.Sleep(time.Minute)
		f.wantRuns(2)
	})
}

func TestReplicaRestoresEvictedPause(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		f.replica("a", succeeds)
		f.must(Pause(f.Context(), f.operator.Client, "job", ""))
		f.sleepUntilTick(-time.Millisecond)
		f.evict()
		time.Sleep(time.Minute)
		f.wantRuns(0)
		if _, ok := f.nodes[0].HGet("ql:h:ql:control", "pause 0 job"); !ok {
			f.Error("the pause was not written back")
		}
	})
}
