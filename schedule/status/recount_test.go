package status_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// replicaOfAPair returns a replica whose only node has one Redis replica.
func (f *fixture) replicaOfAPair() *replica {
	f.nodes, f.addressed = f.nodes[:1], true
	f.nodes[0].ShowReplicas(1, 0)
	return f.replica("web-1")
}

func TestPageAndMetricsSayHowAStopEnds(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replicaOfAPair()
		a.Start()
		page, metrics := status.Page(a.Scheduler), status.Metrics(a.Scheduler)
		const remedy = "follow docs/failovers.md#removing-redis-replicas"
		const gauge = `quorumlock_node_replica_wait_seconds{server_address="node-0:6379",` +
			`quorumlock_remedy="`
		get(f, metrics, "/").lacks("quorumlock_remedy=")

		f.nodes[0].ShowReplicas(0, 0)
		f.until("00:00:40")
		get(f, page, "/").says("Redis is not ready yet: jobs can run in", "Redis replica does not answer")
		get(f, page, "/").lacks("quorumlock admit")
		get(f, metrics, "/").has(gauge + `wait until it votes again"} 8`) // a little over 80 s

		f.nodes[0].ShowSilentReplicas(1)
		f.until("00:01:00")
		get(f, page, "/").says("Redis replicas are missing", "fell silent", remedy)
		get(f, metrics, "/").has(gauge + remedy + `"} 0` + "\n")
	})
}

// A promoted Redis replica may have run those ticks, before the address was rolled back.
func TestTicksOfARecountAreShownAsLostAndNotCaughtUp(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replicaOfAPair()
		var mu sync.Mutex
		minutes := map[string][]int{}
		record := func(_ context.Context, tick schedule.Tick) error {
			mu.Lock()
			defer mu.Unlock()
			minutes[tick.Job] = append(minutes[tick.Job], tick.At.Minute())
			return nil
		}
		catchUp := schedule.WithCatchUp(10, time.Hour)
		a.add("plain", "*/5 * * * *", record, catchUp)
		a.add("idempotent", "*/5 * * * *", record, catchUp, schedule.WithCatchUpAfterRestart())
		a.Start()
		f.until("00:09:00")
		f.nodes[0].ShowReplicas(0, 0)
		f.until("00:16:00")
		get(f, status.Page(a.Scheduler), "/?job=plain").says("00:10 Lost")
		mu.Lock()
		defer mu.Unlock()
		for job, want := range map[string][]int{"plain": {5, 15}, "idempotent": {5, 10, 15}} {
			if !slices.Equal(minutes[job], want) {
				f.Errorf("%s ran the ticks of minutes %v, want %v", job, minutes[job], want)
			}
		}
	})
}

func TestPageShowsAllRemediesAfterARestartWithoutRedisReplicas(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replicaOfAPair()
		f.nodes[0].ShowReplicas(3, 0)
		a.Start()
		f.until("00:01:00")
		f.nodes[0].ShowReplicas(0, 0)
		f.nodes[0].Restart()
		f.until("00:02:00")
		get(f, status.Page(a.Scheduler), "/").says("will not end", "another restart does not help",
			"TrustReplicas", "then admit the node: follow docs/failovers.md#removing-redis-replicas")
	})
}
